import assert from "node:assert/strict";
import {
  deadDeliveries,
  deliverOne,
  deliverPending,
  deliverTask,
  erase,
  event,
  failedDeliveries,
  fire,
  NoLongerNeeded,
  type Outbox,
  receiver,
  replayDeliveries,
  showEvent,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";

const paid = new NoLongerNeeded("the order is paid");

function assertQuiet({ logs }: Given): void {
  assert.deepEqual([logs.lines("warning"), logs.lines("error")], [[], []]);
}

export const noLongerNeededCases: Cases = {
  "rolls back, records the attempt and its reason, and reports no failure": async (given) => {
    const told: unknown[] = [];
    const outbox = given.outbox([
      onOrder("remind", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "undone");
        await fire(ctx, StockReserved({ orderId: 1 }));
        throw paid;
      }, { maxAttempts: 1, onFailure: (failure) => told.push(failure) }),
      onOrder("mail"),
      receiver(StockReserved, "undone", () => {}),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { cancelled: 1, succeeded: 1 });
    const [row] = await given.storage.findDeliveries({ receiverKey: "remind" });
    const { deliveries } = (await showEvent(outbox, row!.eventId))!;
    const { status, attempts, lastError, failures = [] } = deliveries.find(({ id }) => id === row!.id)!;
    assert.deepEqual([status, attempts, lastError, failures], [
      "cancelled",
      1,
      "NoLongerNeeded: the order is paid",
      [],
    ]);
    assert.deepEqual([await failedDeliveries(outbox), await deadDeliveries(outbox)], [[], []]);
    assert.deepEqual([await given.notes(), told], [[], []]);
    assertQuiet(given);
  },

  "releases its ordering key, and can be restored": async (given) => {
    const Step = event<{ step: number }>("steps.taken", { key: () => "one" });
    const ran: number[] = [];
    const outbox = given.outbox([
      receiver(Step, "ship", ({ step }) => {
        if (ran.push(step) === 1) throw paid;
      }, { ordered: true, onDead: "block" }),
    ]);
    await given.fire(outbox, Step({ step: 1 }), Step({ step: 2 }));
    assert.deepEqual(await deliverPending(outbox), { cancelled: 1, succeeded: 1 });
    await replayDeliveries(outbox, { receivers: ["ship"], status: "cancelled" });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(ran, [1, 2, 1]);
  },

  "masks private values in the reason, keeps it out of logs, and erases it": async (given) => {
    const SignedUp = event<{ email: string }>("users.signed_up", { private: ["email"] });
    const outbox = given.outbox([
      receiver(SignedUp, "welcome", ({ email }) => Promise.reject(new NoLongerNeeded(`${email} has left`))),
    ], { settings: { logErrorDetails: true } });
    await given.fire(outbox, SignedUp({ email: "ann@example.com" }));
    await deliverPending(outbox);
    const { lastError, eventId } = await given.row();
    assert.equal(lastError, "NoLongerNeeded: [private] has left");
    assert.doesNotMatch(given.logs.everything, /has left/);
    await erase(outbox, { eventIds: [eventId] });
    assert.doesNotMatch((await given.row()).lastError!, /has left/);
  },

  "cancels one target only": async (given) => {
    const outbox = given.outbox([
      onOrder("hooks", (_, ctx) => {
        if (ctx.target === "left") throw paid;
      }, { targets: () => ["left", "stayed"] }),
    ]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { cancelled: 2, succeeded: 2 });
  },

  "cancels one member of a batch": async (given) => {
    const outbox = given.outbox([
      receiver(OrderPlaced, "one", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "kept");
        ctx.fail(1, paid);
      }, { batch: { max: 3 } }),
    ]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { cancelled: 1, succeeded: 2 });
    assert.deepEqual(await given.notes(), ["kept"]);
    assertQuiet(given);
  },

  "works in an eager attempt, deliverOne and a task worker": async (given) => {
    const messages: TaskMessage[] = [];
    const outbox = given.outbox([
      failing("eager", { eager: true }, paid),
      failing("one", {}, paid),
      failing("task", { site: "task" }, paid),
    ], { tasks: { enqueue: (message) => Promise.resolve(void messages.push(message)) } });
    await given.fire(outbox, order());
    const [one] = await given.storage.findDeliveries({ receiverKey: "one" });
    assert.equal(await deliverOne(outbox, one!.id), "cancelled");
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal(await deliverTask(outbox, messages[0]!), "cancelled");
    assert.deepEqual(await given.outcomes(), ["eager cancelled 1", "one cancelled 1", "task cancelled 1"]);
    assertQuiet(given);
  },

  "reaches middleware, which may also throw it": async (given) => {
    const seen: unknown[] = [];
    const outbox = given.outbox([failing("remind", {}, paid), onOrder("skipped", () => void seen.push("ran"))], {
      aroundDelivery: (ctx, next) => {
        if (ctx.receiverKey === "skipped") throw new NoLongerNeeded();
        return next().catch((error) => Promise.reject(seen[seen.length] = error));
      },
    });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { cancelled: 2 });
    assert.deepEqual(seen, [paid]);
    assertQuiet(given);
  },

  "cancels after ctx.acknowledge only if that was rolled back": async (given) => {
    const outbox: Outbox = given.outbox([
      onOrder("stock", async ({ orderId }, ctx) => {
        await outbox.transaction(async (tx) => {
          await given.note(tx.client, `order ${orderId}`);
          await ctx.acknowledge(tx);
          if (orderId === 1) throw paid;
        });
        throw paid;
      }),
    ]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { cancelled: 1, succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock cancelled 1", "stock succeeded 1"]);
    assert.deepEqual(await given.notes(), ["order 2"]);
    assertQuiet(given);
  },

  "ends an on-commit receiver quietly": async (given) => {
    await given.fire(given.outbox([failing("cache", { mode: "on-commit" }, paid)]), order());
    assertQuiet(given);
  },

  "is an error in an inline receiver, and does not cancel the delivery that fired": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", (_, ctx) => fire(ctx, StockReserved({ orderId: 1 })), { maxAttempts: 1 }),
      receiver(StockReserved, "check", () => Promise.reject(paid), { mode: "inline" }),
    ]);
    const error = await rejection(given.fire(outbox, StockReserved({ orderId: 1 })));
    assert.match(String(error), /^TypeError: Cannot cancel inline receiver "check": it has no delivery\. Return/);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { dead: 1 });
  },
};
