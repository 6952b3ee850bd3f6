import assert from "node:assert/strict";
import {
  anyEvent,
  createOutbox,
  deliverOne,
  deliverPending,
  deliverTask,
  event,
  fire,
  fireAll,
  NotYet,
  type Outbox,
  outboxHealth,
  pause,
  PermanentFailure,
  pruneEvents,
  type Receiver,
  receiver,
  type ReceiverOptions,
  replayEvents,
  requeueDead,
  resume,
  RetryAfter,
  type TaskMessage,
  unblockKey,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { aboutTime } from "../timing.ts";
import { pruneQueries } from "../../../../src/operations/prune/queries.ts";

interface Step {
  readonly key: string | null;
  readonly n: number;
}

const Keyed = event<Step>("steps.taken", { key: ({ key }) => key! });
const Unkeyed = event<Step>("steps.taken_by_nobody");

const of = (key: string, ...numbers: number[]) => numbers.map((n) => Keyed({ key, n }));
const ordered: ReceiverOptions = { ordered: true };
const blocking: ReceiverOptions = { ordered: true, onDead: "block" };

/** A receiver that records each step and runs `work`. */
function noting(ran: string[], work: (step: Step) => unknown = () => {}, options = ordered, key = "walk"): Receiver {
  return receiver(Keyed, key, async (step) => {
    ran.push(`${step.key}${step.n}`);
    await work(step);
  }, options);
}

/** Fails the first time that it meets this step. */
function failsOnceAt(key: string, n: number, error: unknown = new Error("no luck")): (step: Step) => void {
  let failed = false;
  return (step) => {
    if (step.key !== key || step.n !== n || failed) return;
    failed = true;
    throw error;
  };
}

async function aBlockedKey(given: Given, ran: string[] = []): Promise<Outbox> {
  const outbox = given.outbox([noting(ran, failsOnceAt("a", 1, new PermanentFailure("never")), blocking)]);
  await given.fire(outbox, ...of("a", 1, 2, 3), ...of("b", 1));
  assert.deepEqual(await deliverPending(outbox), { dead: 1, succeeded: 1 });
  assert.deepEqual(ran.splice(0).toSorted(), ["a1", "b1"]);
  return outbox;
}

export const orderedCases: Cases = {
  "a rename keeps the order if the new key is paused until the old release has drained": async (given) => {
    const ran: string[] = [];
    const old = await aBlockedKey(given, ran);
    const renamed = given.outbox([noting(ran, () => {}, { ...blocking, eager: true }, "stroll")]);
    await pause(renamed, { receiver: "stroll" });
    await using oldRelay = await given.relay(old);
    await using _newRelay = await given.relay(renamed);
    await given.fire(old, ...of("a", 7));
    await given.fire(renamed, ...of("a", 8, 9));
    assert.deepEqual(await deliverPending(renamed), {});
    ran.length = 0;

    await requeueDead(old, { receivers: ["walk"] });
    const isDrained = async (receiverKey: string) =>
      (await given.storage.findDeliveries({ receiverKey })).every(({ status }) => status === "succeeded");
    await waitFor(() => isDrained("walk"), { what: "the old key's backlog" });
    await oldRelay.stop();
    await resume(renamed, { receiver: "stroll" });
    await waitFor(() => isDrained("stroll"), { what: "the new key's backlog" });
    assert.deepEqual(ran, ["a1", "a2", "a3", "a7", "a8", "a9"]);
  },

  "delivering inside a receiver's transaction skips the next row of its key": async (given) => {
    const ran: string[] = [];
    const walk = receiver(Keyed, "walk", async ({ key, n }, ctx) => {
      ran.push(`${key}${n} begins`);
      const tx = await ctx.transaction();
      if (n === 1) await deliverPending(tx);
      ran.push(`${key}${n} ends`);
    }, ordered);
    const outbox: Outbox = given.outbox([walk]);
    await given.fire(outbox, ...of("a", 1, 2));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(ran, ["a1 begins", "a1 ends", "a2 begins", "a2 ends"]);
  },

  "each key is delivered one at a time, in the order in which it was fired, whatever the concurrency": async (
    given,
  ) => {
    const ran: string[] = [];
    const running = new Set<string>();
    const outbox = given.outbox([noting(ran, async ({ key }) => {
      assert.ok(!running.has(key!), "two of one key at a time");
      running.add(key!);
      await given.events();
      running.delete(key!);
    })]);
    const keys = ["a", "b", "c"];
    await given.fire(outbox, ...upTo(5).flatMap((n) => keys.flatMap((key) => of(key, n))));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 10 }), { succeeded: 15 });
    for (const key of keys) assert.deepEqual(ran.filter((one) => one[0] === key), upTo(5).map((n) => key + n));
  },

  "a retry delays only its own key and keeps the order": async (
    given,
  ) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran, failsOnceAt("a", 1))]);
    await given.fire(outbox, ...of("a", 1, 2), ...of("b", 1, 2));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 2 });
    assert.deepEqual(ran.splice(0).toSorted(), ["a1", "b1", "b2"]);
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 2 });
    assert.deepEqual(ran, ["a1", "a2"]);
  },

  "a key continues past a dead delivery": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran, failsOnceAt("a", 1, new PermanentFailure("never")))]);
    await given.fire(outbox, ...of("a", 1, 2, 3));
    assert.deepEqual(await deliverPending(outbox), { dead: 1, succeeded: 2 });
    assert.deepEqual(ran, ["a1", "a2", "a3"]);
  },

  "onDead block stops and reports the key until it is requeued": async (given) => {
    const ran: string[] = [];
    const outbox = await aBlockedKey(given, ran);
    const health = await outboxHealth(outbox);
    assert.deepEqual([health.blockedKeys, health.receivers[0]!.blockedKeys], [1, 1]);
    assert.deepEqual(health.receivers[0]!.firstBlockedKeys, ["a"]);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), {});
    assert.deepEqual(await drainOutbox(outbox), {});
    assert.deepEqual(await requeueDead(outbox), { requeued: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
    assert.deepEqual(ran, ["a1", "a2", "a3"]);
    assert.equal((await outboxHealth(outbox)).blockedKeys, 0);
  },

  "unblocking resumes a key, and a dry run changes nothing": async (given) => {
    const ran: string[] = [];
    const outbox = await aBlockedKey(given, ran);
    assert.deepEqual(await unblockKey(outbox, "walk", "a", { dryRun: true }), { passed: 1 });
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await unblockKey(outbox, "walk", "a"), { passed: 1 });
    assert.deepEqual(await unblockKey(outbox, "walk", "a"), { passed: 0 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(ran, ["a2", "a3"]);
    assert.equal((await outboxHealth(outbox)).dead, 1);
  },

  "pruning keeps a dead delivery that blocks its key": async (given) => {
    const ran: string[] = [];
    const outbox = await aBlockedKey(given, ran);
    const expired = { now: later({ hours: 2400 }), olderThan: { days: 90 } };
    // An operator's outbox has no receivers, so it must assume that any ordered receiver can block.
    for (const by of [outbox, given.outbox([])]) {
      assert.deepEqual(await pruneEvents(by, { ...expired, dryRun: true }), { events: 1, deliveries: 1 });
    }
    assert.deepEqual(await pruneEvents(outbox, expired), { events: 1, deliveries: 1 });
    assert.deepEqual(await pruneEvents(given.outbox([]), expired), { events: 0, deliveries: 0 });
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await unblockKey(outbox, "walk", "a"), { passed: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(await pruneEvents(outbox, expired), { events: 3, deliveries: 3 });
  },

  "concurrent prunes of a partly deleted event keep the key blocked": async (given) => {
    const retention = { seconds: 1 };
    const Large = event("steps.shown", { retention });
    const Kept = event<Step>("steps.kept", { key: () => "a", retention });
    const receivers = [
      ...upTo(3).map((n) => receiver(Large, `shown${n}`, () => {})),
      receiver(Kept, "walk", () => {
        throw new PermanentFailure("never");
      }, blocking),
    ];
    const outbox = given.outbox(receivers);
    await given.fire(outbox, Large({}), Kept({ key: "a", n: 1 }));
    await deliverPending(outbox);
    const now = later({ hours: 1 });
    const prune: ReturnType<typeof pruneQueries>["prune"] = async (request, at) => {
      const batch = await given.storage.queries(pruneQueries).prune(request, at);
      const isPart = batch.events === 0 && batch.deliveries > 0;
      if (isPart) assert.deepEqual(await pruneEvents(outbox, { now }), { events: 1, deliveries: 1 });
      return batch;
    };
    const beside = given.outbox(receivers, {
      storage: given.changedQueries(pruneQueries, { prune }),
    });
    assert.deepEqual(await pruneEvents(beside, { now, batchRows: 2 }), { events: 0, deliveries: 2 });
    assert.equal((await outboxHealth(outbox)).dead, 1);
  },

  "a relay is woken by an unblocked key": async (given) => {
    const ran: string[] = [];
    const outbox = await aBlockedKey(given, ran);
    await using _relay = await given.relay(outbox);
    await unblockKey(outbox, "walk", "a");
    await waitFor(() => ran.length === 2, { what: "the key to go on" });
  },

  "rejects invalid unblock requests": async (given) => {
    const outbox = given.outbox([noting([]), noting([], undefined, {}, "plain")]);
    assert.match((await rejection(unblockKey(outbox, "nobody", "a"))).message, /"nobody"/);
    assert.match((await rejection(unblockKey(outbox, "plain", "a"))).message, /"plain": it is not ordered/);
    assert.match((await rejection(unblockKey(outbox, "walk", " "))).message, /non-empty/);
    assert.match((await rejection(unblockKey(outbox, "walk", "a", { now: 1 } as never))).message, /"now"/);
    await assert.rejects(unblockKey(outbox, "walk", "a", { signal: AbortSignal.abort() }), /abort/i);
  },

  "events without a key are delivered independently": async (given) => {
    const ran: number[] = [];
    const walk = receiver(anyEvent, "walk", (step) => {
      const { n } = step as Step;
      ran.push(n);
      if (n === 1) throw new Error("no luck");
    }, ordered);
    const outbox = given.outbox([walk], { events: [Keyed, Unkeyed] });
    await given.fire(outbox, ...upTo(3).map((n) => Unkeyed({ key: null, n })));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 2 });
    assert.deepEqual(ran.toSorted(), [1, 2, 3]);
  },

  "each fan-out target is ordered separately": async (given) => {
    const ran: string[] = [];
    const walk = receiver(Keyed, "walk", ({ n }, ctx) => {
      ran.push(`${ctx.target}${n}`);
      if (ctx.target === "x" && n === 1) throw new Error("no luck");
    }, { ...ordered, targets: () => ["x", "y", "long ".repeat(2_000)] });
    const outbox = given.outbox([walk]);
    await given.fire(outbox, ...of("a", 1, 2));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 4 });
    assert.deepEqual(ran.filter((one) => one.length < 5).toSorted(), ["x1", "y1", "y2"]);
  },

  "unordered receivers of the same event are unaffected": async (given) => {
    const ran: string[] = [];
    const plain: string[] = [];
    const outbox = given.outbox([
      noting(ran, failsOnceAt("a", 1)),
      noting(plain, failsOnceAt("a", 1), {}, "plain"),
    ]);
    await given.fire(outbox, ...of("a", 1, 2, 3));
    await deliverPending(outbox, { batchSize: 2 });
    assert.deepEqual([ran, plain], [["a1"], ["a1", "a2", "a3"]]);
  },

  "ordered and unordered receivers do not starve each other in single-row claims": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran), noting(ran, undefined, {}, "plain")]);
    await given.fire(outbox, ...upTo(10).flatMap((n) => of(`k${n}-`, n)));
    for (const _ of upTo(4)) await deliverPending(outbox, { limit: 1 });
    const rows = (await given.rows()).filter(({ status }) => status === "succeeded");
    assert.deepEqual(new Set(rows.map(({ receiverKey }) => receiverKey)), new Set(["walk", "plain"]));
  },

  "draining delivers every key in order": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([
      noting(ran, ({ key, n }) => {
        if (key === "a" && n === 1) throw new Error("never");
      }, { ...ordered, maxAttempts: 3 }),
    ]);
    await given.fire(outbox, ...of("a", 1, 2), ...of("b", 1));
    assert.deepEqual(await drainOutbox(outbox), { failed: 2, dead: 1, succeeded: 2 });
    assert.deepEqual(ran.filter((one) => one[0] === "a"), ["a1", "a1", "a1", "a2"]);
  },

  "small claims drain many keys and long keys": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran)], { settings: { batchSize: 3 } });
    await given.fire(outbox, ...upTo(200).flatMap((n) => of(`k${n}-`, 1)), ...of("hot", ...upTo(30)));
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 230 });
    assert.deepEqual(ran.filter((one) => one.startsWith("hot")), upTo(30).map((n) => `hot${n}`));
  },

  "order holds in a rolled-back test transaction, which leaves nothing": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran)]);
    await assert.rejects(
      outbox.transaction(async (tx) => {
        await fireAll(tx, [...of("a", 1, 2, 3), ...of("b", 1)]);
        assert.deepEqual(await deliverPending(tx), { succeeded: 4 });
        throw new Error("rolled back");
      }),
      { message: "rolled back" },
    );
    assert.deepEqual(ran.filter((one) => one[0] === "a"), ["a1", "a2", "a3"]);
    await given.nothing();
    await given.fire(outbox, ...of("a", 4));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "deliverOne runs only the head of a key": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran)]);
    await given.fire(outbox, ...of("a", 1, 2));
    const [first, second] = (await given.rows()).map(({ id }) => id);
    assert.equal(await deliverOne(outbox, second!), null);
    assert.equal(await deliverOne(outbox, first!), "succeeded");
    assert.equal(await deliverOne(outbox, second!), "succeeded");
    assert.deepEqual(ran, ["a1", "a2"]);
  },

  "an eager attempt runs only the head of a key": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran, failsOnceAt("a", 1), { ...ordered, eager: true })]);
    await given.fire(outbox, ...of("a", 1, 2), ...of("b", 1, 2));
    assert.deepEqual(ran.splice(0).toSorted(), ["a1", "b1"]);
    await given.fire(outbox, ...of("a", 3));
    assert.deepEqual(ran.splice(0), [], "its key waits for the retry of the first");
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 4 });
    assert.deepEqual(ran.filter((one) => one[0] === "a"), ["a1", "a2", "a3"]);
  },

  "an enqueued task holds its key until it finishes": async (given) => {
    const ran: string[] = [];
    const messages: TaskMessage[] = [];
    const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void messages.push(message)) };
    const outbox = given.outbox([noting(ran, undefined, { ...ordered, site: "task" })], { tasks });
    await given.fire(outbox, ...of("a", 1, 2), ...of("b", 1));
    await deliverPending(outbox);
    assert.equal(messages.length, 2);
    for (const message of messages.splice(0)) assert.equal(await deliverTask(outbox, message), "succeeded");
    await deliverPending(outbox);
    assert.equal(await deliverTask(outbox, messages[0]!), "succeeded");
    assert.deepEqual(ran.filter((one) => one[0] === "a"), ["a1", "a2"]);
  },

  "a deferral and a NotYet hold their key": async (given) => {
    for (const error of [new RetryAfter({ minutes: 5 }), new NotYet(later({ minutes: 5 }))]) {
      const ran: string[] = [];
      const outbox = given.outbox([noting(ran, failsOnceAt("a", 1, error))]);
      const ids = await given.fire(outbox, ...of("a", 1, 2));
      await deliverPending(outbox);
      assert.deepEqual(ran.splice(0), ["a1"]);
      await deliverPending(outbox, { now: later({ hours: 1 }) });
      assert.deepEqual(ran, ["a1", "a2"], error.constructor.name);
      assert.equal(ids.length, 2);
    }
  },

  "a replayed event precedes its key's owed deliveries": async (given) => {
    const ran: string[] = [];
    let isDown = false;
    const outbox = given.outbox([noting(ran, () => {
      if (isDown) throw new Error("down");
    })]);
    const [first] = await given.fire(outbox, ...of("a", 1, 2));
    await deliverPending(outbox);
    isDown = true;
    await given.fire(outbox, ...of("a", 3, 4));
    await deliverPending(outbox);
    isDown = false;
    assert.deepEqual(await replayEvents(outbox, [first!]), { reopened: 1, added: 0 });
    ran.splice(0);
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    assert.deepEqual(ran, ["a1", "a3", "a4"]);
  },

  "a replay to a new ordered receiver gives it each key in order": async (given) => {
    const outbox = given.outbox([noting([], undefined, {}, "old")]);
    const ids = await given.fire(outbox, ...of("a", 1, 2, 3));
    const ran: string[] = [];
    const both = given.outbox([noting([], undefined, {}, "old"), noting(ran, failsOnceAt("a", 1))]);
    assert.deepEqual(await replayEvents(both, ids, { receivers: ["walk"] }), { reopened: 0, added: 3 });
    await deliverPending(both);
    assert.deepEqual(ran.splice(0), ["a1"]);
    await drainOutbox(both);
    assert.deepEqual(ran, ["a1", "a2", "a3"]);
  },

  "a newly ordered receiver delivers its backlog in order": async (given) => {
    await given.fire(given.outbox([noting([], undefined, {})]), ...of("a", 1, 2));
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran, failsOnceAt("a", 1))]);
    await given.fire(outbox, ...of("a", 3));
    await deliverPending(outbox);
    assert.deepEqual(ran.splice(0), ["a1"]);
    await drainOutbox(outbox);
    assert.deepEqual(ran, ["a1", "a2", "a3"]);
  },

  "a receiver that stops being ordered keeps its backlog": async (given) => {
    await given.fire(given.outbox([noting([])]), ...of("a", 1, 2));
    const ran: string[] = [];
    await deliverPending(given.outbox([noting(ran, undefined, {})]));
    assert.deepEqual(ran, ["a1", "a2"]);
  },

  "a relay continues a key without waiting for the next poll": async (given) => {
    const ran: string[] = [];
    const outbox = createOutbox({
      storage: given.storage,
      receivers: [noting(ran)],
      settings: { poll: { minutes: 5 } },
    });
    await given.fire(outbox, ...of("a", ...upTo(40)), ...of("b", 1));
    await using _relay = await given.relay(outbox);
    await waitFor(() => ran.length === 41, { what: "the whole key" });
    assert.deepEqual(ran.filter((one) => one[0] === "a"), upTo(40).map((n) => `a${n}`));
  },

  "a hot key costs one claim per delivery": aboutTime(async (given) => {
    const ran: string[] = [];
    const claimed: number[] = [];
    const storage = given.changed({
      claimOrdered: async (request, within) => {
        const heads = await given.storage.claimOrdered(request, within);
        claimed.push(heads.rows.length);
        return heads;
      },
    });
    // A claim loop that is still awake would race the hand-overs, so the first delivery waits until it sleeps.
    const untilAsleep = ({ n }: Step): unknown => n === 1 && clock.pass({ seconds: 0 }).then(() => claimed.length = 0);
    const { outbox, clock } = clocked(given, [noting(ran, untilAsleep)], { storage, settings: { wake: "poll" } });
    await given.fire(outbox, ...of("a", ...upTo(20)));
    await using _relay = await given.relay(outbox);
    await waitFor(() => ran.length === 20, { what: "the key to drain" });
    assert.deepEqual(claimed.slice(0, 19), Array(19).fill(1));
  }),

  "large payloads are spread over several claims": async (given) => {
    const claimed: number[] = [];
    const storage = given.changed({
      claimOrdered: async (request, within) => {
        const heads = await given.storage.claimOrdered(request, within);
        if (heads.rows.length > 0) claimed.push(heads.rows.length);
        return heads;
      },
    });
    const outbox = createOutbox({ storage, receivers: [noting([])] });
    const steps = upTo(10).map((n) => ({ key: `k${n}`, n, text: "x".repeat(1_000_000) }));
    await given.fire(outbox, ...steps.map((step) => Keyed(step)));
    await deliverPending(outbox);
    assert.deepEqual(claimed, [5, 5]);
  },

  "a waiting key causes no busy polling": async (given) => {
    const ran: string[] = [];
    let claims = 0;
    const counting = given.changed({
      claimOrdered: (request, within) => {
        claims++;
        return given.storage.claimOrdered(request, within);
      },
    });
    const outbox = createOutbox({
      storage: counting,
      receivers: [noting(ran, ({ key, n }) => {
        if (key === "a" && n === 1) throw new Error("down");
      })],
      settings: { backoff: { base: { minutes: 10 }, cap: { minutes: 10 } }, poll: { minutes: 5 } },
    });
    await given.fire(outbox, ...of("a", 1, 2, 3));
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.rows())[0]!.status === "failed", { what: "the first to fail" });
    await given.fire(outbox, ...of("b", 1));
    await waitFor(() => ran.includes("b1"), { what: "another key" });
    assert.ok(claims < 12, `${claims} claims`);
  },

  "a handler still running after its timeout holds its key": aboutTime(async (given) => {
    const ran: string[] = [];
    const goOn = Promise.withResolvers<void>();
    let running = 0;
    const outbox = createOutbox({
      storage: given.storage,
      receivers: [receiver(Keyed, "walk", async ({ n }) => {
        ran.push(`begin ${n}`);
        running++;
        assert.equal(running, 1, "two at a time");
        if (ran.length === 1) await goOn.promise;
        running--;
        ran.push(`end ${n}`);
      }, { ...ordered, timeout: { seconds: 1 } })],
      settings: { backoff: { base: { milliseconds: 1 }, cap: { milliseconds: 1 } }, poll: { milliseconds: 20 } },
    });
    await given.fire(outbox, ...of("a", 1, 2));
    await using _relay = await given.relay(outbox);
    await waitFor(() => running === 1, { what: "the handler" });
    await waitFor(async () => (await given.rows())[0]!.attempts === 1, { what: "the attempt to time out" });
    await takeTime(500); // many polls after the retry is due
    assert.deepEqual(ran, ["begin 1"]);
    goOn.resolve();
    await waitFor(() => ran.length === 6, { what: "both to be done" });
    assert.deepEqual(ran, ["begin 1", "end 1", "begin 1", "end 1", "begin 2", "end 2"]);
  }),

  "order requires a durable receiver, and onDead requires order": () => {
    const handler = () => {};
    assert.throws(
      () => receiver(Keyed, "walk", handler, { mode: "inline", ordered: true }),
      /ordered requires mode "durable"/,
    );
    assert.throws(
      () => receiver(Keyed, "walk", handler, { onDead: "block" }),
      /"walk": onDead requires an ordered receiver/,
    );
    assert.throws(() => receiver(Keyed, "walk", handler, { ordered: 1 as never }), /ordered must be true or false/);
    assert.throws(
      () => receiver(Keyed, "walk", handler, { ordered: true, onDead: "skip" as never }),
      /onDead must be "continue" or "block"/,
    );
    return Promise.resolve();
  },

  "overlapping transactions on a key get ids in commit order only with serialize": async (given) => {
    const outbox = given.outbox([noting([])]);
    const overlapping = async (key: string, serialize: boolean): Promise<string[]> => {
      const mayCommit = Promise.withResolvers<void>();
      const hasFired = Promise.withResolvers<void>();
      const order: string[] = [];
      const first = outbox.transaction(async (tx) => {
        await fire(tx, of(key, 1)[0]!, { serialize });
        hasFired.resolve();
        await mayCommit.promise;
      });
      await hasFired.promise;
      const second = outbox.transaction(async (tx) => {
        await fire(tx, of(key, 2)[0]!, { serialize });
        order.push("the second has fired");
      });
      const others = async () => {
        for (const n of upTo(5)) {
          await outbox.transaction((tx) => fire(tx, of(`${key}-other`, n)[0]!, { serialize }));
        }
      };
      const other = others();
      // With multiple writers another key does not wait. Any overtaking has happened by the time it ends.
      if (!given.oneWriter) await other;
      if (!given.oneWriter && !serialize) await second;
      order.push("the first may commit");
      mayCommit.resolve();
      await Promise.all([first, second, other]);
      return order;
    };
    const waiting = ["the first may commit", "the second has fired"];
    assert.deepEqual(await overlapping("a", false), given.oneWriter ? waiting : waiting.toReversed());
    assert.deepEqual(await overlapping("b", true), waiting);
  },

  "serialize takes true or false, and an event without a key": async (given) => {
    const outbox = given.outbox([receiver(Unkeyed, "walk", () => {})]);
    assert.match(
      (await rejection(fire(outbox, Unkeyed({ key: null, n: 1 }), { serialize: 1 as never }))).message,
      /serialize must be true or false/,
    );
    await outbox.transaction((tx) => fireAll(tx, [Unkeyed({ key: null, n: 1 })], { serialize: true }));
    assert.equal((await given.rows()).length, 1);
  },
};
