import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, retryParked, showMessage } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { formatMessageTimeline } from "../../../src/cli/timeline.ts";
import type { MessagePage } from "../../../src/operations/messages/list_messages.ts";
import { crmOf } from "../../suite/dashboard/consumer_fixture.ts";
import { commandHost } from "../../support/cli/command.ts";
import { temporaryFile } from "../../support/databases.ts";

/** A database in which message `a1` has failed, and `a2` and `a3` wait for it. The command reads only its tables. */
async function openBlockedInbox() {
  const cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(temporaryFile());
  const { storage } = await openStorage(url);
  cleanup.defer(() => storage.close());
  await storage.migrate();
  const outbox = cleanup.use(createOutbox({ storage, receivers: [] }));
  const host = cleanup.use(commandHost({ DATABASE_URL: url }));
  const crm = crmOf(outbox);
  crm.errors.set("a1", new Error("the CRM is down"));
  await crm.receive("ann", "a1", "a2", "a3");
  crm.errors.clear();
  const run = (line: string) => host.relay(["messages", ...line.split(" ")]);
  async function json<Result>(line: string): Promise<Result> {
    const { stdout, stderr, code } = await run(line);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  }
  return { ...crm, outbox, run, json, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

describe("the command, on messages that are owed", () => {
  it("lists them in pages, and explains what each waits for", async () => {
    await using inbox = await openBlockedInbox();
    const first = await inbox.json<MessagePage>("list --consumer crm --key ann --limit 2");
    const rest = await inbox.json<MessagePage>(`list --after ${first.next}`);
    assert.deepEqual(
      [...first.messages, ...rest.messages].map(({ messageId, state }) => `${messageId} ${state}`),
      ["a3 waiting", "a2 waiting", "a1 parked"],
    );
    assert.deepEqual(await inbox.json("list --status dead"), { messages: [] });
    const timelineOf = async (id: string) =>
      formatMessageTimeline((await showMessage(inbox.outbox, id))[0]!).join("\n");
    assert.match(await timelineOf("a1"), /is parked .*it blocks 2 later messages .*next attempt is due/s);
    assert.match(await timelineOf("a2"), /is waiting .*an earlier message of its key is parked \(message a1\)/s);
  });

  it("retries parked ones now, and asks before it retries all", async () => {
    await using inbox = await openBlockedInbox();
    assert.match((await inbox.run("retry")).stderr, /pass --yes/);
    const waiting = await inbox.run("retry --message-id a2");
    assert.equal(waiting.code, 3);
    assert.match(waiting.stderr, /there is no parked message with the id "a2"/);
    assert.deepEqual(await inbox.json("retry --error down --dry-run"), { retried: 1, dryRun: true });
    assert.deepEqual(await retryParked(inbox.crm), []);
    assert.deepEqual(await inbox.json("retry --consumer crm"), { retried: 1, dryRun: false });
    await retryParked(inbox.crm);
    assert.deepEqual(inbox.handled, ["a1", "a2", "a3"]);
  });

  it("discards them only by their status, and asks unless they are named", async () => {
    await using inbox = await openBlockedInbox();
    assert.deepEqual(await inbox.json("discard --consumer crm"), { discarded: 0, dryRun: false });
    assert.match((await inbox.run("discard --status parked --consumer crm")).stderr, /pass --yes/);
    assert.match((await inbox.run("discard --status parked --reason exhausted")).stderr, /Only dead messages/);
    assert.deepEqual(await inbox.json("discard --status parked --message-id a1"), { discarded: 1, dryRun: false });
    await retryParked(inbox.crm);
    assert.deepEqual(inbox.handled, ["a2", "a3"]);
  });
});
