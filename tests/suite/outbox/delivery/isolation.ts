import assert from "node:assert/strict";
import { deliverPending, event, receiver, runRelay, type Settings } from "../../../../mod.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { aboutTime } from "../timing.ts";

/** A receiver with an event of its own, which records its calls. */
function tracked(key: string, work: () => unknown = () => {}) {
  const Happened = event<{ n: number }>(`${key}.happened`);
  const calls = { started: [] as number[], running: 0, peak: 0 };
  const declared = receiver(Happened, key, async ({ n }) => {
    calls.started.push(n);
    calls.peak = Math.max(calls.peak, ++calls.running);
    await work();
    calls.running--;
  });
  return { declared, calls, events: (count: number) => upTo(count).map((n) => Happened({ n })) };
}

/** Starts a relay. Hung handlers are let go before it stops. */
async function start(given: Given, hungKeys: string[], others: ReturnType<typeof tracked>[], settings: Settings = {}) {
  const gate = Promise.withResolvers<void>();
  const hung = hungKeys.map((key) => tracked(key, () => gate.promise));
  const outbox = given.outbox([...hung, ...others].map(({ declared }) => declared), { settings });
  for (const { events } of hung) await given.fire(outbox, ...events(30));
  const relay = await given.relay(outbox, { batchSize: 20 });
  return {
    outbox,
    running: () => hung.map(({ calls }) => calls.running),
    [Symbol.asyncDispose]: async () => {
      const stopped = relay.stop();
      gate.resolve();
      await stopped;
    },
  };
}

/** Asserts the peak concurrency with which six deliveries run after their leases have lapsed so many times. */
async function assertPeak(given: Given, { lapses, peak }: { lapses: number; peak: number }, settings: Settings = {}) {
  const mail = tracked("mail", async () => {
    await waitFor(() => mail.calls.peak >= peak, { what: `${peak} handlers at once` });
    await takeTime(10);
  });
  const outbox = given.outbox([mail.declared], { settings });
  await given.fire(outbox, ...mail.events(6));
  for (const minutes of upTo(lapses)) {
    const now = BigInt(later({ minutes }).getTime()) * 1000n;
    await given.storage.claim({ worker: "crashed", receivers: [{ key: "mail", leaseMs: 1000 }], limit: 6, now });
  }
  assert.deepEqual(await deliverPending(outbox, { concurrency: 3, now: later({ hours: 1 }) }), { succeeded: 6 });
  assert.equal(mail.calls.peak, peak);
}

export const isolationCases: Cases = {
  "a healthy receiver is delivered beside hung receivers": async (given) => {
    const healthy = tracked("healthy");
    await using relay = await start(given, ["a", "b", "c"], [healthy], { concurrency: 7 });
    await given.fire(relay.outbox, ...healthy.events(50));
    await waitFor(() => healthy.calls.started.length === 50, { what: "the healthy deliveries" });
    // How the others share their slots depends on which rows were released first.
    await waitFor(() => relay.running().every((count) => count > 0), { what: "a slot for each hung receiver" });
    assert.ok(relay.running().reduce((sum, count) => sum + count) < 7, "the hung receivers leave a slot free");
  },

  "a healthy receiver does not wait for a slow receiver's backlog": async (given) => {
    const [slow, healthy] = [tracked("slow", () => takeTime(100)), tracked("healthy")];
    await using relay = await start(given, [], [slow, healthy], { concurrency: 4 });
    await given.fire(relay.outbox, ...slow.events(600), ...healthy.events(5));
    await waitFor(() => healthy.calls.started.length === 5, { what: "the healthy deliveries" });
    assert.ok(slow.calls.started.length < 300);
    assert.equal(slow.calls.peak, 3);
  },

  "a relay's only receiver uses every slot": async (given) => {
    await using relay = await start(given, ["a"], [], { concurrency: 6 });
    await waitFor(() => relay.running()[0]! >= 6, { what: "six handlers" });
    assert.deepEqual(relay.running(), [6]);
  },

  "reservedSlots: 0 lets one of several receivers use every slot": async (given) => {
    await using relay = await start(given, ["a"], [tracked("idle")], { concurrency: 6, reservedSlots: 0 });
    await waitFor(() => relay.running()[0]! >= 6, { what: "six handlers" });
    assert.deepEqual(relay.running(), [6]);
  },

  "concurrency 1 keeps the order when rows time out waiting for the slot": aboutTime(async (given) => {
    const order: string[] = [];
    const [a, b] = ["a", "b"].map((key) => tracked(key, () => (order.push(key), takeTime(20))));
    await using relay = await start(given, [], [a!, b!], { concurrency: 1 });
    await given.fire(relay.outbox, ...a!.events(25), ...b!.events(20));
    await waitFor(() => order.length === 45, { what: "all deliveries" });
    assert.equal(order.join(""), "a".repeat(25) + "b".repeat(20));
    assert.deepEqual([a!.calls.started, b!.calls.started], [upTo(25), upTo(20)]);
  }),

  "a slow batch receiver keeps getting full batches": async (given) => {
    const Happened = event<{ n: number }>("export.happened");
    const sizes: number[] = [];
    const slow = receiver(Happened, "export", async (events) => {
      sizes.push(events.length);
      if (sizes.length === 1) await takeTime(400);
    }, { batch: { max: 10 } });
    const outbox = given.outbox([slow]);
    await given.fire(outbox, ...upTo(30).map((n) => Happened({ n })));
    await using _ = await given.relay(outbox, { concurrency: 1 });
    await waitFor(() => sizes.reduce((sum, size) => sum + size, 0) === 30, { what: "all deliveries" });
    assert.deepEqual(sizes, [10, 10, 10]);
  },

  "a relay that stops during crash recovery releases every claim first": async (given) => {
    const mail = tracked("mail");
    const stop = new AbortController();
    const storage = given.changed({
      async settle(group) {
        stop.abort();
        await takeTime(200);
        return await given.storage.settle(group);
      },
    });
    const outbox = given.outbox([mail.declared, tracked("idle").declared], { storage });
    await given.fire(outbox, ...mail.events(6));
    const claim = { worker: "other", receivers: [{ key: "mail", leaseMs: 1 }], limit: 6 };
    await given.storage.claim(claim);
    await takeTime(5);
    await runRelay(outbox, { concurrency: 2, signal: stop.signal });
    assert.equal((await given.storage.claim(claim)).length, 6);
  },

  "deliveries run concurrently after one lapse": async (given) => {
    await assertPeak(given, { lapses: 1, peak: 3 });
  },

  "deliveries run alone after a second lapse": async (given) => {
    await assertPeak(given, { lapses: 2, peak: 1 });
  },

  "a delivery runs alone on its last chance, even after a single lapse": async (given) => {
    await assertPeak(given, { lapses: 1, peak: 1 }, { maxLapses: 1 });
  },
};
