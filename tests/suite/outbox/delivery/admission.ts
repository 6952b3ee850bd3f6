import assert from "node:assert/strict";
import { deliverOne, deliverPending, event, receiver, type ReceiverOptions, RetryAfter } from "../../../../mod.ts";
import { Heartbeat } from "../../../../src/maintenance/heartbeat.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";

const Sent = event<{ to: string; n: number }>("admission.sent", { key: ({ n }) => `key-${n}` });
const sent = (to: string, count: number) => upTo(count).map((n) => Sent({ to, n }));
const targets = ({ to }: { to: string }) => [to];
const hourly = (max: number) => ({ rateLimit: { max, per: { hours: 1 } } });

/** A receiver whose target "hung" waits until it is disposed. */
function hook(options: ReceiverOptions = {}) {
  const gate = Promise.withResolvers<void>();
  const calls: Record<string, number> = {};
  const handle = ({ to }: { to: string }) => {
    calls[to] = (calls[to] ?? 0) + 1;
    return to === "hung" ? gate.promise : undefined;
  };
  const reaches = (to: string, count: number) =>
    waitFor(() => calls[to]! >= count, { what: `${count} calls to ${to}` });
  const declared = receiver(Sent, "hook", handle, { targets, ...options });
  return { declared, handle, calls, reaches, [Symbol.dispose]: gate.resolve };
}

/** Stores the heartbeat of a relay that delivers nothing. */
function announceRelay(given: Given, receiverKey: string, now: bigint | undefined, receiverCount = 1): Promise<void> {
  const report = { kind: "relay", lanes: ["default"], receivers: [receiverKey], receiverCount, isPartial: true };
  return given.storage.queries(heartbeatQueries).write(receiverKey, JSON.stringify(report), 60_000, now);
}

async function deliversBesideHung(given: Given, options: ReceiverOptions, hung: number): Promise<void> {
  const hooked = hook(options);
  const outbox = given.outbox([hooked.declared]);
  await given.fire(outbox, ...sent("hung", 30));
  await using _relay = await given.relay(outbox, { concurrency: 5, batchSize: 10 });
  using _gate = hooked;
  await hooked.reaches("hung", hung);
  await given.fire(outbox, ...sent("healthy", 10));
  await hooked.reaches("healthy", 10);
  assert.deepEqual(hooked.calls, { hung, healthy: 10 });
}

export const admissionCases: Cases = {
  "a healthy target is delivered beside a hung one": aboutTime((given) => deliversBesideHung(given, {}, 4)),

  "an ordered receiver's healthy target is delivered beside a hung one": aboutTime((given) =>
    deliversBesideHung(given, { ordered: true }, 4)
  ),

  "a hung target does not use up its receiver's limit": aboutTime((given) =>
    deliversBesideHung(given, { globalConcurrency: 3 }, 2)
  ),

  "a relay keeps to a target's concurrency": aboutTime((given) =>
    deliversBesideHung(given, { perTarget: { concurrency: 2 } }, 2)
  ),

  "a healthy target is not batched with a hung one": aboutTime(async (given) => {
    const hooked = hook();
    const batched = receiver(Sent, "hook", async (all) => void await Promise.all(all.map(hooked.handle)), {
      targets,
      batch: { max: 3 },
    });
    const { outbox, clock } = clocked(given, [batched]);
    await given.fire(outbox, ...sent("hung", 3));
    await using _relay = await given.relay(outbox, { concurrency: 5 });
    using _gate = hooked;
    await hooked.reaches("hung", 3);
    await clock.step({ seconds: 2 });
    await given.fire(outbox, ...upTo(20).flatMap(() => [...sent("hung", 1), ...sent("healthy", 1)]));
    await waitFor(async () => (await given.rows()).filter(({ status }) => status === "succeeded").length === 20, {
      what: "the healthy deliveries",
    });
    assert.equal(hooked.calls.healthy, 20);
  }),

  "a target's globalConcurrency holds across outboxes, and survives a lapse": async (given) => {
    const options = { perTarget: { globalConcurrency: 1 } };
    using first = hook(options);
    const seen: string[] = [];
    const second = receiver(Sent, "hook", ({ to, n }) => void seen.push(`${to} ${n}`), { targets, ...options });
    const { outbox, clock } = clocked(given, [second]);
    await given.fire(outbox, ...sent("hung", 2), ...sent("healthy", 2));
    const running = deliverOne(given.outbox([first.declared]), (await given.rows())[1]!.id);
    await first.reaches("hung", 1);
    await deliverPending(outbox);
    assert.deepEqual(seen.splice(0), ["healthy 1", "healthy 2"]);
    clock.advance({ hours: 1 });
    await deliverPending(outbox);
    first[Symbol.dispose]();
    await running;
    assert.deepEqual(seen, ["hung 2", "hung 1"]);
  },

  "each target has its own rate limit, within the receiver's": async (given) => {
    const { declared, calls } = hook({ perTarget: hourly(2), ...hourly(5) });
    const { outbox, clock } = clocked(given, [declared]);
    await given.fire(outbox, ...sent("a", 9), ...sent("b", 2));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 3 }), { succeeded: 4 });
    await given.fire(outbox, ...sent("c", 2));
    await deliverPending(outbox);
    assert.deepEqual(calls, { a: 2, b: 2, c: 1 });
    clock.advance({ minutes: 61 });
    await deliverPending(outbox);
    assert.deepEqual(calls, { a: 4, b: 2, c: 2 });
  },

  "eager delivery obeys a target's limits": async (given) => {
    const { declared, calls } = hook({ perTarget: hourly(1), eager: true });
    const { outbox } = clocked(given, [declared]);
    for (const to of "aab") await given.fire(outbox, ...sent(to, 1));
    assert.deepEqual(calls, { a: 1, b: 1 });
  },

  "no worker waits for a target's limit that a caller's transaction holds": async (given) => {
    const { declared, calls } = hook({ perTarget: hourly(1) });
    const outbox = given.outbox([declared]);
    await given.fire(outbox, ...sent("a", 2));
    await outbox.transaction(async (tx) => {
      assert.deepEqual(await deliverPending(tx, { limit: 1 }), { succeeded: 1 });
      if (!given.oneWriter) assert.deepEqual(await deliverPending(outbox, { limit: 1 }), {});
    });
    assert.deepEqual(calls, { a: 1 });
  },

  "a deferral can suspend only its target": async (given) => {
    const { handle, calls, reaches } = hook();
    const { outbox, clock } = clocked(given, [receiver(Sent, "hook", (payload) => {
      handle(payload);
      if (payload.to === "a" && calls.a === 1) {
        throw new RetryAfter({ minutes: 1 }, { counts: false, pauses: "target" });
      }
    }, { targets, giveUpAfter: { days: 1 }, lease: { days: 1 } })]);
    await given.fire(outbox, ...sent("a", 10), ...sent("b", 10));
    await using _relay = await given.relay(outbox, { batchSize: 4 });
    await reaches("b", 10);
    assert.equal(calls.a, 1);
    await waitFor(() => (clock.advance({ seconds: 30 }), calls.a === 11), { what: "the suspended target" });
  },

  'pauses: "target" suspends only the receiver if it has no targets': async (given) => {
    const mail = onOrder("mail", () => {
      throw new RetryAfter({ minutes: 1 }, { counts: false, pauses: "target" });
    }, { giveUpAfter: { days: 1 } });
    const outbox = given.outbox([mail, onOrder("stock")]);
    await given.fire(outbox, ...upTo(6).map(order));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 3 }), { failed: 1, succeeded: 6 });
  },

  "a crash suspect runs before a limited receiver's younger rows": aboutTime(async (given) => {
    const seen: string[] = [];
    const bulk = receiver(Sent, "bulk", () => void seen.push("bulk"), hourly(100));
    const { outbox, clock } = clocked(given, [bulk, onOrder("job", () => void seen.push("job"))]);
    await given.fire(outbox, order());
    for (const _crash of upTo(2)) {
      await given.storage.claim({
        worker: "crashed",
        receivers: [{ key: "job", leaseMs: 1 }],
        limit: 1,
        now: clock.now(),
      });
      clock.advance({ seconds: 1 });
    }
    await given.fire(outbox, ...sent("a", 3));
    await deliverPending(outbox);
    assert.deepEqual(seen, ["job", "bulk", "bulk", "bulk"]);
  }),

  "constant eager firing leaves a rate limit to the backlog": async (given) => {
    const seen: number[] = [];
    const { outbox, clock } = clocked(given, [
      onOrder("mail", ({ orderId }) => void seen.push(orderId), { eager: true, ...hourly(1) }),
    ]);
    for (const n of upTo(3)) {
      await given.fire(outbox, order(n));
      clock.advance({ minutes: 40 });
    }
    await deliverPending(outbox);
    assert.deepEqual(seen, [1, 2]);
  },

  "eager delivery keeps a reserve for other targets only while a relay serves its receiver": async (given) => {
    const { declared, calls } = hook({ concurrency: 5, eager: true });
    const { outbox, clock } = clocked(given, [declared]);
    await given.fire(outbox, ...sent("none", 5));
    await announceRelay(given, "other", clock.now());
    await given.fire(outbox, ...sent("otherApp", 5));
    await announceRelay(given, "hook", clock.now());
    await given.fire(outbox, ...sent("running", 5));
    clock.advance({ minutes: 1 });
    await given.fire(outbox, ...sent("lost", 5));
    await announceRelay(given, "other", clock.now(), 2);
    await given.fire(outbox, ...sent("cutList", 5));
    assert.deepEqual(calls, { none: 5, otherApp: 5, running: 4, lost: 5, cutList: 4 });
  },

  "a relay announces itself to limited eager receivers before its first regular heartbeat": async (given) => {
    using stack = new DisposableStack();
    const { run } = Heartbeat.prototype;
    Heartbeat.prototype.run = () => Promise.resolve();
    stack.defer(() => void (Heartbeat.prototype.run = run));
    await using _relay = await given.relay(given.outbox([hook({ concurrency: 5, eager: true }).declared]));
    const { report } = await waitFor(async () => (await given.storage.queries(heartbeatQueries).read())?.[0], {
      what: "a heartbeat",
    });
    assert.deepEqual(JSON.parse(report).receivers, ["hook"]);
  },

  "eager delivery that reaches a limit yields to a due retry only while a relay runs": async (given) => {
    const seen: number[] = [];
    const { outbox, clock } = clocked(given, [onOrder("mail", ({ orderId }) => {
      seen.push(orderId);
      if (orderId === 1) throw new RetryAfter({ seconds: 1 }, { pauses: false });
    }, { eager: true, concurrency: 1 })]);
    await given.fire(outbox, order(1));
    clock.advance({ minutes: 1 });
    for (const n of [2, 3]) await given.fire(outbox, order(n));
    await announceRelay(given, "mail", clock.now());
    for (const n of [4, 5]) await given.fire(outbox, order(n));
    assert.deepEqual(seen, [1, 2, 3, 4]);
  },

  "a due retry does not stop eager delivery below a limit": async (given) => {
    const seen: number[] = [];
    const { outbox, clock } = clocked(given, [onOrder("mail", ({ orderId }) => {
      seen.push(orderId);
      if (orderId === 1) throw new RetryAfter({ seconds: 1 });
    }, { eager: true, ...hourly(100) })]);
    for (const n of upTo(3)) {
      await given.fire(outbox, order(n));
      clock.advance({ minutes: 1 });
    }
    assert.deepEqual(seen, [1, 2, 3]);
  },

  "eager delivery releases rows behind a hung handler, and runs those that remain": async (given) => {
    using hooked = hook({ eager: true });
    const outbox = given.outbox([hooked.declared], { settings: { concurrency: 1 } });
    const firing = given.fire(outbox, ...sent("hung", 1), ...sent("a", 1), ...sent("b", 1));
    await hooked.reaches("hung", 1);
    const { id } = (await given.rows())[1]!;
    await waitFor(() => deliverOne(outbox, id), { what: "the released row" });
    hooked[Symbol.dispose]();
    await firing;
    assert.deepEqual(hooked.calls, { hung: 1, a: 1, b: 1 });
  },

  "a rate limit counts a lingering batch from its call": aboutTime(async (given) => {
    const batched = receiver(Sent, "bulk", () => {}, { batch: { max: 2, linger: { seconds: 20 } }, ...hourly(9) });
    const { outbox, clock } = clocked(given, [batched]);
    const usage = async () => (await given.storage.limits!.read(["bulk"], clock.now()))[0]!;
    await given.fire(outbox, ...sent("a", 1));
    const relay = await given.relay(outbox);
    await clock.pass({ seconds: 5 });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
    const { starts, nowMs } = await usage();
    assert.deepEqual(starts, [[nowMs, 1]]);
  }),
};
