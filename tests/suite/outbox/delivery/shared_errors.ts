import assert from "node:assert/strict";
import {
  deliverPending,
  fire,
  NoLongerNeeded,
  NotYet,
  PermanentFailure,
  receiver,
  RetryAfter,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { order, OrderPlaced, StockReserved } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { noteAll, type Order, recorder } from "./batching.ts";

const hasSecond = (orders: readonly Order[]): boolean => orders.some(({ orderId }) => orderId === 2);

/** A receiver that writes its orders, and then fails if the second one is among them. */
function failingSecond(given: Given, fail: () => unknown, options: Parameters<typeof recorder>[0] = {}) {
  return recorder(options, async (orders, ctx) => {
    await noteAll(given, orders, ctx);
    if (hasSecond(orders)) return fail();
  });
}

const paid = (): Promise<never> => Promise.reject(new NoLongerNeeded("the order is paid"));

/** Each way to decide the second order's fate, and that fate. */
const VERDICTS: Record<string, [fail: () => unknown, outcome: string]> = {
  "a thrown NoLongerNeeded": [paid, "cancelled 1"],
  "a thrown PermanentFailure": [() => Promise.reject(new PermanentFailure("no such product")), "dead 1"],
  "a thrown NotYet": [() => Promise.reject(new NotYet(later({ hours: 1 }))), "pending 0"],
  "a returned NoLongerNeeded": [() => new NoLongerNeeded(), "cancelled 1"],
  "a PermanentFailure in a returned list": [() => [Promise.reject(new PermanentFailure("no"))], "dead 1"],
};

export const sharedErrorCases: Cases = {
  ...Object.fromEntries(
    Object.entries(VERDICTS).map(([name, [fail, outcome]]) => [
      `${name} falls on its own delivery, and costs the others no attempt`,
      async (given: Given) => {
        const failures: string[] = [];
        const onFailure = ({ status }: { status: string }) => void failures.push(status);
        const { batches, recording } = failingSecond(given, fail, { onFailure });
        const outbox = given.outbox([recording]);
        await given.fire(outbox, ...upTo(3).map(order));
        await deliverPending(outbox);
        assert.deepEqual(await given.outcomes(), ["stock succeeded 1", `stock ${outcome}`, "stock succeeded 1"]);
        assert.deepEqual(batches, [[1, 2, 3], [1], [2], [3]]);
        assert.deepEqual(await given.notes(), ["1", "3"]);
        assert.deepEqual(failures, outcome === "dead 1" ? ["dead"] : []);
      },
    ]),
  ),

  "a relay reruns the deliveries alone, and then forms batches again": async (given) => {
    const { batches, recording } = failingSecond(given, paid);
    const outbox = given.outbox([recording]);
    const hasSettled = async () => (await given.rows()).every(({ attempts }) => attempts > 0);
    await given.fire(outbox, ...upTo(3).map(order));
    await using _relay = await given.relay(outbox);
    await waitFor(hasSettled, { what: "the reruns" });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "stock cancelled 1", "stock succeeded 1"]);
    await given.fire(outbox, order(4), order(5));
    await waitFor(hasSettled, { what: "the next batch" });
    assert.deepEqual(batches.at(-1), [4, 5]);
    assert.equal(given.logs.problems().length, 1);
    assert.match(given.logs.problems()[0]!, /a batch of receiver stock failed as a whole \(NoLongerNeeded\)/);
  },

  "processes that each make one claim get to the end": aboutTime(async (given) => {
    for (const maxAttempts of [1, 20]) {
      const { recording } = failingSecond(given, paid, { maxAttempts });
      await given.fire(given.outbox([recording]), ...upTo(3).map(order));
      for (const _pass of upTo(6)) {
        await takeTime(60_000);
        await deliverPending(given.outbox([recording]), { limit: 3 });
      }
      const statuses = (await given.rows()).map(({ status }) => status);
      assert.deepEqual(statuses.slice(-3), ["succeeded", "cancelled", "succeeded"]);
    }
  }),

  "the deliveries rerun in a caller's transaction": async (given) => {
    const outbox = given.outbox([failingSecond(given, paid).recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await outbox.transaction((tx) => drainOutbox(tx)), { succeeded: 2, cancelled: 1 });
    assert.deepEqual(await given.notes(), ["1", "3"]);
  },

  "an ordinary error ends only its own delivery, even with one attempt": async (given) => {
    const outbox = given.outbox([failingSecond(given, () => new Error("no luck"), { maxAttempts: 1 }).recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, dead: 1 });
  },

  "a verdict that prevents the commit falls on its own delivery": async (given) => {
    const { recording } = recorder({}, async (orders, ctx) => {
      for (const [index, one] of orders.entries()) {
        await fire(ctx.deliveries[index]!, StockReserved(one)).catch(() => {});
      }
    });
    const veto = receiver(StockReserved, "veto", (one) => hasSecond([one]) && new PermanentFailure("no"), {
      mode: "inline",
    });
    const outbox = given.outbox([recording, veto]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, dead: 1 });
  },

  "a verdict of middleware falls on its own delivery, without a rerun": async (given) => {
    const { batches, recording } = recorder({}, () => {});
    let calls = 0;
    const outbox = given.outbox([recording], { aroundDelivery: (_, next) => ++calls === 2 ? paid() : next() });
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual([await deliverPending(outbox), batches], [{ succeeded: 2, cancelled: 1 }, [[1, 3]]]);
  },

  "RetryAfter delays the whole batch without more calls, but gives up on only its own delivery": async (given) => {
    const throttled = () => new RetryAfter({ minutes: 1 }, { counts: false, pauses: false });
    const { batches, recording } = failingSecond(given, throttled, { giveUpAfter: { hours: 1 } });
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual([await deliverPending(outbox), batches], [{ failed: 3 }, [[1, 2, 3]]]);
    await deliverPending(outbox, { now: later({ hours: 2 }) });
    assert.deepEqual((await given.rows()).map(({ status }) => status), ["succeeded", "dead", "succeeded"]);
  },

  "RetryAfter for one target suspends no other": async (given) => {
    const notify = receiver(OrderPlaced, "notify", (_, { deliveries }) => {
      if (!deliveries.some(({ target }) => target === "busy")) return;
      throw new RetryAfter({ hours: 1 }, { counts: false, pauses: "target" });
    }, { batch: {}, targets: () => ["busy", "idle"], giveUpAfter: { days: 1 } });
    const outbox = given.outbox([notify]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual((await given.rows()).map(({ target, status }) => `${target} ${status}`), [
      "busy failed",
      "idle succeeded",
    ]);
  },
};
