import assert from "node:assert/strict";
import { type CreateOutboxOptions, deliverPending, drainOutbox, receiver } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked, living } from "../clocked.ts";
import type { Cases, Given } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";

/** Firing announces receivers in the background. Other cases' outboxes may still be announcing theirs. */
async function announced({ database }: Given, ...keys: string[]): Promise<void> {
  const listed = `select * from ${database.table("receivers")} where receiver_key in ('${keys.join("', '")}')`;
  await waitFor(async () => (await database.query(listed)).length === keys.length, { what: "the announcement" });
}

/** An order is owed to `gone`, and the outbox of a release that does not list it any more. */
async function removed(given: Given, options: Partial<CreateOutboxOptions> = {}) {
  const before = given.outbox([onOrder("stays"), onOrder("gone")]);
  await given.fire(before, order());
  await announced(given, "stays", "gone");
  const process = clocked(given, [onOrder("stays")], options);
  process.clock.advance({ seconds: 1 }); // what was fired went by the database's clock, which is finer
  return process;
}

const announce = (given: Given, { clock }: ReturnType<typeof clocked>) =>
  given.storage.announce({ app: "app", release: "other", receivers: ["gone"], now: clock.now() });

export const orphanCases: Cases = {
  "an unknown receiver's row is orphaned after the grace period": async (given) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 14), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
    assert.deepEqual(await living(process, 3), { orphaned: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone orphaned 0"]);
    assert.match((await given.row("gone")).lastError!, /No process has listed receiver "gone" lately/);
    assert.match(given.logs.problems().join("\n"), /^warning: deliveries of receiver gone are orphaned[^\n]*$/);
    assert.match(given.logs.problems()[0]!, /run "owed replay \S+ --receiver gone --status orphaned"$/);
  },

  "each row's grace period starts at its due time": async (given) => {
    const before = given.outbox([failing("gone")]);
    await given.fire(before, order(1));
    await deliverPending(before); // due again in five minutes
    await given.fire(before, order(2));
    const process = clocked(given, [onOrder("stays")]);
    assert.deepEqual(await living(process, 18), { orphaned: 1 });
    assert.deepEqual(await given.outcomes(), ["gone failed 1", "gone orphaned 0"]);
    assert.deepEqual(await living(process, 5), { orphaned: 1 });
  },

  "rows are kept while another process registers the receiver": async (given) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 10), { succeeded: 1 });
    await announce(given, process);
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
    assert.deepEqual(await living(process, 2), { orphaned: 1 });
  },

  "other processes get the grace period to return after an outage": async (
    given,
  ) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 1), { succeeded: 1 });
    await announce(given, process);
    process.clock.advance({ hours: 3 }); // nobody could announce
    assert.deepEqual(await living(process, 14), {});
    await announce(given, process); // the other process is back
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
  },

  "a process whose announcements fail orphans nothing": async (given) => {
    let failing = true;
    const storage = given.changed({
      announce: (announcement) =>
        failing && announcement.app === "app"
          ? Promise.reject(new Error("down"))
          : given.storage.announce(announcement),
    });
    const process = await removed(given, { storage });
    assert.deepEqual(await living(process, 40), { succeeded: 1 });
    failing = false;
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await living(process, 10), { orphaned: 1 });
  },

  "a newly started process orphans nothing": async (given) => {
    const { clock } = await removed(given);
    clock.advance({ hours: 3 });
    const outbox = given.outbox([onOrder("stays")]);
    assert.deepEqual(await deliverPending(outbox, { now: clock.date }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
  },

  "the grace period is configurable": async (given) => {
    const process = await removed(given, { settings: { orphanAfter: { minutes: 4 } } });
    assert.deepEqual(await living(process, 3), { succeeded: 1 });
    assert.deepEqual(await living(process, 4), { orphaned: 1 });
  },

  "draining skips the grace period": async (given) => {
    const { outbox } = await removed(given);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1, orphaned: 1 });
  },

  "a receiver that is not durable any more has no rows to run": async (given) => {
    let ran = 0;
    await removed(given);
    const outbox = given.outbox([onOrder("stays"), onOrder("gone", () => ran++, { mode: "inline" })]);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1, orphaned: 1 });
    assert.equal(ran, 0);
  },

  "orphaning is not counted or logged as a failed attempt": async (given) => {
    await drainOutbox((await removed(given)).outbox);
    assert.deepEqual(given.logs.lines("warning"), []);
  },

  "one call orphans many rows": async (given) => {
    const before = given.outbox([onOrder("gone"), receiver(StockReserved, "gone too", () => {})]);
    await given.fire(before, ...Array(30).fill(order()), ...Array(30).fill(StockReserved({ orderId: 1 })));
    await announced(given, "gone", "gone too");
    const outbox = given.outbox([], { events: [OrderPlaced, StockReserved], settings: { batchSize: 7 } });
    assert.deepEqual(await drainOutbox(outbox), { orphaned: 60 });
  },
};
