import assert from "node:assert/strict";
import {
  type BatchContext,
  DatabaseUnreachable,
  deliverOne,
  deliverPending,
  event,
  fire,
  lazy,
  LeaseLost,
  PermanentFailure,
  receiver,
  ReceiverTimeout,
  RetryAfter,
} from "../../../../mod.ts";
import { replaceReceiver } from "../../../../src/testing/replace_receiver.ts";
import { noteAll, onOrders, type Order, recorder } from "./batching.ts";
import { type Cases, later, rejection, upTo } from "../given.ts";
import { onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";
import { ManualTimeout } from "../../../support/manual_time.ts";

export const batchCases: Cases = {
  "passes due deliveries in ordered, size-limited batches alongside other receivers": async (given) => {
    const { batches, recording } = recorder({ batch: { max: 3 } });
    const outbox = given.outbox([recording, onOrder("mail")]);
    await given.fire(outbox, ...upTo(7).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 14 });
    assert.deepEqual(batches, [[1, 2, 3], [4, 5, 6], [7]]);
  },

  "each delivery has a context of its own": async (given) => {
    const seen: unknown[] = [];
    const outbox = given.outbox([
      onOrders((_, { receiverKey, deliveries }) => {
        for (const { eventId, deliveryId, attempt, target } of deliveries) {
          seen.push([eventId, deliveryId, attempt, target]);
        }
        assert.equal(receiverKey, "stock");
      }, { targets: () => ["north", "south"] }),
    ]);
    const [id] = await given.fire(outbox, order());
    await deliverPending(outbox);
    const [north, south] = await given.rows();
    assert.deepEqual(seen, [[id, north!.id, 1, "north"], [id, south!.id, 1, "south"]]);
  },

  "records an item's failure separately and calls onFailure": async (given) => {
    const told: string[] = [];
    const outbox = given.outbox([
      onOrders((_, ctx) => {
        ctx.fail(1, new Error("no luck"));
        ctx.fail(2, new PermanentFailure("no such product"));
      }, { onFailure: ({ deliveryId, error }) => told.push(`${deliveryId} ${error}`) }),
    ]);
    await given.fire(outbox, ...upTo(4).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, failed: 1, dead: 1 });
    const rows = await given.rows();
    assert.deepEqual(rows.map(({ status }) => status), ["succeeded", "failed", "dead", "succeeded"]);
    assert.deepEqual(
      told.sort(),
      [
        `${rows[1]!.id} Error: no luck`,
        `${rows[2]!.id} PermanentFailure: no such product`,
      ].sort(),
    );
  },

  "a throw fails and retries every item": async (given) => {
    let runs = 0;
    const { batches, recording } = recorder({}, () => {
      if (++runs === 1) throw new Error("no luck");
    });
    const outbox = given.outbox([recording]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { failed: 2 });
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 2 });
    assert.deepEqual(batches, [[1, 2], [1, 2]]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 2", "stock succeeded 2"]);
  },

  "each item's last attempt runs alone": async (given) => {
    const { batches, recording } = recorder({ maxAttempts: 2 }, async (orders, ctx) => {
      await noteAll(given, orders, ctx);
      if (orders.some(({ orderId }) => orderId === 2)) throw new Error("no luck");
    });
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { failed: 3 });
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 2, dead: 1 });
    assert.deepEqual(batches, [[1, 2, 3], [1], [2], [3]]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 2", "stock dead 2", "stock succeeded 2"]);
    assert.deepEqual(await given.notes(), ["1", "3"]);
  },

  "a bad payload holds up the rest of its batch for only four attempts": async (given) => {
    const { batches, recording } = recorder({}, (orders) => {
      if (orders.some(({ orderId }) => orderId === 2)) throw new Error("no luck");
    });
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    for (const hours of upTo(5)) await deliverPending(outbox, { now: later({ hours }) });
    assert.deepEqual(batches.map((batch) => batch.length), [3, 3, 3, 3, 1, 1, 1]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 5", "stock failed 5", "stock succeeded 5"]);
  },

  "one transaction carries the work and every acknowledgement": async (given) => {
    let opened = 0;
    const storage = given.changed({
      acknowledgeAll: (...asked) => {
        opened++;
        return given.storage.acknowledgeAll(...asked);
      },
    });
    const outbox = given.outbox([onOrders((orders, ctx) => noteAll(given, orders, ctx))], { storage });
    await given.fire(outbox, ...upTo(5).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 5 });
    assert.deepEqual([await given.notes(), opened], [["1 2 3 4 5"], 1]);
  },

  "an item's failure commits with the others, and a savepoint rolls back its writes": async (
    given,
  ) => {
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        const tx = await ctx.transaction();
        for (const [index, { orderId }] of orders.entries()) {
          await tx.savepoint(async ({ client }) => {
            await given.note(client, `order ${orderId}`);
            if (orderId === 2) throw new Error("no luck");
          }).catch((error) => ctx.fail(index, error));
        }
      }),
    ]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, failed: 1 });
    assert.deepEqual(await given.notes(), ["order 1", "order 3"]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "stock failed 1", "stock succeeded 1"]);
  },

  "throwing or failing every item rolls back all work": async (given) => {
    for (const end of ["throw", "fail"]) {
      const outbox = given.outbox([
        onOrders(async (orders, ctx) => {
          await noteAll(given, orders, ctx);
          if (end === "throw") throw new Error("no luck");
          for (const index of orders.keys()) ctx.fail(index, new Error("no luck"));
        }),
      ]);
      await given.fire(outbox, order(1), order(2));
      assert.deepEqual(await deliverPending(outbox), { failed: 2 }, end);
      assert.deepEqual(await given.notes(), [], end);
    }
  },

  "a caught statement error fails all remaining items": async (given) => {
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        await noteAll(given, orders, ctx);
        await given.fail((await ctx.transaction()).client).catch(() => {});
        ctx.fail(0, new PermanentFailure("no such product"));
      }),
    ]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { dead: 1, failed: 2 });
    assert.deepEqual(await given.notes(), []);
    assert.equal((await given.rows())[0]!.lastError, "PermanentFailure: no such product");
  },

  "losing the connection at commit records nothing, and all leases lapse": async (given) => {
    const storage = given.changed({
      acknowledgeAll: async (...asked) => {
        const opened = await given.storage.acknowledgeAll(...asked);
        const lose = async () => {
          await opened?.abandon();
          throw new Error("the connection was lost");
        };
        return opened && { tx: opened.tx, abandon: () => opened.abandon(), finish: lose, finishAll: lose };
      },
    });
    const outbox = given.outbox([onOrders((orders, ctx) => noteAll(given, orders, ctx))], { storage });
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await given.outcomes(), ["stock claimed 0", "stock claimed 0"]);
    assert.deepEqual(await given.notes(), []);
  },

  "attempts do not count if the database is down when the transaction opens": async (given) => {
    const away = new DatabaseUnreachable("open a receiver's transaction", "here", new Error("away"));
    const storage = given.changed({ acknowledgeAll: () => Promise.reject(away) });
    const outbox = given.outbox([onOrders((orders, ctx) => noteAll(given, orders, ctx))], { storage });
    await given.fire(outbox, order(1), order(2));
    await deliverPending(outbox);
    assert.deepEqual(await given.outcomes(), ["stock pending 0", "stock pending 0"]);
  },

  "one lost claim prevents the transaction and releases the rest uncounted": async (given) => {
    const errors: Error[] = [];
    const { batches, recording } = recorder({}, async (orders, ctx) => {
      if (errors.length === 0) await given.steal("stock");
      await noteAll(given, orders, ctx).catch((error) => errors.push(error));
    });
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.ok(errors[0] instanceof LeaseLost, String(errors[0]));
    const taken = (await given.rows()).findIndex(({ claimedBy }) => claimedBy === "thief");
    assert.deepEqual(batches, [[1, 2, 3], [1, 2, 3].filter((n) => n !== taken + 1)]);
    assert.deepEqual((await given.rows()).map(({ attempts }) => attempts), [1, 1, 1].with(taken, 0));
    assert.deepEqual(await given.notes(), [batches[1]!.join(" ")]);
  },

  "without a transaction, records every item except the lost one": async (given) => {
    const outbox = given.outbox([onOrders(() => given.steal("stock"))]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    const taken = (await given.rows()).filter(({ claimedBy }) => claimedBy === "thief");
    assert.deepEqual(taken.map(({ status, attempts }) => [status, attempts]), [["claimed", 0]]);
  },

  "a timeout fails all items, rolls back and aborts the signal": async (given) => {
    using timeout = new ManualTimeout();
    const reasons: unknown[] = [];
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        ctx.signal.addEventListener("abort", () => reasons.push(ctx.signal.reason));
        await noteAll(given, orders, ctx);
        await timeout.hang();
      }, { timeout: timeout.duration }),
    ]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { failed: 2 });
    assert.deepEqual(await given.notes(), []);
    assert.equal(reasons.length, 1);
    assert.ok(reasons[0] instanceof ReceiverTimeout);
  },

  "a delivery that lapsed before runs alone": async (given) => {
    const { batches, recording } = recorder();
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(4).map(order));
    const receivers = [{ key: "stock", leaseMs: 1 }];
    const [lapsed] = await given.storage.claim({ worker: "dead", receivers, limit: 1 });
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { succeeded: 4 });
    const alone = (await given.rows()).findIndex(({ id }) => id === lapsed!.fence.id) + 1;
    assert.ok(batches.some((batch) => batch.length === 1 && batch[0] === alone), JSON.stringify(batches));
    assert.deepEqual(batches.flat().sort(), [1, 2, 3, 4]);
  },

  "an ordered batch holds only the oldest delivery of each key": async (given) => {
    const Keyed = event<{ key: string; n: number }>("keyed", { key: ({ key }) => key });
    const batches: string[][] = [];
    const outbox = given.outbox([
      receiver(Keyed, "stock", (events) => void batches.push(events.map(({ key, n }) => `${key}${n}`).sort()), {
        ordered: true,
        batch: {},
      }),
    ]);
    await given.fire(outbox, ...upTo(3).flatMap((n) => [Keyed({ key: "a", n }), Keyed({ key: "b", n })]));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 6 });
    assert.deepEqual(batches, [["a1", "b1"], ["a2", "b2"], ["a3", "b3"]]);
  },

  "an event fired for an item commits with the batch and has that item as its cause": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        for (const [index, { orderId }] of orders.entries()) {
          await fire(ctx.deliveries[index]!, StockReserved({ orderId }));
        }
      }),
      receiver(StockReserved, "next", ({ orderId }) => ran.push(orderId), { mode: "on-commit" }),
    ]);
    const ids = await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    const children = await given.storage.findEvents({ name: "stock.reserved" });
    assert.deepEqual(children.map(({ causationId }) => causationId), ids);
    assert.deepEqual(ran, [1, 2]);
  },

  "a fire that is not awaited commits with the batch": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrders((orders, ctx) => {
        for (const [index, { orderId }] of orders.entries()) {
          void fire(ctx.deliveries[index]!, StockReserved({ orderId }));
        }
      }),
      receiver(StockReserved, "next", ({ orderId }) => ran.push(orderId), { mode: "on-commit" }),
    ]);
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.equal((await given.storage.findEvents({ name: "stock.reserved" })).length, 2);
    assert.deepEqual(ran, [1, 2]);
  },

  "aroundDelivery wraps each item and can exclude it": async (given) => {
    const { batches, recording } = recorder();
    const around: string[] = [];
    const outbox = given.outbox([recording], {
      aroundDelivery: async (ctx, next) => {
        const { orderId } = JSON.parse((await given.storage.findEvents({ ids: [ctx.eventId] }))[0]!.payload);
        if (orderId === 2) throw new Error("not today");
        around.push(`${orderId} begins`);
        await next();
        around.push(`${orderId} ends`);
      },
    });
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, failed: 1 });
    assert.deepEqual(batches, [[1, 3]]);
    assert.deepEqual(around.sort(), ["1 begins", "1 ends", "3 begins", "3 ends"]);
  },

  "a hook cannot open the batch's transaction": async (given) => {
    const outbox = given.outbox([onOrders(() => {})], {
      aroundDelivery: async (ctx, next) => {
        await ctx.transaction();
        await next();
      },
    });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.match((await given.row()).lastError!, /^TypeError: Cannot open the transaction of a batch for delivery/);
  },

  "excludes undecodable deliveries": async (given) => {
    const { batches, recording } = recorder();
    const outbox = given.outbox([recording]);
    const [, id] = await given.fire(outbox, ...upTo(3).map(order));
    await given.database.query(
      `update ${given.database.table("events")} set name = 'orders.unknown' where id = '${id}'`,
    );
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(batches, [[1, 3]]);
  },

  "takes part in a caller's transaction": async (given) => {
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        await noteAll(given, orders, ctx);
        ctx.fail(0, new Error("no luck"));
      }),
    ]);
    await given.fire(outbox, ...upTo(3).map(order));
    const undo = new Error("undo");
    await assert.rejects(
      outbox.transaction(async (tx) => {
        assert.deepEqual(await deliverPending(tx), { succeeded: 2, failed: 1 });
        throw undo;
      }),
      undo,
    );
    assert.deepEqual(await given.notes(), []);
    await outbox.transaction((tx) => deliverPending(tx));
    assert.deepEqual(await given.notes(), ["1 2 3"]);
    assert.deepEqual(await given.outcomes(), ["stock failed 1", "stock succeeded 1", "stock succeeded 1"]);
  },

  "deliverOne passes a batch of one, also to a lazy handler": async (given) => {
    const batches: Order[][] = [];
    const load = () => Promise.resolve({ default: (orders: Order[], _: BatchContext) => void batches.push(orders) });
    const outbox = given.outbox([receiver(OrderPlaced, "stock", lazy(load), { batch: {} })]);
    await given.fire(outbox, order(1), order(2));
    const [, second] = await given.rows();
    assert.equal(await deliverOne(outbox, second!.id), "succeeded");
    assert.deepEqual(batches, [[{ orderId: 2 }]]);
  },

  "tests can replace the handler": async (given) => {
    const { batches, recording } = recorder();
    const outbox = given.outbox([recording]);
    await given.fire(outbox, order(1), order(2));
    using _broken = replaceReceiver(outbox, "stock", (orders: Order[], ctx: BatchContext) => {
      ctx.fail(orders.length - 1, new Error("no luck"));
    });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1, failed: 1 });
    assert.deepEqual(batches, []);
  },

  "the context rejects an invalid index and late calls": async (given) => {
    let late: BatchContext | undefined;
    const errors: unknown[] = [];
    const outbox = given.outbox([
      onOrders((_, ctx) => {
        late = ctx;
        for (const index of [-1, 1, 0.5]) {
          try {
            ctx.fail(index, new Error("no luck"));
          } catch (error) {
            errors.push(error);
          }
        }
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.ok(errors.length === 3 && errors.every((error) => error instanceof RangeError));
    assert.throws(() => late!.fail(0, new Error("late")), /the receiver has returned/);
    assert.match(String(await rejection(late!.transaction())), /the receiver has returned/);
  },

  "a deferral prevents the next batch from running": async (given) => {
    const { batches, recording } = recorder(
      { batch: { max: 2 }, giveUpAfter: { days: 1 } },
      (_, ctx) => ctx.fail(1, new RetryAfter({ minutes: 5 }, { counts: false })),
    );
    const outbox = given.outbox([recording]);
    await given.fire(outbox, ...upTo(4).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1, failed: 1 });
    assert.deepEqual(batches, [[1, 2]]);
  },
};
