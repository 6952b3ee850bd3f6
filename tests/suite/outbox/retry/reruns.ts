/** Reruns that use no attempt. */
import assert from "node:assert/strict";
import { checkOutbox, deliverPending, receiver } from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { PARTNER_ERRORS, staleStatement } from "../../../support/database_errors.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, later } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";
import { aboutTime } from "../timing.ts";

/** A handler whose first calls meet a stale statement. */
function staleFor(times: number) {
  const stale = {
    calls: 0,
    handler(): void {
      if (++stale.calls <= times) throw staleStatement();
    },
  };
  return stale;
}

export const rerunCases: Cases = {
  "a partner's error that quotes a database's uses an attempt": async (given) => {
    let calls = 0;
    const outbox = given.outbox(["plain", "transactional"].map((key) =>
      onOrder(key, async ({ orderId }, ctx) => {
        calls++;
        if (key === "transactional") await ctx.transaction();
        throw PARTNER_ERRORS[orderId];
      }, { maxAttempts: 1 })
    ));
    await given.fire(outbox, ...PARTNER_ERRORS.map((_, index) => order(index)));
    assert.deepEqual(await deliverPending(outbox), { dead: 2 * PARTNER_ERRORS.length });
    assert.equal(calls, 2 * PARTNER_ERRORS.length);
  },

  "after ten reruns, a stale statement waits and is stored as the error": async (given) => {
    const stale = staleFor(11);
    const reported: string[] = [];
    const outbox = given.outbox([
      onOrder("ledger", stale.handler, { maxAttempts: 1, onFailure: ({ status }) => void reported.push(status) }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { failed: 1 });
    assert.deepEqual([stale.calls, reported, await given.outcomes()], [11, [], ["ledger failed 0"]]);
    assert.match((await given.row()).lastError!, /cached plan must not change result type/);
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 2 }) }), { succeeded: 1 });
  },

  "a batch's reruns back off too": async (given) => {
    const stale = staleFor(Infinity);
    const outbox = given.outbox([receiver(OrderPlaced, "ledger", stale.handler, { batch: { max: 2 } })]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { failed: 2 });
    assert.deepEqual([stale.calls, await given.outcomes()], [11, ["ledger failed 0", "ledger failed 0"]]);
  },

  "drainOutbox skips the backoff of reruns": async (given) => {
    const outbox = given.outbox([onOrder("ledger", staleFor(15).handler, { maxAttempts: 1 })]);
    await given.fire(outbox, order());
    await drainOutbox(outbox);
    assert.deepEqual(await given.outcomes(), ["ledger succeeded 1"]);
  },

  "a relay spaces out the reruns, check names them, and the delivery outlasts them": aboutTime(async (given) => {
    const stale = staleFor(70);
    const outbox = given.outbox([onOrder("ledger", stale.handler, { maxAttempts: 1, giveUpAfter: { seconds: 1 } })]);
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await takeTime(62_000);
    const findings = async () => (await checkOutbox(outbox)).map(({ id, what }) => `${id} ${what}`);
    assert.equal(stale.calls, 61);
    assert.deepEqual(await findings(), [
      'W014 receiver "ledger" keeps failing on a statement that was prepared before its table changed',
    ]);
    await takeTime(180_000);
    assert.deepEqual([stale.calls, await given.outcomes(), await findings()], [71, ["ledger succeeded 1"], []]);
  }),
};
