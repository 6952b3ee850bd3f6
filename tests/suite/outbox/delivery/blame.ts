/** Failures of the database that must not count against a delivery. */
import assert from "node:assert/strict";
import { deliverPending, PermanentFailure } from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { RENEWAL_HEAD_START_MS, TAKEOVER_DELAY_MS } from "../../../../src/storage/connection/deadline.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const driverError = (fields: object) => Object.assign(new Error("from the driver"), fields);
const lockTimeout = () => Promise.reject(driverError({ code: "55P03" }));
const staleStatement = () => new Error("Failed query", { cause: driverError({ routine: "RevalidateCachedQuery" }) });
const untilDelivered = (given: Given) =>
  waitFor(async () => (await given.storage.queries(monitorQueries).health()).owed === 0, {
    what: "the deliveries",
    everyMs: 200,
  });

export const blameCases: Cases = {
  "blame: a stale prepared statement is rerun at once without an attempt": async (given) => {
    const attempts: number[] = [];
    const outbox = given.outbox([onOrder("ledger", (_, ctx) => {
      if (attempts.push(ctx.attempt) < 8) throw staleStatement();
    })]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(attempts, Array(8).fill(1));
  },

  "blame: a control error stands, although a stale statement caused it": async (given) => {
    const outbox = given.outbox([onOrder("ledger", () => {
      throw Object.assign(new PermanentFailure("no"), { cause: staleStatement() });
    })]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.doesNotMatch(given.logs.everything, /runs again/);
  },

  "blame: a transaction that cannot begin waits, whatever the error": async (given) => {
    const errors = [{ code: "XX000" }, { code: "P0001", severity: "FATAL" }, { code: "42501" }, { code: "55P03" }];
    const storage = given.changed({
      acknowledge: (...args) =>
        errors.length > 0 ? Promise.reject(driverError(errors.pop()!)) : given.storage.acknowledge(...args),
    });
    let calls = 0;
    const outbox = given.outbox([onOrder("ledger", async (_, ctx) => void (calls++, await ctx.transaction()))], {
      storage,
    });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await untilDelivered(given);
    assert.deepEqual([calls, (await given.row()).attempts], [1, 1]);
  },

  "blame: a lock timeout in ctx.acknowledge uses no attempt": async (given) => {
    const ledger = onOrder("ledger", (_, ctx): Promise<void> => outbox.transaction((tx) => ctx.acknowledge(tx)));
    const outbox = given.outbox([ledger], { storage: given.changed({ settleWithin: lockTimeout }) });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), {});
    assert.equal((await given.row()).attempts, 0);
  },

  "blame: a single pass ends although a transaction never begins": async (given) => {
    let calls = 0;
    const ledger = onOrder("ledger", async (_, ctx) => {
      // `drainOutbox` skips the delay only of a delivery that has failed.
      if (++calls === 1 || calls > 20) throw new Error("no");
      await ctx.transaction();
    });
    const mail = onOrder("mail", (_, ctx) => assert.equal(ctx.attempt, 10), { maxAttempts: 10 });
    const outbox = given.outbox([ledger, mail], { storage: given.changed({ acknowledge: lockTimeout }) });
    await given.fire(outbox, order());
    await drainOutbox(outbox);
    assert.deepEqual([calls, ...await given.outcomes()], [6, "ledger failed 1", "mail succeeded 10"]);
  },

  "blame: a timeout in ctx.acknowledge counts unless other writes wait too": aboutTime(async (given) => {
    let lockMs = 10_000;
    const storage = given.changed({
      settle: (...args) => takeTime(lockMs).then(() => given.storage.settle(...args)),
      settleWithin: () => new Promise(() => {}),
    });
    const ledger = onOrder("ledger", async (_, ctx): Promise<void> => {
      // Ends the transaction, which would hold up every write of a database with a single writer.
      const [acknowledging] = await outbox.transaction((tx) => [ctx.acknowledge(tx)]);
      await acknowledging;
    }, { timeout: { seconds: 1 } });
    const outbox = given.outbox([ledger], { storage });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), {});
    lockMs = 0;
    await takeTime(60_000);
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { failed: 1 });
  }),

  "blame: an outcome that waits for a lock keeps its lease, and is reported": aboutTime(async (given) => {
    const unlocked = Promise.withResolvers<void>();
    const storage = given.changed({
      capabilities: { ...given.storage.capabilities, singleWriter: false },
      settle: (...args) => unlocked.promise.then(() => given.storage.settle(...args)),
    });
    let mails = 0;
    const mail = onOrder("mail", () => void mails++);
    const outbox = given.outbox([mail], { storage });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    using _unlock = { [Symbol.dispose]: unlocked.resolve };
    await takeTime(130_000);
    assert.deepEqual(await deliverPending(given.outbox([mail])), {});
    assert.match(await (await patientHealthApp(outbox).request("/readyz")).text(), /unavailable.*locked/);
    assert.match(given.logs.everything, /still waiting to record outcomes/);
    assert.equal(given.logs.propertiesOf("still waiting to record outcomes after 15 s").seconds, 15);
    unlocked.resolve();
    await untilDelivered(given);
    assert.equal(mails, 1);
  }),

  "blame: after a lock that blocked renewals, another relay lets the holder renew first": aboutTime(async (given) => {
    const unlocked = Promise.withResolvers<void>();
    // The lock ends while the other relay's request is first in line.
    const waitForLock = () => Promise.race([unlocked.promise, takeTime(30_000).then(lockTimeout)]);
    // The renewal arrives after a takeover's own delay, so only the head start protects it.
    const renewalMs = (TAKEOVER_DELAY_MS + RENEWAL_HEAD_START_MS) / 2;
    const renew: Backend["renew"] = (...args) =>
      unlocked.promise.then(() => takeTime(renewalMs)).then(() => given.storage.renew(...args));
    const other = given.changed({
      claim: (...args) => waitForLock().then(() => given.storage.claim(...args)),
      settle: (...args) => waitForLock().then(() => given.storage.settle(...args)),
    });
    let mails = 0;
    const mail = onOrder("mail", () => (mails++, takeTime(100_000)), { timeout: { hours: 1 } });
    // From the handler's start, the lock holds up the holder's own claims too.
    const claim: Backend["claim"] = (...args) => (mails > 0 ? other : given.storage).claim(...args);
    const outbox = given.outbox([mail], { storage: given.changed({ renew, claim }, other) });
    await given.fire(outbox, order());
    await using _holder = await given.relay(outbox);
    await waitFor(() => mails === 1, { what: "the handler" });
    await using _other = await given.relay(given.outbox([mail], { storage: other }));
    await takeTime(80_000);
    unlocked.resolve();
    await takeTime(30_000);
    await untilDelivered(given);
    assert.equal(mails, 1);
  }),
};
