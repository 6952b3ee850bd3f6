import assert from "node:assert/strict";
import { z } from "zod";
import { event, fire, joinTransaction, receiver } from "../../../mod.ts";
import { assertFired } from "../../../src/testing/assert_fired.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { type Cases, later, upTo } from "./given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "./samples.ts";
import { TRANSACTION_ENDED } from "../../support/database_errors.ts";

export const drainCases: Cases = {
  "it skips the backoff, so that one call reaches the dead letter": async (given) => {
    const options = { maxAttempts: 4, backoff: { base: { hours: 1 }, cap: { hours: 1 } } };
    const outbox = given.outbox([failing("mail", options), onOrder("stock")]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { failed: 3, dead: 1, succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["mail dead 4", "stock succeeded 1"]);
  },

  "drains child events too": async (given) => {
    const outbox = given.outbox([
      onOrder("again", ({ orderId }, ctx) => orderId < 5 ? fire(ctx, order(orderId + 1)) : undefined),
    ]);
    await given.fire(outbox, order(1));
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 5 });
  },

  "an empty outbox is drained": async (given) => {
    assert.deepEqual(await drainOutbox(given.outbox([onOrder("stock")])), {});
  },

  "now moves the claims, and not the receiver's clock": async (given) => {
    const seen: number[] = [];
    const outbox = given.outbox([onOrder("stock", (_, ctx) => seen.push(Date.now(), ctx.dueAt.getTime()))]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: -1 }) }), {});
    assert.deepEqual(await drainOutbox(outbox, { now: { epochMilliseconds: later({ hours: 48 }).getTime() } }), {
      succeeded: 1,
    });
    given.assertNow(seen[0]!);
    given.assertNow(seen[1]!);
  },

  "skips a scheduled row until it is due": async (given) => {
    const due = later({ hours: 48 });
    const outbox = given.outbox([onOrder("stock"), onOrder("expire")]);
    await given.fire(outbox, order());
    const { table, query } = given.database;
    const at = given.hasIntegerTimes ? String(due.getTime() * 1000) : `'${due.toISOString()}'`;
    const set = `update ${table("deliveries")} set due_at = ${at}, available_at = ${at} where receiver_key = 'expire'`;
    await query(set);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 47 }) }), {});
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 49 }) }), { succeeded: 1 });
  },

  "a signal ends it": async (given) => {
    const stop = new AbortController();
    const outbox = given.outbox([onOrder("stock", () => stop.abort())]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await drainOutbox(outbox, { signal: stop.signal }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "stock pending 0", "stock pending 0"]);
  },
};

export const assertFiredCases: Cases = {
  "returns decoded payloads in order": async (given) => {
    const Placed = event("orders.placed", {
      schema: z.object({ at: z.iso.date().transform((text) => new Date(text)) }),
    });
    const outbox = given.outbox([receiver(Placed, "stock", () => {})]);
    await given.fire(outbox, Placed({ at: "2020-01-02" }), Placed({ at: "2020-01-03" }));
    const fired = await assertFired(outbox, Placed);
    assert.deepEqual(fired.map(({ at }) => at.getUTCDate()), [2, 3]);
  },

  "times must be met exactly": async (given) => {
    const outbox = given.outbox([onOrder("stock")], { events: [StockReserved] });
    await given.fire(outbox, order(1), order(2));
    assert.equal((await assertFired(outbox, OrderPlaced, { times: 2 })).length, 2);
    assert.deepEqual(await assertFired(outbox, StockReserved, { times: 0 }), []);
    for (const times of [0, 1, 3]) {
      await assert.rejects(assertFired(outbox, OrderPlaced, { times }), { name: "AssertionError", message: /2 times/ });
    }
  },

  "fails for an unfired event and lists the fired ones": async (given) => {
    const outbox = given.outbox([onOrder("stock")], { events: [StockReserved] });
    await assert.rejects(assertFired(outbox, OrderPlaced), { name: "AssertionError", message: /nothing was fired/ });
    await given.fire(outbox, order(1), order(2));
    await assert.rejects(assertFired(outbox, StockReserved), {
      name: "AssertionError",
      message: /"stock\.reserved".*at least once.*"orders\.placed" \(2\)/,
    });
  },

  "ignores rolled-back events": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await assert.rejects(
      outbox.transaction(async (tx) => {
        await fire(tx, order());
        throw new Error("undo");
      }),
      { message: "undo" },
    );
    await assert.rejects(assertFired(outbox, OrderPlaced), { name: "AssertionError" });
  },

  "fails on an undecodable payload": async (given) => {
    await given.fire(given.outbox([onOrder("stock")]), order());
    const Stricter = event("orders.placed", { schema: z.object({ orderId: z.string() }) });
    const outbox = given.outbox([], { events: [Stricter] });
    await assert.rejects(assertFired(outbox, Stricter), { name: "AssertionError", message: /cannot be decoded/ });
  },

  "an event that is not declared here is refused": async (given) => {
    await assert.rejects(assertFired(given.outbox([onOrder("stock")]), StockReserved), TypeError);
    await assert.rejects(assertFired(given.outbox([]), undefined as never), TypeError);
  },
};

const ROLL_BACK = new Error("the test is over");

export const rolledBackTestCases: Cases = {
  "assertFired and drainOutbox see a transaction's events, and leave nothing": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }, ctx) => {
        await given.note((await ctx.transaction()).client, "reserved");
        await fire(ctx, StockReserved({ orderId }));
      }),
      failing("mail", { maxAttempts: 3 }),
      onOrder("remind", () => {}, { due: { hours: 1 } }),
    ], { events: [StockReserved] });
    const test = outbox.transaction(async (tx) => {
      await fire(tx, order(7));
      await assert.rejects(assertFired(tx, StockReserved), /fired events: "orders\.placed" \(1\)/);
      assert.deepEqual(await drainOutbox(tx), { succeeded: 1, failed: 2, dead: 1 });
      assert.deepEqual(await assertFired(tx, StockReserved), [{ orderId: 7 }]);
      assert.deepEqual(await drainOutbox(tx, { now: later({ hours: 2 }) }), { succeeded: 1 });
      throw ROLL_BACK;
    });
    await assert.rejects(test, ROLL_BACK);
    await given.nothing();
  },

  "a joined transaction works too, except that MySQL cannot deliver in one": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const test = given.database.begin(async (client) => {
      const tx = joinTransaction(outbox, client);
      await fire(tx, order(7));
      assert.deepEqual(await assertFired(tx, OrderPlaced), [{ orderId: 7 }]);
      if (given.dialect === "mysql") await assert.rejects(drainOutbox(tx), /use outbox\.transaction/);
      else assert.deepEqual(await drainOutbox(tx), { succeeded: 1 });
      throw ROLL_BACK;
    });
    await assert.rejects(test, ROLL_BACK);
    assert.deepEqual(await drainOutbox(outbox), {});
    await given.nothing();
  },

  "an uncommitted delivery is not sent to a task queue": async (given) => {
    const sent: unknown[] = [];
    const tasks = { enqueue: (message: unknown) => Promise.resolve(void sent.push(message)) };
    const outbox = given.outbox([onOrder("render", () => {}, { site: "task" })], { tasks });
    await outbox.transaction(async (tx) => {
      await fire(tx, order());
      await drainOutbox(tx, { now: later({ hours: 1 }) });
    });
    assert.deepEqual([sent, await given.outcomes()], [[], ["render pending 0"]]);
  },

  "an ended transaction is refused": async (given) => {
    const ended = await given.outbox([onOrder("stock")]).transaction((tx) => tx);
    await assert.rejects(assertFired(ended, OrderPlaced, { times: 0 }), TRANSACTION_ENDED);
    await assert.rejects(drainOutbox(ended), TRANSACTION_ENDED);
  },
};
