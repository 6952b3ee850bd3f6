import assert from "node:assert/strict";
import {
  deliverOne,
  deliverPending,
  deliverTask,
  NotYet,
  type ReceiverOptions,
  RetryAfter,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import type { FencedSettlement } from "../../../../src/storage/contract/settlement.ts";
import type { ClaimRequest } from "../../../../src/storage/contract/backend.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked, drawn } from "../clocked.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const mailLane: ReceiverOptions = { lane: "mail", giveUpAfter: { days: 2 } };
const minute = { seconds: 60 } as const;
const throttle = () => new RetryAfter(minute, { reason: "sending rate exceeded", counts: false });

/** A mailer whose provider is throttled while `throttled` is true, and the orders that it was called for. */
function mailer(options: ReceiverOptions = mailLane, key = "mail") {
  const provider = { throttled: true, calls: [] as number[] };
  const mail = onOrder(key, ({ orderId }) => {
    provider.calls.push(orderId);
    if (provider.throttled) throw throttle();
  }, options);
  return { mail, provider };
}

/** Counts rows with an outcome such as `"mail failed 0"`. */
async function count(given: Given, outcome: string): Promise<number> {
  return (await given.outcomes()).filter((one) => one === outcome).length;
}

const until = (given: Given, outcome: string, times: number) =>
  waitFor(async () => await count(given, outcome) === times, { what: `${times} times "${outcome}"` });

/** Rows of the mailer that another worker can take at this moment. */
async function takeable(given: Given, now: bigint): Promise<number> {
  const storage = given.database.second ?? given.storage;
  const receivers = [{ key: "mail", leaseMs: 60_000 }];
  return (await storage.claim({ worker: "other", receivers, limit: 100, now })).length;
}

/** The storage, and the receivers that each claim of due rows asked for. */
function watched(given: Given) {
  const asked: string[][] = [];
  const storage = given.changed({
    claim: (request: ClaimRequest, within) => {
      asked.push(request.receivers.map(({ key }) => key));
      return given.storage.claim(request, within);
    },
    nextDue: (keys, now) => {
      asked.push([...keys]);
      return given.storage.nextDue(keys, now);
    },
  });
  return { asked, storage };
}

export const pauseCases: Cases = {
  "throttling costs one call per pause, not per row": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(20).map(order));
    const relay = await given.relay(outbox, { lane: "mail" });
    for (const pause of upTo(4)) {
      await until(given, "mail failed 0", pause);
      await until(given, "mail pending 0", 20 - pause);
      assert.equal(provider.calls.length, pause);
      await clock.pass(minute);
    }
    await until(given, "mail failed 0", 5);
    assert.deepEqual(await relay.stop(), { failed: 5 });
    // Released rows stayed at the head of the queue.
    assert.deepEqual(provider.calls, [1, 2, 3, 4, 5]);
  }),

  "the pause lasts at least the requested time": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, order(1), order(2));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail failed 0", 1);
    await until(given, "mail pending 0", 1);
    await clock.pass({ milliseconds: 59_999 });
    await clock.asleepAfter(() => given.fire(outbox, order(3)));
    assert.deepEqual(provider.calls, [1]);
    await clock.pass({ milliseconds: 1 });
    await until(given, "mail failed 0", 2);
    await relay.stop();
    assert.deepEqual(provider.calls, [1, 2]);
  }),

  "the pause uses the requested time without jitter": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    const { outbox, clock } = clocked(given, [mail]);
    await drawn(0.99, async () => {
      await given.fire(outbox, order(1), order(2));
      await using relay = await given.relay(outbox, { lane: "mail" });
      await until(given, "mail failed 0", 1);
      await until(given, "mail pending 0", 1);
      const [row] = await given.rows();
      assert.equal(row!.availableAt - clock.now(), 119_400_000n);
      await clock.pass(minute);
      await until(given, "mail failed 0", 2);
      await relay.stop();
    });
    assert.deepEqual(provider.calls, [1, 2]);
  }),

  "releases unstarted rows to other workers immediately": async (given) => {
    const { mail, provider } = mailer();
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(10).map(order));
    await using _relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail pending 0", 9);
    assert.equal(await takeable(given, clock.now()), 9);
    assert.deepEqual(provider.calls, [1]);
    assert.deepEqual((await given.rows()).map((row) => row.lapses), Array(10).fill(0));
  },

  "finishes running deliveries and starts none until the latest requested time": aboutTime(async (given) => {
    const waits = [{ seconds: 30 }, { seconds: 90 }, { seconds: 10 }];
    const gates = waits.map(() => Promise.withResolvers<void>());
    const calls: number[] = [];
    let throttled = true;
    const mail = onOrder("mail", async ({ orderId }) => {
      calls.push(orderId);
      if (!throttled) return;
      await gates[orderId - 1]!.promise;
      if (orderId <= 3) throw new RetryAfter(waits[orderId - 1]!, { counts: false });
    }, mailLane);
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(9).map(order));
    gates.push(Promise.withResolvers<void>());
    await using relay = await given.relay(outbox, { lane: "mail", concurrency: 4 });
    await waitFor(() => calls.length === 4, { what: "four to run" });
    for (const n of upTo(3)) {
      gates[n - 1]!.resolve();
      await until(given, "mail failed 0", n);
    }
    await until(given, "mail pending 0", 5);
    gates[3]!.resolve();
    await until(given, "mail succeeded 1", 1);
    assert.deepEqual(calls, [1, 2, 3, 4]);
    throttled = false;
    await clock.pass({ seconds: 89 });
    await clock.asleepAfter(() => given.fire(outbox, order(10)));
    assert.deepEqual(calls, [1, 2, 3, 4]);
    await clock.pass({ seconds: 1 });
    // The second one asked for 90 s, and its own jitter brings it back later than that.
    await until(given, "mail succeeded 1", 9);
    await relay.stop();
  }),

  "sends one probe after the pause and resumes unless it defers": aboutTime(async (given) => {
    const { mail: _, provider } = mailer();
    const gate = Promise.withResolvers<void>();
    const mail = onOrder("mail", ({ orderId }) => {
      provider.calls.push(orderId);
      if (provider.throttled) throw throttle();
      return orderId === 2 ? gate.promise : undefined;
    }, mailLane);
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(20).map(order));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail pending 0", 19);
    provider.throttled = false;
    await clock.pass(minute);
    await waitFor(() => provider.calls.length === 2, { what: "the probe" });
    await clock.asleepAfter(() => given.fire(outbox, order(21)));
    assert.deepEqual(provider.calls, [1, 2]);
    // The clock no longer advances, so only the probe's completion can start the rest.
    gate.resolve();
    await until(given, "mail succeeded 1", 20);
    await relay.stop();
  }),

  "a probe's ordinary failure resumes the lane": aboutTime(async (given) => {
    const { mail: _, provider } = mailer();
    const mail = onOrder("mail", ({ orderId }) => {
      provider.calls.push(orderId);
      if (provider.throttled) throw throttle();
      if (orderId === 2) throw new Error("no such address");
    }, mailLane);
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(9).map(order));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail pending 0", 8);
    provider.throttled = false;
    await clock.pass(minute);
    await until(given, "mail succeeded 1", 7);
    await relay.stop();
    assert.deepEqual([await count(given, "mail failed 1"), await count(given, "mail failed 0")], [1, 1]);
  }),

  "a row's final deferral also pauses the lane": aboutTime(async (given) => {
    const { mail, provider } = mailer({ lane: "mail", giveUpAfter: { days: 1 } });
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(9).map(order));
    clock.advance({ days: 1 });
    await using relay = await given.relay(outbox, { lane: "mail" });
    for (const pause of upTo(3)) {
      await until(given, "mail dead 0", pause);
      await until(given, "mail pending 0", 9 - pause);
      assert.equal(provider.calls.length, pause);
      await clock.pass(minute);
    }
    await until(given, "mail dead 0", 4);
    await relay.stop();
    assert.equal(provider.calls.length, 4);
  }),

  "a probe that never reaches its receiver is followed by another": aboutTime(async (
    given,
  ) => {
    const calls: number[] = [];
    const mail = onOrder("mail", ({ orderId }) => {
      calls.push(orderId);
      if (orderId === 1) throw throttle();
      // Fail slowly, so that other calls would start if the lane were not suspended.
      return given.events().then(() => Promise.reject(throttle()));
    }, mailLane);
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, ...upTo(9).map(order));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail pending 0", 8);
    const second = (await given.rows())[1]!;
    await given.database.query(
      `update ${given.database.table("deliveries")} set lapses = 9 where id = ${second.id}`,
    );
    await clock.pass(minute);
    await until(given, "mail dead 0", 1);
    await until(given, "mail failed 0", 2);
    await until(given, "mail pending 0", 6);
    await relay.stop();
    assert.deepEqual(calls, [1, 3]);
  }),

  "a relay serving all lanes pauses only the affected one": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    const { asked, storage } = watched(given);
    const { outbox, clock } = clocked(given, [mail, onOrder("stock")], { storage });
    await given.fire(outbox, ...upTo(10).map(order));
    await using relay = await given.relay(outbox, { lane: null });
    // The other lane's rows of the same batch are delivered, those of the lane are handed back.
    await until(given, "stock succeeded 1", 10);
    await until(given, "mail pending 0", 9);
    asked.splice(0);
    await given.fire(outbox, ...upTo(5).map(order));
    await until(given, "stock succeeded 1", 15);
    assert.ok(asked.length > 0 && asked.flat().every((key) => key === "stock"), JSON.stringify(asked));
    assert.deepEqual(provider.calls, [1]);
    await clock.pass(minute);
    await until(given, "mail failed 0", 2);
    await relay.stop();
    assert.deepEqual(provider.calls, [1, 2]);
  }),

  "a relay serving only the paused lane makes no claims": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    const { asked, storage } = watched(given);
    const { outbox, clock } = clocked(given, [mail, onOrder("stock")], { storage });
    await given.fire(outbox, order(1), order(2));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail pending 0", 1);
    await clock.asleepAfter(() => given.fire(outbox, order(3)));
    asked.splice(0);
    for (const n of upTo(3)) await clock.asleepAfter(() => given.fire(outbox, order(n + 3)));
    assert.deepEqual([asked, provider.calls], [[], [1]]);
    await clock.pass(minute);
    await until(given, "mail failed 0", 2);
    await relay.stop();
  }),

  "each relay pauses independently": async (given) => {
    const { mail, provider } = mailer();
    const first = clocked(given, [mail]);
    const { outbox } = clocked(given, [mail], { storage: given.database.second ?? given.storage });
    await given.fire(first.outbox, ...upTo(10).map(order));
    await using one = await given.relay(first.outbox, { lane: "mail" });
    await until(given, "mail pending 0", 9);
    await using other = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail failed 0", 2);
    await until(given, "mail pending 0", 8);
    await one.stop();
    await other.stop();
    assert.deepEqual(provider.calls, [1, 2]);
  },

  "a deferral under a lost claim pauses nothing": async (given) => {
    const calls: number[] = [];
    const outbox = given.outbox([
      onOrder("mail", async ({ orderId }) => {
        calls.push(orderId);
        if (orderId > 1) return;
        await given.steal("mail");
        throw throttle();
      }, mailLane),
    ]);
    await given.fire(outbox, order(1), order(2), order(3));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(calls, [1, 2, 3]);
    assert.equal((await given.rows())[0]!.claimedBy, "thief");
  },

  "a row that cannot be released is still not attempted": aboutTime(async (given) => {
    const { mail, provider } = mailer();
    let refused = 0;
    let broken = true;
    const storage = given.changed({
      settle: (group: readonly FencedSettlement[], ...rest) => {
        if (!broken || group.every(({ settlement }) => settlement.kind !== "released")) {
          return given.storage.settle(group, ...rest);
        }
        refused++;
        return Promise.reject(new Error("the database went away"));
      },
    });
    const { outbox, clock } = clocked(given, [mail], { storage });
    await given.fire(outbox, ...upTo(10).map(order));
    await using relay = await given.relay(outbox, { lane: "mail" });
    await until(given, "mail failed 0", 1);
    await waitFor(() => refused > 0, { what: "the hand-back" });
    await clock.asleepAfter(() => given.fire(outbox, order(11)));
    assert.deepEqual(provider.calls, [1]);
    // All nine at once, or one ahead of the others where the machine is busy.
    assert.match(given.logs.lines("warning", "delivery").at(-1)!, /could not record \d outcomes .* sent again/);
    broken = false;
    await clock.pass({ seconds: 5 });
    await until(given, "mail pending 0", 10);
    await relay.stop();
    assert.deepEqual(provider.calls, [1]);
  }),

  "counted retries and NotYet pause nothing": async (given) => {
    const errors = [new RetryAfter(minute), new NotYet(later({ hours: 1 }))];
    const outbox = given.outbox([
      onOrder("mail", ({ orderId }) => {
        if (errors[orderId]) throw errors[orderId];
      }, mailLane),
    ]);
    await given.fire(outbox, order(0), order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, pending: 1, succeeded: 1 });
  },

  "deliverPending suspends the lane for the call and serves the others": async (given) => {
    const { mail, provider } = mailer();
    const outbox = given.outbox([mail, onOrder("stock")]);
    await given.fire(outbox, ...upTo(10).map(order));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 3 }), { failed: 1, succeeded: 10 });
    assert.deepEqual(provider.calls, [1]);
    assert.equal(await takeable(given, BigInt(Date.now()) * 1000n + 1_000_000n), 9);
  },

  "the next deliverPending call starts unpaused": async (given) => {
    const { mail, provider } = mailer();
    const outbox = given.outbox([mail]);
    await given.fire(outbox, ...upTo(5).map(order));
    for (const _ of upTo(3)) assert.deepEqual(await deliverPending(outbox, { lane: "mail" }), { failed: 1 });
    assert.deepEqual(provider.calls, [1, 2, 3]);
  },

  "suspends the lane inside a caller's transaction": async (given) => {
    const { mail, provider } = mailer();
    const outbox = given.outbox([mail, onOrder("stock")]);
    await given.fire(outbox, ...upTo(5).map(order));
    const before = await given.outcomes();
    await assert.rejects(
      outbox.transaction(async (tx) => {
        assert.deepEqual(await deliverPending(tx), { failed: 1, succeeded: 5 });
        throw new Error("undo");
      }),
      { message: "undo" },
    );
    assert.deepEqual([provider.calls, await given.outcomes()], [[1], before]);
  },

  "pauses the lane without waiting for the receiver's rollback": async (
    given,
  ) => {
    const calls: number[] = [];
    const outbox = given.outbox([
      onOrder("mail", async ({ orderId }, ctx) => {
        calls.push(orderId);
        await ctx.transaction();
        throw throttle();
      }, mailLane),
    ]);
    await given.fire(outbox, ...upTo(5).map(order));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 2 }).then((counts) => Object.keys(counts)), [
      "failed",
    ]);
    // Concurrent attempts finish, but no new one starts.
    assert.ok(calls.length <= Math.min(2, given.storage.capabilities.maxConcurrency), `${calls.length} calls`);
  },

  "draining suspends the lane and returns": async (given) => {
    const { mail, provider } = mailer();
    const outbox = given.outbox([mail, onOrder("stock")]);
    await given.fire(outbox, ...upTo(5).map(order));
    assert.deepEqual(await drainOutbox(outbox), { failed: 1, succeeded: 5 });
    assert.deepEqual(provider.calls, [1]);
  },

  "deliverOne records a deferral, and pauses no relay of the lane": async (given) => {
    const { mail, provider } = mailer({ ...mailLane, due: ({ orderId }) => ({ hours: orderId === 3 ? 0 : 1 }) });
    const { outbox } = clocked(given, [mail]);
    await using relay = await given.relay(outbox, { lane: "mail" });
    await given.fire(outbox, order(1), order(2));
    for (const { id } of await given.rows()) assert.equal(await deliverOne(outbox, id), "failed");
    assert.deepEqual(provider.calls, [1, 2]);
    assert.deepEqual(await given.outcomes(), ["mail failed 0", "mail failed 0"]);
    await given.fire(outbox, order(3));
    await until(given, "mail failed 0", 3);
    await relay.stop();
  },

  "an eager attempt records a deferral and pauses nothing: each fire calls once": async (given) => {
    const { mail, provider } = mailer({ ...mailLane, eager: true });
    const { outbox } = clocked(given, [mail]);
    await given.fire(outbox, order(1), order(2));
    await given.fire(outbox, order(3));
    assert.deepEqual([...provider.calls].sort(), [1, 2, 3]);
    assert.deepEqual(await given.outcomes(), Array(3).fill("mail failed 0"));
  },

  "a task's deferral pauses nothing, and enqueued rows stay enqueued": async (given) => {
    const { mail, provider } = mailer({ ...mailLane, site: "task" });
    const queue: TaskMessage[] = [];
    const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void queue.push(message)) };
    const { outbox } = clocked(given, [mail], { tasks });
    await using relay = await given.relay(outbox, { lane: "mail" });
    await given.fire(outbox, order(1), order(2));
    await waitFor(() => queue.length === 2, { what: "the messages" });
    for (const message of queue) assert.equal(await deliverTask(outbox, message), "failed");
    assert.deepEqual([...provider.calls].sort(), [1, 2]);
    assert.deepEqual(await given.outcomes(), Array(2).fill("mail failed 0"));
    await given.fire(outbox, order(3));
    await waitFor(() => queue.length === 3, { what: "the next message" });
    await relay.stop();
  },

  "tasks are still enqueued when a lane in the same claim pauses": async (given) => {
    const { mail, provider } = mailer();
    const queue: TaskMessage[] = [];
    const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void queue.push(message)) };
    const later = onOrder("later", () => {}, { site: "task" });
    const { outbox } = clocked(given, [mail, later], { tasks });
    await given.fire(outbox, ...upTo(3).map(order));
    await using relay = await given.relay(outbox, { lane: null });
    await waitFor(() => queue.length === 3, { what: "the messages" });
    await until(given, "mail pending 0", 2);
    await relay.stop();
    assert.deepEqual(provider.calls, [1]);
  },

  "orphans are settled while the default lane is paused": aboutTime(async (given) => {
    const mail = onOrder("mail", () => {
      throw new RetryAfter({ hours: 20 }, { counts: false });
    }, { giveUpAfter: { days: 2 } });
    await given.fire(given.outbox([onOrder("gone")]), order());
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, order(1), order(2));
    await using relay = await given.relay(outbox);
    await until(given, "mail failed 0", 1);
    await until(given, "mail pending 0", 1);
    for (const _minute of upTo(17)) await clock.step({ minutes: 1 });
    await until(given, "gone orphaned 0", 1);
    assert.deepEqual(await relay.stop(), { failed: 1, orphaned: 1 });
  }),
};
