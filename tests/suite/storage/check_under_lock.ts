import assert from "node:assert/strict";
import { checkOutbox, createOutbox, fire, type Storage } from "../../../mod.ts";
import { later } from "../outbox/given.ts";
import { recordLogs } from "../outbox/logs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { onOrder, order } from "../outbox/samples.ts";

/**
 * Checks an outbox that has an overdue delivery while a lock is held, and returns a line for each warning and finding.
 * If the check is expected to wait, the lock ends once it has said so.
 */
export async function checkUnderLock(
  storage: Storage,
  behaviour: "answers" | "waits",
  lock: () => Promise<() => unknown>,
): Promise<string> {
  await using outbox = createOutbox({ storage, receivers: [onOrder("mail")] });
  await storage.migrate();
  await outbox.transaction((tx) => fire(tx, order()));
  const check = async () =>
    (await checkOutbox(outbox, { now: later({ minutes: 2 }) })).filter(({ id }) => id !== "D001")
      .map(({ id, level, what }) => `${id} ${level} ${what}`).join("\n");
  const unlock = await lock();
  const logs = await recordLogs();
  const checking = check();
  const isWaiting = () => logs.lines("warning").length > 0;
  await (behaviour === "waits" ? waitFor(isWaiting, { what: "the check to wait" }) : checking).finally(unlock);
  const found = [...logs.lines("warning"), await checking].join("\n");
  assert.match(await check(), /^W003 .*$/);
  return found;
}
