import assert from "node:assert/strict";
import { checkOutbox, createOutbox, fire, type Storage } from "../../../mod.ts";
import { later } from "../outbox/given.ts";
import { onOrder, order } from "../outbox/samples.ts";

/** Checks an outbox that has an overdue delivery while a lock is held, and returns a line for each finding. */
export async function checkUnderLock(storage: Storage, lock: () => Promise<() => unknown>): Promise<string> {
  await using outbox = createOutbox({ storage, receivers: [onOrder("mail")] });
  await storage.migrate();
  await outbox.transaction((tx) => fire(tx, order()));
  const check = async () =>
    (await checkOutbox(outbox, { now: later({ minutes: 2 }) })).filter(({ id }) => id !== "D001")
      .map(({ id, level, what }) => `${id} ${level} ${what}`).join("\n");
  const unlock = await lock();
  const found = await check().finally(unlock);
  assert.match(await check(), /^W003 .*$/);
  return found;
}
