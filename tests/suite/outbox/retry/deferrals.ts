import assert from "node:assert/strict";
import {
  deliverPending,
  type DeliveryFailure,
  type Duration,
  NotYet,
  type ReceiverOptions,
  replayEvents,
  requeueDead,
  RetryAfter,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { clocked, drawn } from "../clocked.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

const bounded: ReceiverOptions = { giveUpAfter: { days: 2 } };
const deferral = (wait: Duration = { seconds: 60 }, reason = "daily quota") =>
  new RetryAfter(wait, { reason, counts: false });

/** The row's wait from where the clock stands, in milliseconds. */
async function waitOf(given: Given, clock: { now(): bigint }): Promise<number> {
  return Number((await given.row()).availableAt - clock.now()) / 1000;
}

export const deferralCases: Cases = {
  "a delivery with one attempt can defer twice and keep that attempt": async (
    given,
  ) => {
    const attempts: number[] = [];
    const { outbox, clock } = clocked(given, [
      onOrder("mail", (_, ctx) => {
        attempts.push(ctx.attempt);
        throw deferral();
      }, { ...bounded, maxAttempts: 1 }),
    ]);
    await given.fire(outbox, order());
    for (const n of upTo(2)) {
      assert.deepEqual(await deliverPending(outbox), { failed: 1 });
      assert.deepEqual(await given.outcomes(), ["mail failed 0"]);
      assert.equal(attempts.length, n);
      clock.advance({ hours: 1 });
    }
    assert.deepEqual(attempts, [1, 1]);
  },

  "is recorded and reported as a failure with the context's attempt number": async (given) => {
    const told: DeliveryFailure[] = [];
    const outbox = given.outbox([
      failing("mail", { ...bounded, onFailure: (failure) => told.push(failure) }, deferral()),
    ]);
    const [eventId] = await given.fire(outbox, order());
    await deliverPending(outbox);
    const row = await given.row();
    const { status, attempts, lapses, lastError, completedAt } = row;
    assert.deepEqual({ status, attempts, lapses, lastError, completedAt }, {
      status: "failed",
      attempts: 0,
      lapses: 0,
      lastError: "RetryAfter: daily quota",
      completedAt: null,
    });
    assert.deepEqual(told, [{
      deliveryId: row.id,
      eventId,
      eventName: "orders.placed",
      receiverKey: "mail",
      target: "",
      attempt: 1,
      status: "failed",
      error: "RetryAfter: daily quota",
    }]);
    assert.deepEqual(given.logs.problems(), [
      `warning: receiver mail failed to handle event orders.placed on attempt 1 of 20 (RetryAfter); ` +
      `delivery ${row.id} will be retried in N s, and this attempt does not count`,
    ]);
  },

  "leaves all attempts for real failures": async (given) => {
    let runs = 0;
    const seen: number[] = [];
    const { outbox, clock } = clocked(given, [
      onOrder("mail", (_, ctx) => {
        seen.push(ctx.attempt);
        // Deferred, failed, deferred, failed, ...
        if (++runs % 2 === 1) throw deferral();
        throw new Error("no luck");
      }, { ...bounded, maxAttempts: 3 }),
    ]);
    await given.fire(outbox, order());
    for (const _ of upTo(6)) {
      await deliverPending(outbox);
      clock.advance({ hours: 1 });
    }
    assert.deepEqual(seen, [1, 1, 2, 2, 3, 3]);
    assert.deepEqual(await given.outcomes(), ["mail dead 3"]);
  },

  "waits one to two times the requested delay": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral())]);
    await given.fire(outbox, order());
    const waits: number[] = [];
    for (const random of [0, 0.25, 0.5, 0.75]) {
      await drawn(random, () => deliverPending(outbox));
      waits.push(await waitOf(given, clock));
      clock.advance({ minutes: 10 });
    }
    assert.deepEqual(waits, [60_000, 75_000, 90_000, 105_000]);
  },

  "spreads out rows that were deferred together": async (given) => {
    const { outbox } = clocked(given, [failing("mail", bounded, deferral())]);
    await given.fire(outbox, ...upTo(8).map(order));
    let n = 0;
    const original = Math.random;
    Math.random = () => n++ / 8;
    try {
      for (const _ of upTo(8)) await deliverPending(outbox, { limit: 1 });
    } finally {
      Math.random = original;
    }
    assert.equal(new Set((await given.rows()).map((row) => row.availableAt)).size, 8);
  },

  "caps jitter at the maximum delay without a warning": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral({ hours: 20 }))]);
    await given.fire(outbox, order());
    await drawn(0.9, () => deliverPending(outbox));
    assert.equal(await waitOf(given, clock), 86_400_000);
    assert.ok(!given.logs.lines("warning").some((line) => line.includes("capped at")));
  },

  "caps an excessive delay and warns with both values": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral({ days: 3 }))]);
    await given.fire(outbox, order());
    await drawn(0, () => deliverPending(outbox));
    assert.equal(await waitOf(given, clock), 86_400_000);
    assert.match(given.logs.lines("warning")[0]!, /asked to retry .* after 3 d; capped at maxRetryAfter, 1 d/);
  },

  "rolls back the receiver's transaction": async (given) => {
    const outbox = given.outbox([
      onOrder("mail", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "undone");
        throw deferral();
      }, { ...bounded, maxAttempts: 1 }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual([await given.outcomes(), await given.notes()], [["mail failed 0"], []]);
  },

  "requeuing restarts giveUpAfter": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral())]);
    await given.fire(outbox, order());
    clock.advance({ days: 2 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.deepEqual(await requeueDead(outbox), { requeued: 1 });
    clock.advance({ days: 1 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ days: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "defers one microsecond before giveUpAfter": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral())]);
    await given.fire(outbox, order());
    clock.advance({ days: 2, milliseconds: -0.001 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
  },

  "is dead exactly at giveUpAfter, without using an attempt": async (given) => {
    const told: DeliveryFailure[] = [];
    const options: ReceiverOptions = { ...bounded, onFailure: (failure) => told.push(failure) };
    const { outbox, clock } = clocked(given, [failing("mail", options, deferral())]);
    await given.fire(outbox, order());
    const since = clock.date.toISOString();
    clock.advance({ days: 2 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.completedAt], ["dead", 0, clock.now()]);
    assert.equal(
      row.lastError,
      `Given up: deferred, and owed for 172800 seconds, since ${since}, which reaches giveUpAfter (172800 seconds). ` +
        "RetryAfter: daily quota",
    );
    assert.deepEqual(told.map(({ status, attempt, error }) => [status, attempt, error]), [["dead", 1, row.lastError]]);
    assert.deepEqual(given.logs.problems(), [
      `error: receiver mail failed to handle event orders.placed on attempt 1 of 20 (RetryAfter); ` +
      `delivery ${row.id} is dead and will not be retried`,
    ]);
  },

  "deferring does not change the owed time": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", { giveUpAfter: { hours: 5 } }, deferral())]);
    await given.fire(outbox, order());
    const seen: unknown[] = [];
    for (const _ of upTo(6)) {
      seen.push(await deliverPending(outbox));
      clock.advance({ hours: 1 });
    }
    assert.deepEqual(seen, [...Array(5).fill({ failed: 1 }), { dead: 1 }]);
  },

  "backoff does not change the owed time": async (given) => {
    let runs = 0;
    const { outbox, clock } = clocked(given, [
      onOrder("mail", () => {
        throw ++runs === 1 ? new Error("no luck") : deferral();
      }, { giveUpAfter: { hours: 5 } }),
    ]);
    await given.fire(outbox, order());
    clock.advance({ hours: 4 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.deepEqual(await given.outcomes(), ["mail dead 1"]);
  },

  "giveUpAfter does not apply to failures or counted retries": async (given) => {
    const { outbox, clock } = clocked(given, [
      failing("fails", { ...bounded, maxAttempts: 2 }),
      failing("asks", { ...bounded, maxAttempts: 2 }, new RetryAfter({ seconds: 1 })),
    ]);
    await given.fire(outbox, order());
    clock.advance({ days: 90 });
    assert.deepEqual(await deliverPending(outbox), { failed: 2 });
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 2 });
    assert.deepEqual(await given.outcomes(), ["fails dead 2", "asks dead 2"]);
  },

  "replaying an old event restarts giveUpAfter": async (given) => {
    let throttled = false;
    const { outbox, clock } = clocked(given, [
      onOrder("mail", () => {
        if (throttled) throw deferral();
      }, bounded),
    ]);
    const ids = await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    throttled = true;
    clock.advance({ days: 30 });
    assert.deepEqual(await replayEvents(outbox, ids), { reopened: 1, added: 0 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ days: 2 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "replaying a row that gave up restarts giveUpAfter": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", bounded, deferral())]);
    const ids = await given.fire(outbox, order());
    clock.advance({ days: 2 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    await replayEvents(outbox, ids);
    clock.advance({ days: 1 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["mail failed 0"]);
  },

  "giveUpAfter counts from a scheduled row's due time": async (given) => {
    const { outbox, clock } = clocked(given, [
      failing("mail", { ...bounded, due: () => new Date(clock.date.getTime() - 172_800_000) }, deferral()),
      failing("soon", { ...bounded, due: { days: 30 } }, deferral()),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    clock.advance({ days: 30 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["mail dead 0", "soon failed 0"]);
  },

  "giveUpAfter counts from the time given to NotYet": async (given) => {
    let until: Date | undefined;
    const { outbox, clock } = clocked(given, [
      onOrder("mail", () => {
        throw until ? new NotYet(until) : deferral();
      }, bounded),
    ]);
    await given.fire(outbox, order());
    clock.advance({ days: 3 });
    until = new Date(clock.date.getTime() + 3_600_000);
    assert.deepEqual(await deliverPending(outbox), { pending: 1 });
    until = undefined;
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["mail failed 0"]);
  },

  "without giveUpAfter it uses no attempt and has no time limit": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", { maxAttempts: 1 }, deferral())]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ days: 30 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["mail failed 0"]);
  },

  "giveUpAfter is read at deferral time": async (given) => {
    const key = `mail ${crypto.randomUUID()}`;
    await given.fire(given.outbox([failing(key, {}, deferral())]), order());
    const deployed = given.outbox([failing(key, { giveUpAfter: { hours: 1 } }, deferral())]);
    assert.deepEqual(await deliverPending(deployed, { now: later({ minutes: 59 }) }), { failed: 1 });
    assert.deepEqual(await deliverPending(deployed, { now: later({ minutes: 90 }) }), { dead: 1 });
    assert.deepEqual(await given.outcomes(), [`${key} dead 0`]);
  },

  "draining a receiver that always defers returns": async (given) => {
    let calls = 0;
    const outbox = given.outbox([
      onOrder("mail", () => {
        calls++;
        throw deferral({ milliseconds: 1 });
      }, { ...bounded, lane: "mail" }),
      onOrder("stock"),
    ]);
    await given.fire(outbox, order(1), order(2), order(3));
    assert.deepEqual(await drainOutbox(outbox), { failed: 1, succeeded: 3 });
    assert.equal(calls, 1);
  },
};
