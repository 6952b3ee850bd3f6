import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deliverPending,
  deliverTask,
  erase,
  event,
  NotYet,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  receiver,
  replayEvents,
  requeueDead,
  RetryAfter,
  type TaskMessage,
} from "../../../../mod.ts";
import { START_WINDOW_MS } from "../../../../src/storage/contract/cancellation.ts";
import { cancelAtRandom } from "../../../proof/cancellation.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, rejection } from "../given.ts";
import { failing, onOrder, order, OrderPlaced } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const reason = "activated";
const mail = { receivers: ["mail"], reason };

/** Holds up the first call of a handler, and records every call. */
class FirstCallGate {
  readonly calls: number[] = [];
  readonly #started = Promise.withResolvers<void>();
  readonly #opened = Promise.withResolvers<void>();
  readonly started = this.#started.promise;
  readonly open = this.#opened.resolve;

  readonly handler = async ({ orderId }: { orderId: number }): Promise<void> => {
    if (this.calls.push(orderId) > 1) return;
    this.#started.resolve();
    await this.#opened.promise;
  };
}

/** Starts a pass in which order 1 is running and order 2 is claimed behind it. */
async function claimAhead(given: Given, outbox: Outbox, gate: FirstCallGate) {
  const [, secondId] = await given.fire(outbox, order(1), order(2));
  const pass = deliverPending(outbox, { concurrency: 1 });
  await gate.started;
  assert.deepEqual(await given.outcomes(), ["mail claimed 0", "mail claimed 0"]);
  return { pass, second: { eventIds: [secondId!], reason } };
}

/** Frees the slot for which a claimed delivery waits, while the transaction that cancels it is open. */
async function offerSlotDuringCancel(given: Given, commits: boolean): Promise<void> {
  const gate = new FirstCallGate();
  const outbox = given.outbox([onOrder("mail", gate.handler)]);
  const { pass, second } = await claimAhead(given, outbox, gate);
  const cancelling = outbox.transaction(async (tx) => {
    await cancelDeliveries(tx, second);
    gate.open();
    await takeTime(2 * START_WINDOW_MS);
    assert.deepEqual(gate.calls, [1]);
    if (!commits) throw new Error("undone");
  });
  if (commits) await cancelling;
  else assert.equal((await rejection(cancelling)).message, "undone");
  await pass;
  await deliverPending(outbox);
  assert.deepEqual(gate.calls, commits ? [1] : [1, 2]);
  assert.deepEqual(await given.outcomes(), ["mail succeeded 1", commits ? "mail cancelled 0" : "mail succeeded 1"]);
}

async function requestCount({ database }: Given): Promise<number> {
  return (await database.query(`select delivery_id from ${database.table("cancellations")}`)).length;
}

const ENDINGS: Readonly<Record<string, () => Error>> = {
  fails: () => new Error("503"),
  "fails for good": () => new PermanentFailure("410"),
  "is deferred": () => new RetryAfter({ seconds: 5 }),
  "is rescheduled": () => new NotYet(later({ minutes: 5 })),
};

export const cancelClaimedCases: Cases = {
  ...Object.fromEntries(
    Object.entries(ENDINGS).map(([ending, error]) => [
      `a running attempt that ${ending} ends as cancelled`,
      async (given: Given) => {
        const gate = new FirstCallGate();
        const failures: unknown[] = [];
        const outbox = given.outbox([
          onOrder("mail", (order) => gate.handler(order).then(() => Promise.reject(error())), {
            onFailure: (failure) => void failures.push(failure),
          }),
        ]);
        await given.fire(outbox, order());
        const pass = deliverPending(outbox);
        await gate.started;
        assert.deepEqual(await cancelDeliveries(outbox, { ...mail, dryRun: true }), { cancelled: 1 });
        assert.deepEqual(await cancelDeliveries(outbox, mail), { cancelled: 1 });
        assert.deepEqual(await cancelDeliveries(outbox, { ...mail, dryRun: true }), { cancelled: 0 });
        assert.deepEqual(await cancelDeliveries(outbox, mail), { cancelled: 0 });
        gate.open();
        assert.deepEqual([await pass, failures, given.logs.problems()], [{ cancelled: 1 }, [], []]);
        const row = await given.row();
        assert.deepEqual([row.status, row.lastError], ["cancelled", reason]);
        assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), {});
        assert.deepEqual(gate.calls, [1]);
      },
    ]),
  ),

  "a running attempt that succeeds commits its work, and can be replayed": async (given) => {
    const gate = new FirstCallGate();
    const outbox = given.outbox([onOrder("mail", async (order, ctx) => {
      await gate.handler(order);
      await given.note((await ctx.transaction()).client, "sent");
    })]);
    const eventIds = await given.fire(outbox, order());
    const pass = deliverPending(outbox);
    await gate.started;
    await cancelDeliveries(outbox, mail);
    gate.open();
    assert.deepEqual(await pass, { succeeded: 1 });
    assert.deepEqual([await given.outcomes(), await given.notes()], [["mail succeeded 1"], ["sent"]]);
    await replayEvents(outbox, eventIds);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "a cancellation does not wait for a receiver's transaction, whose failure then ends as cancelled": async (given) => {
    if (given.oneWriter || given.storage.capabilities.maxTransactions === 1) return;
    const gate = new FirstCallGate();
    const outbox = given.outbox([onOrder("mail", async (order, ctx) => {
      await given.note((await ctx.transaction()).client, "sent");
      await gate.handler(order);
      throw new Error("503");
    })]);
    await given.fire(outbox, order());
    const pass = deliverPending(outbox);
    await gate.started;
    assert.deepEqual(await outbox.transaction((tx) => cancelDeliveries(tx, mail)), { cancelled: 1 });
    gate.open();
    assert.deepEqual(await pass, { cancelled: 1 });
    assert.deepEqual([await given.outcomes(), await given.notes()], [["mail cancelled 1"], []]);
  },

  "a batch commits its work although it fails a delivery that was cancelled meanwhile": async (given) => {
    const gate = new FirstCallGate();
    const outbox = given.outbox([receiver(OrderPlaced, "mail", async (orders, ctx) => {
      await gate.handler(orders[0]!);
      await given.note((await ctx.transaction()).client, "sent");
      ctx.fail(0, new PermanentFailure("410"));
    }, { batch: {} })]);
    const [firstId] = await given.fire(outbox, order(1), order(2));
    const pass = deliverPending(outbox);
    await gate.started;
    await cancelDeliveries(outbox, { eventIds: [firstId!], reason });
    gate.open();
    assert.deepEqual(await pass, { cancelled: 1, succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["mail cancelled 1", "mail succeeded 1"]);
    assert.deepEqual([await given.notes(), given.logs.problems()], [["sent"], []]);
  },

  "an erased delivery that is claimed ahead does not start": async (given) => {
    const gate = new FirstCallGate();
    const outbox = given.outbox([onOrder("mail", gate.handler)]);
    const { pass, second: { eventIds } } = await claimAhead(given, outbox, gate);
    assert.equal((await erase(outbox, { eventIds })).running, 1);
    gate.open();
    await pass;
    assert.deepEqual([gate.calls, await given.outcomes()], [[1], ["mail succeeded 1", "mail cancelled 0"]]);
    assert.equal((await erase(outbox, { eventIds })).running, 0);
  },

  "an erasure removes the reason of a request to cancel": async (given) => {
    const gate = new FirstCallGate();
    const outbox = given.outbox([onOrder("mail", gate.handler)]);
    const { pass, second } = await claimAhead(given, outbox, gate);
    await cancelDeliveries(outbox, second);
    gate.open();
    await pass;
    assert.equal(await requestCount(given), 1);
    await erase(outbox, { eventIds: second.eventIds });
    assert.equal(await requestCount(given), 0);
  },

  "a delivery that is claimed ahead does not start": async (given) => {
    const gate = new FirstCallGate();
    const outbox = given.outbox([onOrder("mail", gate.handler)]);
    const { pass, second } = await claimAhead(given, outbox, gate);
    assert.deepEqual(await cancelDeliveries(outbox, second), { cancelled: 1 });
    gate.open();
    assert.deepEqual(await pass, { succeeded: 1, cancelled: 1 });
    assert.deepEqual([gate.calls, await given.outcomes()], [[1], ["mail succeeded 1", "mail cancelled 0"]]);
    assert.deepEqual(given.logs.problems(), []);

    await replayEvents(outbox, second.eventIds);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "a delivery that is claimed ahead does not start under a manual clock": async (given) => {
    const gate = new FirstCallGate();
    const { outbox } = clocked(given, [onOrder("mail", gate.handler)]);
    const { pass, second } = await claimAhead(given, outbox, gate);
    await outbox.transaction((tx) => cancelDeliveries(tx, second));
    gate.open();
    await pass;
    assert.deepEqual(gate.calls, [1]);
  },

  "a claimed delivery does not start during a cancellation": (given) => offerSlotDuringCancel(given, true),
  "a claimed delivery starts once its cancellation has rolled back": (given) => offerSlotDuringCancel(given, false),

  "a delivery that waits in an open batch is left out of it": aboutTime(async (given) => {
    const batches: number[][] = [];
    const outbox = given.outbox([
      receiver(OrderPlaced, "mail", (orders) => void batches.push(orders.map(({ orderId }) => orderId)), {
        batch: { max: 10, linger: { seconds: 5 } },
      }),
    ]);
    const [firstId] = await given.fire(outbox, order(1), order(2));
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.rows()).every(({ status }) => status === "claimed"), { what: "the claims" });
    assert.deepEqual(await cancelDeliveries(outbox, { eventIds: [firstId!], reason }), { cancelled: 1 });
    await waitFor(async () => (await given.rows()).every(({ completedAt }) => completedAt !== null), {
      what: "the batch",
    });
    assert.deepEqual([batches, await given.outcomes()], [[[2]], ["mail cancelled 0", "mail succeeded 1"]]);
  }),

  "no attempt starts after deliveries are cancelled at random": aboutTime(async (given) => {
    for (const seed of [1, 2, 3]) {
      assert.ok(await cancelAtRandom(given, seed) > 0, "No claimed delivery was cancelled");
      await given.database.clear();
    }
  }),

  "a task that is in its queue runs nothing": async (given) => {
    const messages: TaskMessage[] = [];
    const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void messages.push(message)) };
    const outbox = given.outbox([onOrder("mail", () => assert.fail("It ran"), { site: "task" })], { tasks });
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await cancelDeliveries(outbox, mail), { cancelled: 1 });
    assert.equal(await deliverTask(outbox, messages[0]!), null);
    assert.deepEqual(await given.outcomes(), ["mail cancelled 0"]);
  },

  "an eager attempt that fails is not retried": async (given) => {
    const gate = new FirstCallGate();
    const handler = (order: { orderId: number }) => gate.handler(order).then(() => Promise.reject(new Error("503")));
    const outbox = given.outbox([onOrder("mail", handler, { eager: true })]);
    const firing = given.fire(outbox, order());
    await gate.started;
    await cancelDeliveries(outbox, mail);
    gate.open();
    await firing;
    await backgroundWork(outbox);
    assert.deepEqual(await given.outcomes(), ["mail cancelled 1"]);
  },

  "if its worker dies, the next claim ends it without an attempt": async (given) => {
    const outbox = given.outbox([onOrder("mail", () => assert.fail("It ran"))]);
    await given.fire(outbox, order());
    await given.steal("mail");
    assert.deepEqual(await cancelDeliveries(outbox, mail), { cancelled: 1 });
    await pruneEvents(outbox);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 2 }) }), { cancelled: 1 });
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lastError], ["cancelled", 0, reason]);

    assert.equal(await requestCount(given), 1);
    await pruneEvents(outbox);
    assert.equal(await requestCount(given), 0);
  },

  "an ordering key stays taken until the cancelled attempt has ended": async (given) => {
    const Changed = event<{ orderId: number }>("orders.changed", { key: () => "customer" });
    const gate = new FirstCallGate();
    const outbox = given.outbox([receiver(Changed, "mail", async (order) => {
      await gate.handler(order);
      if (order.orderId === 1) throw new Error("503");
    }, { ordered: true })]);
    const [firstId] = await given.fire(outbox, Changed({ orderId: 1 }), Changed({ orderId: 2 }));
    const pass = deliverPending(outbox);
    await gate.started;
    await cancelDeliveries(outbox, { eventIds: [firstId!], reason });
    assert.deepEqual(await deliverPending(outbox), {});
    gate.open();
    await pass;
    await deliverPending(outbox);
    assert.deepEqual(await given.outcomes(), ["mail cancelled 1", "mail succeeded 1"]);
  },

  "a dead delivery keeps its error, and is not requeued": async (given) => {
    const outbox = given.outbox([failing("mail", { maxAttempts: 1 })]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await cancelDeliveries(outbox, mail), { cancelled: 1 });
    assert.deepEqual(await requeueDead(outbox, { receivers: ["mail"] }), { requeued: 0 });
    const row = await given.row();
    assert.deepEqual([row.status, row.lastError], ["cancelled", `Error: no luck\n${reason}`]);
  },

  "a receiver that cancels its own deliveries is still retried": async (given) => {
    const results: unknown[] = [];
    const cancelAndFail = async (key: string): Promise<void> => {
      results.push(await cancelDeliveries(outbox, { receivers: [key], reason }));
      throw new Error("503");
    };
    const outbox: Outbox = given.outbox([
      onOrder("mail", (order) => order.orderId === 1 ? cancelAndFail("mail") : undefined, {
        concurrency: 1,
        lane: "mail",
      }),
      receiver(OrderPlaced, "index", () => cancelAndFail("index"), { batch: {}, lane: "index" }),
    ]);
    await given.fire(outbox, order(1), order(2));
    await deliverPending(outbox, { lane: "mail" });
    await deliverPending(outbox, { lane: "index" });
    assert.deepEqual(results, [{ cancelled: 1 }, { cancelled: 0 }]);
    assert.deepEqual((await given.outcomes()).sort(), [
      "index failed 1",
      "index failed 1",
      "mail cancelled 0",
      "mail failed 1",
    ]);
  },

  "receivers that cancel each other in their transactions both commit": async (given) => {
    if (given.oneWriter || given.storage.capabilities.maxTransactions === 1) return;
    const bothOpen = Promise.withResolvers<void>();
    let opened = 0;
    const outbox = given.outbox(["mail", "sms"].map((key) =>
      onOrder(key, async (_, ctx) => {
        const tx = await ctx.transaction();
        await given.note(tx.client, key);
        if (++opened === 2) bothOpen.resolve();
        await bothOpen.promise;
        await cancelDeliveries(tx, { eventIds: [ctx.eventId], reason });
      })
    ));
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { concurrency: 2 }), { succeeded: 2 });
    assert.deepEqual(await given.notes(), ["mail", "sms"]);
  },
};
