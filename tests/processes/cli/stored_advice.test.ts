import assert from "node:assert/strict";
import { it } from "node:test";
import { createOutbox, deliverPending, event, fire, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { MODULE_PLACEHOLDER } from "../../../src/util/command_line.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import { app, relay } from "../../support/cli/command.ts";
import { temporaryFile } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const note = receiver(Noted, "note", () => {});

/** A release in which the receiver `fail` does not get the event. */
const OLDER_RECEIVERS = [note, receiver(event("cli.other"), "fail", () => {})];

it("the command in the error of a delivery that a rollback left dead reruns only that delivery", async () => {
  await using file = temporaryFile();
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using current = bind(storage);
  await using older = createOutbox({ storage, receivers: OLDER_RECEIVERS });
  await current.transaction((tx) => fire(tx, Noted({ n: 1 })));
  await drainOutbox(older);
  const [row] = await backendOf(storage).findDeliveries({ receiverKey: "fail" });
  assert.equal(row!.status, "dead");

  const values: Record<string, string> = { [MODULE_PLACEHOLDER]: app("function"), ID: row!.id };
  const words = /run "owed (.*?)"/.exec(row!.lastError!)![1]!.split(" ").map((word) => values[word] ?? word);
  const { code, stderr } = await relay([...words, "--yes"], { env: { DATABASE_URL: file.url } });
  assert.equal(code, 0, stderr);
  // This receiver always fails, so its own error shows that it has run. `note` would add a success.
  assert.deepEqual(await deliverPending(current), { dead: 1 });
  assert.match((await backendOf(storage).findDeliveries({ receiverKey: "fail" }))[0]!.lastError!, /no mail server/);
});
