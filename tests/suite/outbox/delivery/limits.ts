import assert from "node:assert/strict";
import {
  deliverOne,
  deliverPending,
  deliverTask,
  event,
  fire,
  type Outbox,
  publish,
  receiver,
  type ReceiverOptions,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { inProcessBroker } from "@owed/outbox/testing";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";

const Happened = event<{ n: number }>("limits.happened", { key: ({ n }) => `key-${n % 4}` });
const events = (count: number) => upTo(count).map((n) => Happened({ n }));
const hourly = (max: number) => ({ rateLimit: { max, per: { hours: 1 } } });

/** A receiver whose calls wait until `open` is called, or it is disposed. */
function gated(options: ReceiverOptions) {
  const gate = Promise.withResolvers<void>();
  const calls = { started: 0, running: 0, peak: 0 };
  const declared = receiver(Happened, "limited", async () => {
    calls.started++;
    calls.peak = Math.max(calls.peak, ++calls.running);
    await gate.promise;
    await takeTime(2);
    calls.running--;
  }, options);
  const started = (count: number) => waitFor(() => calls.started >= count, { what: `${count} calls` });
  return { declared, calls, started, open: gate.resolve, [Symbol.dispose]: gate.resolve };
}

async function allSucceedAtFirstAttempt(given: Given): Promise<void> {
  const isDone = async () => (await given.outcomes()).every((outcome) => outcome.endsWith("succeeded 1"));
  await waitFor(isDone, { what: "every delivery" });
}

/** An outbox that runs `interfere` just before its first write of a limit's usage. */
function racing(given: Given, declared: ReturnType<typeof receiver>, interfere: () => Promise<unknown>): Outbox {
  const limits = given.storage.limits!;
  let interference: Promise<unknown> | undefined;
  const compareAndSet: typeof limits.compareAndSet = async (record) => {
    await (interference ??= interfere());
    return await limits.compareAndSet(record);
  };
  return given.outbox([declared], { storage: given.changed({ limits: { ...limits, compareAndSet } }) });
}

export const limitCases: Cases = {
  "concurrency caps one receiver and leaves the other slots free": async (given) => {
    const limited = gated({ concurrency: 2 });
    let others = 0;
    const outbox = given.outbox([limited.declared, receiver(Happened, "other", () => void others++)]);
    await given.fire(outbox, ...events(12));
    await using _relay = await given.relay(outbox, { batchSize: 3 });
    using _gate = limited;
    await waitFor(() => others === 12, { what: "the other receiver" });
    limited.open();
    await allSucceedAtFirstAttempt(given);
    assert.equal(limited.calls.peak, 2);
  },

  "concurrency counts a batch as one": async (given) => {
    const sizes: number[] = [];
    let [running, peak] = [0, 0];
    const outbox = given.outbox([receiver(Happened, "batch", async ({ length }) => {
      sizes.push(length);
      peak = Math.max(peak, ++running);
      await takeTime(5);
      running--;
    }, { batch: { max: 3 }, concurrency: 1, ...hourly(8) })]);
    await given.fire(outbox, ...events(12));
    await deliverPending(outbox, { concurrency: 4 });
    assert.deepEqual({ sizes, peak }, { sizes: [3, 3, 2], peak: 1 });
  },

  "eager delivery, deliverOne and deliverPending share the caps": async (given) => {
    for (const cap of [{ concurrency: 1 }, { globalConcurrency: 1 }]) {
      using limited = gated({ ...cap, eager: true });
      const outbox = given.outbox([limited.declared]);
      const firing = given.fire(outbox, ...events(2));
      await limited.started(1);
      const waiting = (await given.rows()).at(-1)!;
      assert.equal(await deliverOne(outbox, waiting.id), null);
      assert.deepEqual(await deliverPending(outbox), {});
      limited.open();
      await firing;
      await waitFor(() => deliverOne(outbox, waiting.id), { what: "a free slot" });
      await allSucceedAtFirstAttempt(given);
      assert.equal(limited.calls.peak, 1);
    }
  },

  "tasks hold a global slot while queued, and wait for a local one": async (given) => {
    const limited = gated({ site: "task", concurrency: 1, globalConcurrency: 3 });
    const queue: TaskMessage[] = [];
    const enqueue = (message: TaskMessage) => Promise.resolve(void queue.push(message));
    const outbox = given.outbox([limited.declared], { tasks: { enqueue } });
    await given.fire(outbox, ...events(5));
    await deliverPending(outbox);
    assert.equal(queue.length, 3);
    const running = Promise.all(queue.splice(0).map((message) => deliverTask(outbox, message)));
    await limited.started(1);
    await deliverPending(outbox);
    assert.equal(queue.length, 0);
    limited.open();
    assert.deepEqual(await running, ["succeeded", "succeeded", "succeeded"]);
    await deliverPending(outbox);
    assert.deepEqual([queue.length, limited.calls.peak], [2, 1]);
  },

  "a lapsed delivery keeps its global slot until it is claimed again": async (given) => {
    using stalled = gated({ globalConcurrency: 1 });
    const outbox = given.outbox([stalled.declared]);
    await given.fire(outbox, ...events(2));
    const [older, younger] = await given.rows();
    const running = deliverOne(outbox, younger!.id);
    await stalled.started(1);
    const order: string[] = [];
    const healthy = receiver(Happened, "limited", (_, ctx) => void order.push(ctx.deliveryId), {
      globalConcurrency: 1,
    });
    await deliverPending(given.outbox([healthy]), { now: later({ hours: 1 }) });
    stalled.open();
    await running;
    assert.deepEqual(order, [younger!.id, older!.id]);
  },

  "a failed delivery frees its global slot": async (given) => {
    const failing = receiver(Happened, "limited", () => Promise.reject(new Error("no")), { globalConcurrency: 1 });
    const outbox = given.outbox([failing]);
    await given.fire(outbox, ...events(3));
    assert.deepEqual(await deliverPending(outbox), { failed: 3 });
  },

  "the rate limit's window slides, and keys stay in order": async (given) => {
    const seen: number[] = [];
    const ordered = receiver(Happened, "limited", ({ n }) => void seen.push(n), { ordered: true, ...hourly(3) });
    const outbox = given.outbox([ordered]);
    await given.fire(outbox, ...events(12));
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { succeeded: 1 });
    const counts = [];
    for (const minutes of [30, 59, 61, 91]) counts.push(await deliverPending(outbox, { now: later({ minutes }) }));
    assert.deepEqual(counts, [{ succeeded: 2 }, {}, { succeeded: 1 }, { succeeded: 2 }]);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 6 });
    assert.deepEqual(seen.filter((n) => n % 4 === 1), [1, 5, 9]);
  },

  "a rate-limited publisher is next due when its window has room": async (given) => {
    const broker = inProcessBroker();
    const outbox = given.outbox([publish(broker, Happened, hourly(2))]);
    await given.fire(outbox, ...events(5));
    const { more, nextDueInSeconds } = await runOnce(outbox, { deadlineMs: 20_000, concurrency: 1, signal: undefined });
    assert.deepEqual([broker.published.length, more, Math.round(nextDueInSeconds! / 60)], [2, false, 60]);
  },

  "a worker that loses the race for a limit releases its claim": async (given) => {
    const declared = receiver(Happened, "limited", () => {}, hourly(1));
    const outbox = racing(given, declared, () => deliverPending(given.outbox([declared])));
    await given.fire(outbox, ...events(2));
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await given.outcomes(), ["limited pending 0", "limited succeeded 1"]);
  },

  "claims are released while a limit's usage cannot be written": async (given) => {
    let writes = 0;
    const compareAndSet = () => (writes++, Promise.reject(new Error("permission denied")));
    const outbox = given.outbox([receiver(Happened, "limited", () => {}, hourly(9))], {
      storage: given.changed({ limits: { ...given.storage.limits!, compareAndSet } }),
    });
    await given.fire(outbox, ...events(2));
    await using relay = await given.relay(outbox);
    await waitFor(() => writes > 0, { what: "the failed write" });
    await relay.stop();
    assert.deepEqual(await deliverPending(given.outbox([receiver(Happened, "limited", () => {})])), { succeeded: 2 });
  },

  "a delivery that never starts is refunded to the rate limit": async (given) => {
    const stop = new AbortController();
    const outbox = racing(
      given,
      receiver(Happened, "limited", () => {}, hourly(1)),
      () => Promise.resolve(stop.abort()),
    );
    await given.fire(outbox, ...events(2));
    assert.deepEqual(await deliverPending(outbox, { signal: stop.signal }), {});
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "a caller's transaction obeys limits, and no other worker waits for it": async (given) => {
    const outbox = given.outbox([receiver(Happened, "limited", () => {}, hourly(1))]);
    await given.fire(outbox, ...events(2));
    await outbox.transaction(async (tx) => {
      assert.deepEqual(await deliverPending(tx), { succeeded: 1 });
      if (!given.oneWriter) assert.deepEqual(await deliverPending(outbox, { limit: 1 }), {});
    });
  },

  "limited and unlimited receivers take turns in small claims": async (given) => {
    const seen: string[] = [];
    const declare = (key: string, options = {}) => receiver(Happened, key, () => void seen.push(key), options);
    const outbox = given.outbox([declare("a", hourly(9)), declare("b", { concurrency: 1 }), declare("free")]);
    await given.fire(outbox, ...events(3));
    await deliverPending(outbox, { batchSize: 1 });
    assert.deepEqual(seen, ["a", "b", "free", "a", "b", "free", "a", "b", "free"]);
  },

  "idle limited receivers are not claimed again until they have work": async (given) => {
    const Finished = event<{ n: number }>("limits.finished");
    const idle = ["a", "b", "c"].map((key) => receiver(Finished, key, () => {}, hourly(9)));
    const claimed: string[] = [];
    const storage = given.changed({
      claim: (request) => (claimed.push(request.receivers[0]!.key), given.storage.claim(request)),
    });
    const busy = receiver(Happened, "busy", async ({ n }, ctx) => {
      if (n === 4) await fire(ctx, Finished({ n }));
    });
    const { outbox } = clocked(given, [...idle, busy], { storage });
    await given.fire(outbox, ...events(4));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 1 }), { succeeded: 7 });
    assert.deepEqual(claimed.slice(0, 5), ["busy", "busy", "busy", "busy", "a"]);
  },

  "a relay serves several named lanes": async (given) => {
    const outbox = given.outbox(["a", "b", "default"].map((lane) => receiver(Happened, lane, () => {}, { lane })));
    await given.fire(outbox, ...events(1));
    await assert.rejects(given.relay(outbox, { lane: ["a", "c"] }), /Cannot serve lane "c"/);
    await assert.rejects(deliverPending(outbox, { lane: [] }), /empty list of lanes/);
    await using _relay = await given.relay(outbox, { lane: ["a", "b"] });
    const expected = "a succeeded 1,b succeeded 1,default pending 0";
    await waitFor(async () => (await given.outcomes()).join() === expected, { what: "both lanes" });
  },
};
