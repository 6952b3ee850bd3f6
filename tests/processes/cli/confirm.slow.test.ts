import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  createOutbox,
  deliverPending,
  fire,
  handle,
  PermanentFailure,
  receiveMessage,
  requeueDead,
} from "../../../mod.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import { Noted } from "../../support/cli/apps/function.ts";
import ordered, { Stepped } from "../../support/cli/apps/ordered.ts";
import { app } from "../../support/cli/command.ts";
import { type Shop, shop } from "../../support/cli/shop.ts";
import { UNRELATED } from "../../suite/outbox/samples.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

/** Runs a command, calls `meanwhile` at its prompt, confirms, and returns the output. */
async function confirmAfter({ url }: Shop, args: string[], meanwhile: () => Promise<unknown>): Promise<string> {
  const env = { DATABASE_URL: url, NO_COLOR: "1" };
  await using terminal = startOnTerminal(new URL("../../../relay.ts", import.meta.url), { args, env, columns: 200 });
  await terminal.shows("[y/N] ");
  await meanwhile();
  terminal.type("y\r");
  await terminal.exited;
  return terminal.shown;
}

describe("a confirmed command keeps to its preview", () => {
  it("cancel", async () => {
    await using given = await shop(temporaryFile());
    await given.fire(2);
    const shown = await confirmAfter(given, ["cancel", "--receiver", "note", "--reason", "x"], async () => {
      await deliverPending(given.outbox, { limit: 2 });
      await given.fire(2);
    });
    assert.match(shown, /skipped 1 of the 2 previewed/);
    assert.deepEqual(await given.statuses(), { succeeded: 1, dead: 1, cancelled: 1, pending: 5 });
  });

  const afterLateDeath: [args: string[], statuses: Record<string, number>][] = [
    [["requeue"], { succeeded: 2, dead: 1, pending: 1 }],
    [["prune", "--older-than", "1ms"], { succeeded: 1, dead: 1 }],
  ];
  for (const [args, statuses] of afterLateDeath) {
    it(args[0]!, async () => {
      await using given = await shop(temporaryFile());
      await given.fire(2);
      await deliverPending(given.outbox);
      await requeueDead(given.outbox, { limit: 1 });
      await confirmAfter(given, args, () => deliverPending(given.outbox));
      assert.deepEqual(await given.statuses(), statuses);
    });
  }

  it("replay, of deliveries that were still owed", async () => {
    await using given = await shop(temporaryFile());
    const ids = await given.fire(3);
    await deliverPending(given.outbox, { limit: 3 });
    const shown = await confirmAfter(given, ["replay", app("function"), ...ids], () => deliverPending(given.outbox));
    const rows = await backendOf(given.outbox.storage).findDeliveries({});
    assert.deepEqual(rows.filter(({ status }) => status === "pending"), rows.slice(0, 3));
    assert.match(shown, /Would reopen 3 and add 0/);
  });

  it("unblock", async () => {
    await using given = await shop(temporaryFile());
    await using outbox = ordered(given.outbox.storage);
    await fire(outbox, Stepped({ key: "a", n: 1 }));
    await deliverPending(outbox);
    const shown = await confirmAfter(given, ["unblock", app("ordered"), "walk", "a"], async () => {
      await fire(outbox, Stepped({ key: "a", n: 1 }));
      await backendOf(outbox.storage).queries(blockedKeyQueries).unblock("walk", "a");
      await deliverPending(outbox);
    });
    assert.match(shown, /goes on past 0 dead deliveries/);
  });

  it("messages discard", async () => {
    await using given = await shop(temporaryFile());
    const { storage } = given.outbox;
    const notes = handle(Noted, () => Promise.reject(new PermanentFailure("refused")));
    const billing = consumer("billing", { storage, handlers: { notes } });
    const receive = (id: string) => {
      const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: { n: 1 } }));
      return receiveMessage(billing, { topic: "notes", id, key: null, headers: {}, body });
    };
    await receive("previewed");
    await confirmAfter(given, ["messages", "discard"], () => receive("later"));
    assert.deepEqual(
      (await backendOf(storage).queries(messageQueries).dead({ limit: 9 })).map(({ messageId }) => messageId),
      ["later"],
    );
  });

  for (const command of ["replay", "backfill"]) {
    it(command, async () => {
      await using given = await shop(await freshDatabase());
      const { storage } = given.outbox;
      await using outbox = createOutbox({ storage, receivers: [UNRELATED], events: [Noted] });
      const [fired, commit] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
      const late = outbox.transaction(async (tx) => {
        fired.resolve((await fire(tx, Noted({ n: 1 })))!);
        await commit.promise;
      });
      const ids = [await fired.promise, (await fire(outbox, Noted({ n: 2 })))!];
      const args = [command, app("function"), ...command === "replay" ? ids : [], "--receiver", "note"];
      await confirmAfter(given, args, () => {
        commit.resolve();
        return late;
      }).finally(commit.resolve);
      assert.deepEqual((await backendOf(storage).findDeliveries({})).map(({ eventId }) => eventId), [ids[1]]);
    });
  }
});
