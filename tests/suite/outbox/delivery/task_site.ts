import assert from "node:assert/strict";
import { z } from "zod";
import {
  cancelDeliveries,
  createOutbox,
  type CreateOutboxOptions,
  deliverOne,
  deliverPending,
  deliverTask,
  type DeliveryFailure,
  event,
  fire,
  NotYet,
  type Outbox,
  pause,
  type Receiver,
  receiver,
  type ReceiverOptions,
  RetryAfter,
  type TaskBackend,
  type TaskMessage,
  TaskRefused,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import { ManualClock } from "../../../../src/testing/manual_clock.ts";
import { type Backend, backendOf } from "../../../../src/storage/contract/backend.ts";
import { ManualTimeout } from "../../../support/manual_time.ts";
import { clocked } from "../clocked.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { applicationQueries } from "../../../../src/storage/sql/queries/applications.ts";
import { taskQueries } from "../../../../src/delivery/attempt/task_queries.ts";

/** An in-memory queue that keeps serialized messages for the test to read. */
class Queue implements TaskBackend {
  readonly texts: string[] = [];

  enqueue(message: TaskMessage): Promise<void> {
    this.texts.push(JSON.stringify(message));
    return Promise.resolve();
  }

  get messages(): TaskMessage[] {
    return this.texts.map((text) => JSON.parse(text));
  }
}

const task = (options: ReceiverOptions = {}): ReceiverOptions => ({ site: "task", ...options });
const microseconds = (date: Date) => BigInt(date.getTime()) * 1000n;

/** An outbox with a queue, and one order handed over by it. */
async function handedOver(
  given: Given,
  receivers: readonly Receiver[],
  options: Partial<CreateOutboxOptions> = {},
): Promise<{ outbox: Outbox; queue: Queue; message: TaskMessage }> {
  const queue = new Queue();
  const outbox = given.outbox(receivers, { tasks: queue, ...options });
  await given.fire(outbox, order());
  assert.deepEqual(await deliverPending(outbox), {});
  assert.equal(queue.messages.length, 1);
  return { outbox, queue, message: queue.messages[0]! };
}

/** A FIFO queue without deduplication, on a manual clock. Each call gets a new outbox, as on a serverless host. */
class Backlog {
  readonly clock = new ManualClock();
  readonly waiting: TaskMessage[] = [];
  readonly ran: number[] = [];
  fired = 0;
  enqueued = 0;
  readonly #given: Given;
  readonly #receivers: readonly Receiver[];

  constructor(given: Given, options: ReceiverOptions = {}) {
    this.#given = given;
    const run = ({ orderId }: { orderId: number }) => void this.ran.push(orderId);
    this.#receivers = [onOrder("mail", run, task({ lease: { minutes: 1 }, ...options }))];
  }

  outbox(storage: Backend = this.#given.storage): Outbox {
    const enqueue = (message: TaskMessage) => (this.enqueued++, Promise.resolve(void this.waiting.push(message)));
    return buildOutbox({ storage, receivers: this.#receivers, tasks: { enqueue } }, this.clock);
  }

  /** Advances, by default by a lease, fires events, and runs two relays. Returns how many messages they sent. */
  async pass(events = 0, seconds = 60): Promise<number> {
    const before = this.enqueued;
    this.clock.advance({ seconds });
    if (events > 0) await this.#given.fire(this.outbox(), ...upTo(events).map(() => order(++this.fired)));
    for (const storage of [this.#given.storage, this.#given.database.second]) {
      await deliverPending(this.outbox(storage));
    }
    return this.enqueued - before;
  }

  /** Hands out at most this many messages. */
  async work(count = Infinity): Promise<void> {
    for (const message of this.waiting.splice(0, count)) await deliverTask(this.outbox(), message);
  }

  assertEachRanOnce(): void {
    assert.deepEqual(this.ran.toSorted((a, b) => a - b), upTo(this.fired));
  }
}

export const taskSiteCases: Cases = {
  "a task worker leaves a payload that it rejects to a newer release, and retries a schema that throws": async (
    given,
  ) => {
    const { outbox, queue } = await handedOver(given, [onOrder("mail", () => {}, task())]);
    const workerWith = (schema: z.ZodType): Outbox =>
      given.outbox([receiver(event("orders.placed", { schema }), "mail", () => {}, task())], { tasks: queue });
    const workers = [
      [workerWith(z.never()), "mail failed 0"],
      [workerWith(z.any().refine(() => assert.fail("lookup failed"))), "mail failed 1"],
      [outbox, "mail succeeded 2"],
    ] as const;
    for (const [worker, outcome] of workers) {
      await deliverTask(worker, queue.messages.at(-1)!);
      assert.deepEqual(await given.outcomes(), [outcome]);
      await deliverPending(outbox, { now: later({ hours: 1 }) });
    }
  },

  "the relay enqueues the id and claim without waiting for the task": async (given) => {
    let ran = 0;
    const queue = new Queue();
    const outbox = given.outbox([onOrder("mail", () => ran++, task()), onOrder("stock")], { tasks: queue });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { workerId: "box-1" });
    await waitFor(async () => queue.texts.length === 1 && (await given.row("stock")).status === "succeeded", {
      what: "the message",
    });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
    const row = await given.row("mail");
    assert.equal(
      queue.texts[0],
      JSON.stringify({ v: 1, deliveryId: row.id, claimedBy: row.claimedBy, claimedAt: row.claimedAt!.toString() }),
    );
    assert.match(row.claimedBy!, /^box-1#/);
    assert.deepEqual([row.status, row.attempts, row.lapses, row.lastError, ran], ["claimed", 0, 0, null, 0]);
    assert.deepEqual(given.logs.lines("warning", "delivery"), []);
  },

  "draining, single passes and eager attempts enqueue instead of running": async (given) => {
    const queue = new Queue();
    const run = () => assert.fail("it ran here");
    const ways: Record<string, (outbox: Outbox) => Promise<unknown>> = {
      drain: (outbox) => drainOutbox(outbox),
      pass: (outbox) => deliverPending(outbox),
      "one claim": (outbox) => deliverPending(outbox, { limit: 10 }),
      eager: () => Promise.resolve(),
    };
    for (const [way, deliver] of Object.entries(ways)) {
      const receivers = [onOrder(way, run, task(way === "eager" ? { eager: true } : {}))];
      const outbox = given.outbox(receivers, { tasks: queue });
      await given.fire(outbox, order());
      assert.deepEqual(await deliver(outbox) ?? {}, {});
      assert.equal((await given.row(way)).status, "claimed");
    }
    assert.equal(queue.texts.length, 4);
    assert.equal(new Set(queue.messages.map(({ deliveryId }) => deliveryId)).size, 4);
  },

  "the task commits its takeover of the claim and runs once": async (given) => {
    const seen: unknown[] = [];
    const { outbox, message } = await handedOver(given, [
      onOrder("mail", async ({ orderId }, ctx) => {
        const [row] = await (given.database.second ?? given.storage).findDeliveries({ receiverKey: "mail" });
        seen.push(orderId, ctx.attempt, ctx.deliveryId === message.deliveryId, row!.status);
        assert.match(row!.claimedBy!, /^task-[^#]+#[0-9a-f]{8}$/);
        assert.ok(row!.claimedAt! > BigInt(message.claimedAt));
      }, task()),
    ]);
    assert.equal(await deliverTask(outbox, message), "succeeded");
    assert.deepEqual(seen, [1, 1, true, "claimed"]);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
  },

  "a task commits its work, acknowledgement and child events together": async (given) => {
    const Sent = event<null>("mail.sent");
    const { outbox, message } = await handedOver(given, [
      onOrder("mail", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "work");
        await fire(ctx, Sent(null));
      }, task()),
    ], { events: [Sent] });
    assert.equal(await deliverTask(outbox, message), "succeeded");
    assert.deepEqual(await given.notes(), ["work"]);
    const [parent, child] = await given.events();
    assert.equal(child!.causationId, parent!.id);
  },

  "a failed task is enqueued again after its backoff": async (given) => {
    const failures: DeliveryFailure[] = [];
    const mail = failing("mail", task({ maxAttempts: 2, onFailure: (failure) => failures.push(failure) }));
    const { outbox, queue, message } = await handedOver(given, [mail]);
    assert.equal(await deliverTask(outbox, message), "failed");
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lastError], ["failed", 1, "Error: no luck"]);
    given.assertNow(row.availableAt, 300_000);
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 20 }) }), {});
    assert.equal(await deliverTask(outbox, queue.messages[1]!), "dead");
    assert.deepEqual(failures.map(({ attempt, status }) => [attempt, status]), [[1, "failed"], [2, "dead"]]);
    assert.deepEqual(given.logs.problems("delivery"), [
      `warning: receiver mail failed to handle event orders.placed on attempt 1 of 2 (Error); ` +
      `delivery ${row.id} will be retried in N s`,
      `error: receiver mail failed to handle event orders.placed on attempt 2 of 2 (Error); ` +
      `delivery ${row.id} is dead and will not be retried`,
    ]);
  },

  "a deferral in a task spends no attempt and pauses no lane": async (given) => {
    const throttled = new RetryAfter({ minutes: 10 }, { counts: false });
    const { outbox, message } = await handedOver(given, [
      failing("mail", task({ giveUpAfter: { days: 1 } }), throttled),
      onOrder("other", () => {}, { due: { hours: 1 } }),
    ]);
    assert.equal(await deliverTask(outbox, message), "failed");
    assert.deepEqual((await given.row("mail")).attempts, 0);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 2 }) }), { succeeded: 1 });
  },

  "a task whose work is not due yet is pending again": async (given) => {
    const { outbox, message } = await handedOver(given, [failing("mail", task(), new NotYet(later({ hours: 1 })))]);
    assert.equal(await deliverTask(outbox, message), "pending");
    assert.deepEqual(await given.outcomes(), ["mail pending 0"]);
  },

  "an enqueued row gets the receiver's lease": async (given) => {
    const left: bigint[] = [];
    const { outbox, clock } = clocked(given, [onOrder("mail", () => {}, task({ lease: { minutes: 30 } }))], {
      tasks: {
        enqueue: async ({ deliveryId }) => {
          const [row] = await given.storage.findDeliveries({ deliveryId });
          left.push(row!.leasedUntil! - clock.now());
          clock.advance({ minutes: 1 });
        },
      },
    });
    await given.fire(outbox, order(1), order(2), order(3));
    await deliverPending(outbox);
    // The rows are claimed together and enqueued in turn, so only a renewal gives each a whole lease.
    assert.deepEqual(left, Array(3).fill(1_800_000_000n));
  },

  "an enqueued row is parked until its lease ends": async (given) => {
    const { outbox, queue } = await handedOver(given, [onOrder("mail", () => {}, task({ lease: { minutes: 5 } }))]);
    const row = await given.row();
    assert.equal(row.availableAt, row.leasedUntil);
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 4 }) }), {});
    assert.equal(queue.texts.length, 1);
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 6 }) }), {});
    assert.equal(queue.texts.length, 2);
    assert.equal(row.dueAt, null);
  },

  "the relay's process stops renewing an enqueued row": async (given) => {
    const queue = new Queue();
    const { outbox, clock } = clocked(given, [
      onOrder("mail", () => {}, task({ lease: { milliseconds: 600 } })),
      onOrder("stock"),
    ], { tasks: queue });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(() => queue.texts.length === 1, { what: "the hand-over" });
    const { leasedUntil } = await given.row("mail");
    const { storage } = outbox;
    // Renewals come every third of the lease, from a timer or with a commit.
    for (const _ of upTo(6)) {
      clock.advance({ milliseconds: 50 });
      await backendOf(storage).transaction((tx) => given.note(tx.client, "a commit"));
      await takeTime(50);
    }
    assert.equal((await given.row("mail")).leasedUntil, leasedUntil);
  },

  "a redelivered message runs nothing": async (given) => {
    let ran = 0;
    const { outbox, message } = await handedOver(given, [onOrder("mail", () => ran++, task())]);
    assert.equal(await deliverTask(outbox, message), "succeeded");
    assert.equal(await deliverTask(outbox, message), null);
    assert.equal(ran, 1);
    assert.match(
      given.logs.lines("warning", "delivery").join(),
      /does not await a worker .*: nothing is run/,
    );
  },

  "a duplicate of a running message runs nothing": async (given) => {
    const gate = Promise.withResolvers<void>();
    let ran = 0;
    const { outbox, message } = await handedOver(given, [
      onOrder("mail", () => {
        ran++;
        return gate.promise;
      }, task()),
    ]);
    const first = deliverTask(outbox, message);
    await waitFor(() => ran === 1, { what: "the receiver" });
    assert.equal(await deliverTask(outbox, message), null);
    gate.resolve();
    assert.equal(await first, "succeeded");
    assert.equal(ran, 1);
  },

  "concurrent duplicates in two processes run once": async (given) => {
    let ran = 0;
    const mail = onOrder("mail", () => void ran++, task());
    const queue = new Queue();
    const outbox = given.outbox([mail], { tasks: queue });
    const { second = given.storage } = given.database;
    const other = given.outbox([mail], { tasks: queue, storage: second });
    await given.fire(outbox, ...upTo(20).map(order));
    await deliverPending(outbox);
    const done = await Promise.all(
      queue.messages.flatMap((message) => [deliverTask(outbox, message), deliverTask(other, message)]),
    );
    assert.equal(queue.messages.length, 20);
    assert.equal(ran, 20);
    assert.equal(done.filter((status) => status === "succeeded").length, 20);
    assert.equal(done.filter((status) => status === null).length, 20);
    assert.deepEqual(await given.outcomes(), Array(20).fill("mail succeeded 1"));
  },

  "a backlog drains although each message waits longer than its lease": async (given) => {
    const ran: number[] = [];
    const queue = new Queue();
    const { outbox, clock } = clocked(given, [onOrder("mail", ({ orderId }) => ran.push(orderId), task())], {
      tasks: queue,
    });
    await given.fire(outbox, ...upTo(5).map(order));
    await deliverPending(outbox);
    for (const first of queue.messages) {
      clock.advance({ minutes: 20 });
      await deliverPending(outbox);
      assert.equal(await deliverTask(outbox, first), "succeeded");
    }
    assert.equal(queue.texts.length, 5 + 5);
    for (const duplicate of queue.messages) assert.equal(await deliverTask(outbox, duplicate), null);
    assert.deepEqual(ran.toSorted(), upTo(5));
    // A slow queue does not count as a lapse.
    assert.deepEqual((await given.rows()).map(({ attempts, lapses }) => [attempts, lapses]), Array(5).fill([1, 0]));
  },

  "a backlog drains while events arrive, if the queue is barely faster": async (given) => {
    const backlog = new Backlog(given);
    for (const _ of upTo(5)) await backlog.pass(3);
    // The oldest delivery was enqueued again after one, two and four leases.
    assert.equal(backlog.waiting.length, 15 + 3);
    const lengths: number[] = [];
    for (const _ of upTo(18)) {
      await backlog.work(2);
      await backlog.pass(0, 30);
      await backlog.work(2);
      await backlog.pass(3, 30);
      lengths.push(backlog.waiting.length);
    }
    assert.deepEqual(lengths, upTo(18).map((leases) => Math.max(18 - leases, 3)));
    await backlog.work();
    backlog.assertEachRanOnce();
  },

  "a queue that hands out less than one message per lease gets no duplicates while it moves": async (given) => {
    const backlog = new Backlog(given);
    await backlog.pass(8);
    for (const _ of upTo(4)) await backlog.pass();
    const before = backlog.enqueued;
    for (const _ of upTo(8)) {
      await backlog.work(1);
      for (const _ of upTo(3)) await backlog.pass();
    }
    assert.equal(backlog.enqueued, before);
    backlog.assertEachRanOnce();
  },

  "a running relay enqueues only the oldest task again while no worker runs": aboutTime(async (given) => {
    const queue = new Queue();
    const { outbox, clock } = clocked(given, [onOrder("mail", () => {}, task({ lease: { minutes: 1 } }))], {
      tasks: queue,
      settings: { poll: { seconds: 5 } },
    });
    await given.fire(outbox, ...upTo(10).map(order));
    await using _relay = await given.relay(outbox);
    for (const _ of upTo(120)) await clock.step({ seconds: 5 });
    const ids = (await given.rows()).map(({ id }) => id);
    assert.deepEqual(queue.messages.slice(10).map(({ deliveryId }) => deliveryId), Array(4).fill(ids[0]));
  }),

  "a backlog of several pages keeps its claims, although every lease has lapsed": async (given) => {
    const backlog = new Backlog(given);
    const { storage } = given;
    await given.fire(backlog.outbox(), ...upTo(1_100).map(order));
    const [now, leaseMs] = [backlog.clock.now(), 60_000];
    const rows = await storage.claim({ worker: "gone", receivers: [{ key: "mail", leaseMs }], limit: 1_100, now });
    await storage.renew(rows.map(({ fence }) => ({ fence, leaseMs, parked: true })), now);
    backlog.clock.advance({ hours: 1 });
    assert.equal(await backlog.pass(), 1);
    assert.equal((await given.rows()).filter(({ claimedBy }) => claimedBy === "gone").length, 1_099);
  },

  "a queue that has lost every message gets them all again once a probe arrives": async (given) => {
    const backlog = new Backlog(given);
    await backlog.pass(10);
    backlog.waiting.length = 0;
    assert.equal(await backlog.pass(), 1);
    await backlog.work();
    assert.equal(await backlog.pass(), 9);
    await backlog.work();
    backlog.assertEachRanOnce();
  },

  "lost messages are replaced when a later one is taken, but not those that still wait": async (given) => {
    const backlog = new Backlog(given);
    await backlog.pass(3);
    const lost = backlog.waiting.splice(0).map(({ deliveryId }) => deliveryId);
    backlog.clock.advance({ seconds: 10 });
    await given.fire(backlog.outbox(), ...upTo(3).map(() => order(++backlog.fired)));
    await deliverPending(backlog.outbox());
    await backlog.work(1);
    assert.equal(await backlog.pass(), 3);
    assert.deepEqual(backlog.waiting.slice(2).map(({ deliveryId }) => deliveryId), lost);
    await backlog.work();
    backlog.assertEachRanOnce();
  },

  "messages that are lost after a long wait are replaced within 32 leases": async (given) => {
    const backlog = new Backlog(given);
    await backlog.pass(4);
    backlog.clock.advance({ days: 1 });
    await backlog.work(1);
    assert.equal(await backlog.pass(), 0);
    backlog.waiting.length = 0;
    for (const _ of upTo(31)) if (await backlog.pass() > 0) await backlog.work();
    backlog.assertEachRanOnce();
  },

  "a paused target's task does not keep lost messages from being replaced": async (given) => {
    const backlog = new Backlog(given, { targets: () => ["a", "b", "c"] });
    await backlog.pass(1);
    backlog.waiting.length = 0;
    await pause(backlog.outbox(), { receiver: "mail", target: (await given.rows())[0]!.target });
    for (const _ of upTo(2)) {
      assert.equal(await backlog.pass(), 1);
      await backlog.work();
    }
    assert.deepEqual((await given.rows()).map(({ attempts }) => attempts), [0, 1, 1]);
  },

  "a worker that cannot record the queue's position runs its tasks, and warns once": async (given) => {
    const backlog = new Backlog(given);
    const declare: ReturnType<typeof applicationQueries>["declare"] = (app, rows, now) =>
      rows[0]?.kind === "task queue position"
        ? Promise.reject(new RangeError())
        : backendOf(given.storage).queries(applicationQueries).declare(app, rows, now);
    const changes = { queries: given.changedQueries(applicationQueries, { declare }).queries };
    const worker = backlog.outbox(given.changed(changes as Partial<Backend>));
    await backlog.pass(2);
    for (const message of backlog.waiting) {
      backlog.clock.advance({ minutes: 1 });
      assert.equal(await deliverTask(worker, message), "succeeded");
    }
    const warnings = given.logs.lines("warning", "delivery");
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, /^could not record the position of receiver mail in its task queue \(RangeError\)/);
  },

  "the time until a task is enqueued again doubles from one lease to sixteen": async (given) => {
    const queue = new Queue();
    const mail = onOrder("mail", () => {}, task({ lease: { hours: 1 }, due: { days: 2 } }));
    const { outbox, clock } = clocked(given, [mail], { tasks: queue });
    await given.fire(outbox, order());
    const hours: number[] = [];
    for (const _ of upTo(8)) {
      clock.advance({ milliseconds: Number(((await given.row()).availableAt - clock.now()) / 1000n) + 1 });
      await deliverPending(outbox);
      const { leasedUntil, availableAt } = await given.row();
      assert.equal(availableAt, leasedUntil);
      hours.push(Math.round(Number(leasedUntil! - clock.now()) / 3_600_000_000));
    }
    assert.deepEqual([hours, queue.texts.length], [[1, 1, 2, 4, 8, 16, 16, 16], 8]);
  },

  "old and new messages in two processes run a delivery once": async (given) => {
    const ran: number[] = [];
    const mail = onOrder("mail", ({ orderId }) => void ran.push(orderId), task());
    const queue = new Queue();
    const outbox = given.outbox([mail], { tasks: queue });
    const other = given.outbox([mail], { tasks: queue, storage: given.database.second ?? given.storage });
    await given.fire(outbox, ...upTo(5).map(order));
    for (const minutes of [0, 20, 40]) await deliverPending(outbox, minutes ? { now: later({ minutes }) } : {});
    assert.equal(queue.texts.length, 5 + 2);
    await Promise.all(queue.messages.flatMap((message) => [deliverTask(outbox, message), deliverTask(other, message)]));
    assert.deepEqual(ran.toSorted(), upTo(5));
    assert.deepEqual(await given.outcomes(), Array(5).fill("mail succeeded 1"));
  },

  "no message takes a delivery from the worker that runs it": async (given) => {
    const results: unknown[] = [];
    let ran = 0;
    const { outbox, queue, message } = await handedOver(given, [
      onOrder("mail", async () => {
        if (++ran > 1) return;
        for (const other of queue.messages) results.push(await deliverTask(outbox, other));
      }, task()),
    ]);
    await deliverPending(outbox, { now: later({ minutes: 10 }) });
    assert.equal(await deliverTask(outbox, message), "succeeded");
    assert.deepEqual([ran, results], [1, [null, null]]);
  },

  "no message takes a delivery that runs early, under a lease that ends when it is due": async (given) => {
    const results: unknown[] = [];
    let ran = 0;
    const queue = new Queue();
    const run = async (): Promise<void> => {
      if (++ran === 1) throw new NotYet(new Date(clock.date.getTime() + 3_600_000));
      if (ran > 2) return;
      const endingBy = clock.now() + 3_600_000_000n;
      assert.deepEqual(
        await backendOf(given.storage).queries(taskQueries).queuedTasks("mail", { endingBy, limit: 1 }),
        [],
      );
      const { availableAt, leasedUntil } = await given.row();
      results.push(availableAt === leasedUntil, await deliverTask(outbox, queue.messages[0]!));
    };
    const { outbox, clock } = clocked(given, [onOrder("mail", run, task({ lease: { hours: 1 } }))], { tasks: queue });
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.equal(await deliverTask(outbox, queue.messages[0]!), "pending");
    assert.equal(await deliverOne(outbox, (await given.row()).id), "succeeded");
    assert.deepEqual([ran, results], [2, [true, null]]);
  },

  "no message runs a delivery during its backoff or after its cancellation": async (given) => {
    const { outbox, queue, message } = await handedOver(given, [failing("mail", task())]);
    const runAll = () => Promise.all(queue.messages.map((one) => deliverTask(outbox, one)));
    await deliverPending(outbox, { now: later({ minutes: 10 }) });
    assert.equal(await deliverTask(outbox, message), "failed");
    assert.deepEqual(await runAll(), [null, null]);
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    assert.deepEqual(await cancelDeliveries(outbox, { receivers: ["mail"], reason: "refunded" }), { cancelled: 1 });
    assert.deepEqual(await runAll(), [null, null, null]);
    assert.deepEqual(await given.outcomes(), ["mail cancelled 1"]);
  },

  "a message that waits for a slot takes a delivery that was enqueued again meanwhile": async (given) => {
    const [started, gate, found] = [0, 1, 2].map(() => Promise.withResolvers<void>());
    const mail = onOrder(
      "mail",
      () => (started!.resolve(), gate!.promise),
      task({ concurrency: 1, lease: { hours: 1 } }),
    );
    const queue = new Queue();
    // Like a relay of 0.9.0, it extends no leases.
    const relay = given.outbox([mail], {
      tasks: queue,
      storage: given.changedQueries(taskQueries, { queuedTasks: () => Promise.resolve([]) }),
    });
    const storage = given.changed({
      findDeliveries: async (...query) => {
        const rows = await given.storage.findDeliveries(...query);
        if (rows[0]?.id === queue.messages[1]!.deliveryId) found!.resolve();
        return rows;
      },
    });
    const { outbox: worker, clock } = clocked(given, [mail], { tasks: queue, storage });
    await given.fire(relay, order(1), order(2));
    await deliverPending(relay);
    // The worker's own lease must outlast the one in the queue.
    clock.advance({ days: 1 });
    const running = deliverTask(worker, queue.messages[0]!);
    await started!.promise;
    const waiting = deliverTask(worker, queue.messages[1]!);
    await found!.promise;
    await deliverPending(relay, { now: later({ hours: 2 }) });
    gate!.resolve();
    assert.deepEqual([await running, await waiting, queue.texts.length], ["succeeded", "succeeded", 3]);
  },

  "a backlog keeps a receiver's global concurrency and each key's order": async (given) => {
    for (const [key, limit] of Object.entries({ limited: { globalConcurrency: 1 }, ordered: { ordered: true } })) {
      const Moved = event<number>(`parcel.${key}`, { key: () => "parcel-1" });
      const ran: number[] = [];
      const queue = new Queue();
      const outbox = given.outbox([receiver(Moved, key, (step) => void ran.push(step), task(limit))], { tasks: queue });
      await given.fire(outbox, Moved(1), Moved(2));
      for (const minutes of [20, 40, 60]) await deliverPending(outbox, { now: later({ minutes }) });
      assert.equal(queue.texts.length, 3);
      for (const message of queue.messages) await deliverTask(outbox, message);
      assert.deepEqual(ran, [1]);
      await deliverPending(outbox, { now: later({ minutes: 80 }) });
      await deliverTask(outbox, queue.messages[3]!);
      assert.deepEqual(ran, [1, 2]);
    }
  },

  "a long worker outage counts no attempts or lapses and ends no delivery": async (given) => {
    let ran = 0;
    const { outbox, queue } = await handedOver(given, [onOrder("mail", () => ran++, task())], {
      settings: { maxLapses: 2 },
    });
    for (const minutes of [10, 20, 30, 40, 50]) {
      assert.deepEqual(await deliverPending(outbox, { now: later({ minutes }) }), {});
    }
    assert.equal(queue.texts.length, 6);
    assert.equal(await deliverTask(outbox, queue.messages.at(-1)!), "succeeded");
    assert.deepEqual([ran, (await given.row()).lapses, (await given.row()).attempts], [1, 0, 1]);
  },

  "a message for a released claim runs nothing": async (given) => {
    const run = () => assert.fail("it ran");
    const { outbox, message } = await handedOver(given, [onOrder("mail", run, task())]);
    const fence = { id: message.deliveryId, claimedBy: message.claimedBy, claimedAt: BigInt(message.claimedAt) };
    assert.deepEqual(await given.storage.settle([{ fence, settlement: { kind: "released" } }]), ["applied"]);
    assert.equal(await deliverTask(outbox, message), null);
    assert.deepEqual(await given.outcomes(), ["mail pending 0"]);
  },

  "a message for a missing delivery runs nothing": async (given) => {
    const { outbox, message } = await handedOver(given, [onOrder("mail", () => assert.fail("it ran"), task())]);
    for (const deliveryId of ["0", "9223372036854775807", `${BigInt(message.deliveryId) + 1n}`]) {
      assert.equal(await deliverTask(outbox, { ...message, deliveryId }), null);
    }
  },

  "rejects incomplete, wrong-version and unrelated messages": async (
    given,
  ) => {
    const { outbox, message } = await handedOver(given, [onOrder("mail", () => assert.fail("it ran"), task())]);
    const { claimedAt: _1, ...withoutMoment } = message;
    const { claimedBy: _2, ...withoutWorker } = message;
    const { v: _3, ...withoutVersion } = message;
    const foreign: unknown[] = [
      withoutMoment,
      withoutWorker,
      withoutVersion,
      { ...message, v: 2 },
      { ...message, v: "1" },
      { ...message, claimedAt: null },
      { ...message, claimedAt: "" },
      { ...message, claimedAt: "-1" },
      { ...message, claimedAt: Number(message.claimedAt) },
      { ...message, claimedAt: "9999999999999999999" },
      { ...message, claimedAt: new Date().toISOString() },
      { ...message, claimedBy: "" },
      { ...message, claimedBy: "a\0b" },
      { ...message, claimedBy: "\ud800" },
      { ...message, claimedBy: ["a"] },
      { ...message, deliveryId: Number(message.deliveryId) },
      { ...message, deliveryId: "1 or 1=1" },
      { ...message, deliveryId: "99999999999999999999" },
      [message],
      JSON.stringify(message),
      null,
      undefined,
      1,
    ];
    for (const one of foreign) {
      const error = await rejection(deliverTask(outbox, one as TaskMessage));
      assert.ok(error instanceof TaskRefused, `${JSON.stringify(one)}: ${error}`);
      assert.match(error.message, /^Cannot deliver a task: .*expected what a relay enqueued/);
    }
    await assert.rejects(deliverTask({} as never, message), TypeError);
    assert.equal((await given.row()).claimedBy, message.claimedBy);
  },

  "a rejected message's delivery is reclaimed after its lease": async (given) => {
    let ran = 0;
    const { outbox, queue, message } = await handedOver(given, [onOrder("mail", () => ran++, task())]);
    await assert.rejects(deliverTask(outbox, { ...message, v: 2 as never }), TaskRefused);
    await deliverPending(outbox, { now: later({ minutes: 10 }) });
    assert.equal(await deliverTask(outbox, queue.messages[1]!), "succeeded");
    assert.equal(ran, 1);
  },

  "does not enqueue lost or unclaimed rows": async (given) => {
    const queue = new Queue();
    const { second = given.storage } = given.database;
    const steal = async (message: TaskMessage) => {
      await queue.enqueue(message);
      if (queue.texts.length > 1) return;
      const [, lost, free] = await given.rows();
      const receivers = [{ key: "mail", leaseMs: 3_600_000 }];
      const now = microseconds(later({ minutes: 10 }));
      await second.claimOnly({ worker: "thief", receivers, only: { deliveryIds: [lost!.id] }, now });
      const fence = { id: free!.id, claimedBy: free!.claimedBy!, claimedAt: free!.claimedAt! };
      await second.settle([{ fence, settlement: { kind: "postponed", delayMs: 3_600_000 } }]);
    };
    const outbox = given.outbox([onOrder("mail", () => {}, task())], { tasks: { enqueue: steal } });
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal(queue.texts.length, 1);
    const rows = await given.rows();
    assert.deepEqual(rows.map((row) => row.claimedBy === "thief"), [false, true, false]);
    assert.deepEqual(rows.map((row) => [row.status, row.attempts]), [["claimed", 0], ["claimed", 0], ["pending", 0]]);
  },

  "a crashed worker's delivery is reclaimed after its lease": async (given) => {
    let ran = 0;
    const { outbox, queue, message } = await handedOver(given, [onOrder("mail", () => ran++, task())]);
    const taken = await given.storage.take({
      fence: { id: message.deliveryId, claimedBy: message.claimedBy, claimedAt: BigInt(message.claimedAt) },
      worker: "dies",
      leaseMs: 60_000,
    });
    assert.equal(taken?.fence.claimedBy, "dies");
    assert.equal(await deliverTask(outbox, message), null); // redelivered by the queue
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal(queue.texts.length, 1);
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 5 }) }), {});
    assert.equal(queue.texts.length, 2);
    assert.equal(await deliverTask(outbox, queue.messages[1]!), "succeeded");
    assert.deepEqual([ran, (await given.row()).lapses, (await given.row()).attempts], [1, 1, 1]);
  },

  "a task that takes longer than its lease keeps its row": aboutTime(async (given) => {
    let ran = 0;
    const queue = new Queue();
    const work = async () => {
      ran++;
      for (const _ of upTo(3)) {
        clock.advance({ milliseconds: 300 });
        await waitFor(async () => (await given.row()).leasedUntil! >= clock.now() + 400_000n, { what: "a renewal" });
        assert.deepEqual(await deliverPending(relay, { now: clock.date }), {});
      }
    };
    const receivers = [onOrder("mail", work, task({ lease: { milliseconds: 400 } }))];
    const relay = given.outbox(receivers, { tasks: queue });
    const { outbox, clock } = clocked(given, receivers, { tasks: queue });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal(await deliverTask(outbox, queue.messages[0]!), "succeeded");
    assert.deepEqual([ran, queue.texts.length], [1, 1]);
  }),

  "a failed enqueue is retried after a short delay": async (given) => {
    let refusals = 2;
    const queue = new Queue();
    const backoff = { base: { seconds: 40 }, cap: { seconds: 40 } };
    const outbox = given.outbox([onOrder("mail", () => assert.fail("it ran here"), task({ backoff })), onOrder("b")], {
      tasks: {
        enqueue: (message) => {
          if (refusals-- === 2) throw new RangeError("secret");
          return refusals === 0 ? Promise.reject(new RangeError("secret")) : queue.enqueue(message);
        },
      },
    });
    await given.fire(outbox, order());
    for (const minutes of [1, 2]) {
      const now = later({ minutes });
      await deliverPending(outbox, { now });
      const row = await given.row("mail");
      assert.deepEqual([row.status, row.attempts, row.lastError], ["pending", 0, null]);
      assert.equal(row.availableAt, microseconds(now) + 40_000_000n);
    }
    assert.equal(queue.texts.length, 0);
    await deliverPending(outbox, { now: later({ minutes: 3 }) });
    assert.equal(queue.texts.length, 1);
    const { id } = await given.row("mail");
    const line = `could not hand delivery ${id} of receiver mail to the task backend (RangeError); trying again`;
    assert.deepEqual(given.logs.lines("warning", "delivery"), [line, line]);
    assert.ok(!given.logs.everything.includes("secret"));
  },

  "a hung backend times out at the lease, even if it ignores its signal": async (given) => {
    using timeout = new ManualTimeout();
    const signals: AbortSignal[] = [];
    const outbox = given.outbox([onOrder("mail", () => {}, task({ lease: timeout.duration }))], {
      tasks: {
        enqueue: (_, { signal }) => {
          signals.push(signal);
          return timeout.hang();
        },
      },
    });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal(signals[0]!.aborted, true);
    assert.equal((await given.row()).status, "pending");
    assert.equal(given.logs.lines("warning", "delivery").length, 1);
  },

  "a synchronous backend blocks nothing once the task has taken the row": async (given) => {
    using timeout = new ManualTimeout();
    const gate = Promise.withResolvers<void>();
    const started = Promise.withResolvers<void>();
    const receivers = [
      onOrder("mail", () => {
        started.resolve();
        return gate.promise;
        // Renewals come every third of the lease.
      }, task({ lease: { milliseconds: 3 * timeout.duration.milliseconds } })),
    ];
    const worker = given.outbox(receivers, {
      storage: given.database.second ?? given.storage,
      tasks: new Queue(),
    });
    let working: Promise<unknown> | undefined;
    let ended: AbortSignal | undefined;
    const outbox = given.outbox(receivers, {
      tasks: {
        enqueue: async (message, { signal }) => {
          ended = signal;
          working = deliverTask(worker, message);
          await working;
        },
      },
    });
    await given.fire(outbox, order());
    const delivering = deliverPending(outbox);
    await started.promise;
    timeout.expire();
    assert.deepEqual(await delivering, {}); // although the receiver has not returned
    assert.equal(ended!.aborted, false);
    gate.resolve();
    assert.equal(await working, "succeeded");
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
    assert.deepEqual(given.logs.lines("warning", "delivery"), []);
  },

  "an enqueue in flight is aborted and released after the grace period": async (given) => {
    let signal: AbortSignal | undefined;
    const outbox = given.outbox([onOrder("mail", () => {}, task())], {
      tasks: {
        enqueue: (_, options) => {
          signal = options.signal;
          return new Promise(() => {});
        },
      },
    });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { grace: { milliseconds: 50 } });
    await waitFor(() => signal, { what: "the hand-over" });
    assert.deepEqual(await relay.stop(), {});
    assert.equal(signal!.aborted, true);
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lapses, row.leasedUntil], ["pending", 0, 0, null]);
  },

  "a relay enqueues nothing after its grace period": async (given) => {
    const queue = new Queue();
    const gate = Promise.withResolvers<void>();
    let renewing = false;
    const storage = given.changed({
      renew: async (...asked) => {
        renewing = true;
        await gate.promise;
        return await given.storage.renew(...asked);
      },
    });
    const outbox = given.outbox([onOrder("mail", () => {}, task())], { storage, tasks: queue });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { grace: { milliseconds: 20 } });
    await waitFor(() => renewing, { what: "the hand-over" });
    const stopped = relay.stop();
    await waitFor(() => given.logs.lines("warning", "relay").some((line) => line.includes("end of the grace")), {
      what: "the end of the grace",
    });
    gate.resolve();
    assert.deepEqual(await stopped, {});
    assert.deepEqual([queue.texts, (await given.row()).status], [[], "pending"]);
  },

  "outage recovery does not release enqueued rows": async (given) => {
    let down = false;
    let released = 0;
    const queue = new Queue();
    const storage = given.changed({
      claim: (...request) => down ? Promise.reject(new Error("down")) : given.storage.claim(...request),
      releaseUnknown: async (...asked) => {
        const count = await given.storage.releaseUnknown(...asked);
        released++;
        return count;
      },
    });
    const outbox = given.outbox([onOrder("mail", () => {}, task())], {
      storage,
      tasks: queue,
      settings: { poll: { milliseconds: 20 } },
    });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(() => queue.texts.length === 1, { what: "the hand-over" });
    down = true;
    await waitFor(() => given.logs.lines("warning", "relay").some((line) => line.startsWith("could not claim")), {
      what: "the outage",
    });
    down = false;
    await waitFor(() => released === 1, { what: "the end of the outage" });
    assert.equal((await given.row()).status, "claimed");
    assert.equal(await deliverTask(outbox, queue.messages[0]!), "succeeded");
  },

  "stopping does not release enqueued rows": async (given) => {
    const queue = new Queue();
    const outbox = given.outbox([onOrder("mail", () => {}, task())], { tasks: queue });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox);
    await waitFor(() => queue.texts.length === 1, { what: "the hand-over" });
    await relay.stop();
    assert.equal((await given.row()).status, "claimed");
    assert.equal(await deliverTask(outbox, queue.messages[0]!), "succeeded");
  },

  "pausing a lane does not release enqueued rows": async (given) => {
    const queue = new Queue();
    const throttled = new RetryAfter({ hours: 1 }, { counts: false });
    const outbox = given.outbox([
      onOrder("task", () => {}, task()),
      failing("throttled", { giveUpAfter: { days: 1 } }, throttled),
    ], { tasks: queue });
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    const rows = await given.rows();
    const statuses = rows.map(({ receiverKey, status }) => `${receiverKey} ${status}`);
    assert.deepEqual(statuses, ["task claimed", "throttled failed", "task pending", "throttled pending"]);
    assert.equal(await deliverTask(outbox, queue.messages[0]!), "succeeded");
  },

  "deliverOne runs locally regardless of site": async (given) => {
    let ran = 0;
    const queue = new Queue();
    const outbox = given.outbox([onOrder("mail", () => ran++, task())], { tasks: queue });
    await given.fire(outbox, order());
    assert.equal(await deliverOne(outbox, (await given.row()).id), "succeeded");
    assert.deepEqual([ran, queue.texts.length], [1, 0]);
  },

  "nothing is enqueued in a caller's transaction, whose claim is uncommitted": async (given) => {
    const queue = new Queue();
    const outbox = given.outbox([onOrder("mail", () => assert.fail("it ran"), task()), onOrder("stock")], {
      tasks: queue,
    });
    await outbox.transaction(async (tx) => {
      await fire(tx, order());
      assert.deepEqual(await deliverPending(tx), { succeeded: 1 });
    });
    assert.deepEqual(queue.texts, []);
    assert.deepEqual(await given.outcomes(), ["mail pending 0", "stock succeeded 1"]);
    assert.deepEqual(given.logs.lines("warning", "delivery"), []);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), {});
    assert.equal(queue.texts.length, 1);
  },

  "a worker reports an unregistered receiver and lets the lease expire": async (given) => {
    const { message } = await handedOver(given, [onOrder("mail", () => {}, task())]);
    const forgetful = given.outbox([onOrder("stock")]);
    const before = await given.row();
    assert.equal(await deliverTask(forgetful, message), null);
    assert.deepEqual(await given.row(), before);
    assert.deepEqual(given.logs.lines("error"), [
      `this worker does not list receiver mail of delivery ${before.id}: nothing is run`,
    ]);
  },

  "a database outage is reported to the queue": async (given) => {
    const { message } = await handedOver(given, [onOrder("mail", () => {}, task())]);
    const down = new Error("down");
    const mail = [onOrder("mail", () => assert.fail("it ran"), task())];
    const outbox = given.outbox(mail, {
      storage: given.changed({ take: () => Promise.reject(down) }),
      tasks: new Queue(),
    });
    assert.equal(await rejection(deliverTask(outbox, message)), down);
    assert.equal((await given.row()).claimedBy, message.claimedBy);
  },

  "takes nothing if the signal is already aborted": async (given) => {
    const { outbox, message } = await handedOver(given, [onOrder("mail", () => assert.fail("it ran"), task())]);
    const reason = new Error("stopping");
    assert.equal(await rejection(deliverTask(outbox, message, { signal: AbortSignal.abort(reason) })), reason);
    assert.equal((await given.row()).claimedBy, message.claimedBy);
  },

  "the row records the worker's name": async (given) => {
    const names: (string | null)[] = [];
    const { outbox, message } = await handedOver(given, [
      onOrder("mail", async () => names.push((await given.row()).claimedBy), task()),
    ]);
    await deliverTask(outbox, message, { workerId: "lambda-7" });
    assert.match(names[0]!, /^lambda-7#[0-9a-f]{8}$/);
  },

  "createOutbox rejects a task receiver without a backend": (given) => {
    const listed = [onOrder("stock"), onOrder("mail", () => {}, task())];
    assert.throws(
      () => createOutbox({ storage: given.storage, receivers: listed }),
      /receiver "mail" has site "task", and no task backend is given in tasks/,
    );
    for (const tasks of [null, {}, { enqueue: "yes" }, "queue"]) {
      assert.throws(
        () => createOutbox({ storage: given.storage, receivers: listed, tasks: tasks as never }),
        /tasks must have a method enqueue/,
      );
    }
    for (const mode of ["inline", "on-commit"] as const) {
      assert.throws(() => onOrder("mail", () => {}, { mode, site: "task" }), /site requires mode "durable"/);
    }
    assert.throws(() => onOrder("mail", () => {}, { site: "queue" as never }), /site must be "relay" or "task"/);
    return given.nothing();
  },

  "a brief lock during a renewal costs neither a task nor a running delivery its claim": async (given) => {
    const { storage, database } = given;
    let renewals = 0;
    const renew: Backend["renew"] = (...args) => {
      if (++renewals > 1 || given.oneWriter) return storage.renew(...args);
      // Another relay's claim locks rows like this before it sees that they are taken.
      return storage.transaction(async ({ client }) => {
        await database.execute(client, `select id from ${database.table("deliveries")} for update`);
        return await storage.renew(...args);
      });
    };
    const queue = new Queue();
    const outbox = given.outbox([
      onOrder("mail", () => {}, task()),
      onOrder("stock", (_, { signal }) => waitFor(() => queue.texts.length > 0 || signal.aborted, { what: "a task" })),
    ], { tasks: queue, storage: given.changed({ renew }) });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { concurrency: 2 }), { succeeded: 1 });
    const parked = await given.row("mail");
    assert.equal(parked.availableAt, parked.leasedUntil);
    await deliverTask(outbox, queue.messages[0]!);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1", "stock succeeded 1"]);
  },
};
