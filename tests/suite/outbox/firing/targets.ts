import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  anyEvent,
  attributed,
  deliverPending,
  type DeliveryContext,
  fire,
  receiver,
  type ReceiverOptions,
  replayEvents,
  type TargetsFunction,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { onOrder, order, StockReserved } from "../samples.ts";

type Order = { orderId: number };

/** A fan-out receiver that records each delivery's context. */
function fanOut(
  targets: TargetsFunction<Order> | readonly string[],
  options: ReceiverOptions = {},
  handler: (target: string, ctx: DeliveryContext) => unknown = () => {},
) {
  const ran: string[] = [];
  const partners = onOrder("partners", (_, ctx) => {
    ran.push(ctx.target);
    return handler(ctx.target, ctx);
  }, { ...options, targets: Array.isArray(targets) ? () => targets : targets as TargetsFunction<Order> });
  return { partners, ran };
}

/** `"target status attempts"` of every delivery, in the order of their ids. */
async function byTarget(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ target, status, attempts }) => `${target} ${status} ${attempts}`);
}

export const targetCases: Cases = {
  "each target gets its own delivery": async (given) => {
    const { partners, ran } = fanOut(["a", "b", "c"]);
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    assert.deepEqual(await byTarget(given), ["a pending 0", "b pending 0", "c pending 0"]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
    assert.deepEqual(ran, ["a", "b", "c"]);
  },

  "too many or too long targets fail the fire and name the setting": async (given) => {
    const fireAt = (targets: string[], settings = {}) =>
      given.fire(given.outbox([fanOut(targets).partners], { settings }), order());
    await assert.rejects(fireAt(["x".repeat(65_537)]), /RangeError.*"partners".*maxTargetLength/);
    await assert.rejects(fireAt(upTo(100_001).map(String)), /RangeError.*maxTargets/);
    const limits = { maxTargets: 2, maxTargetLength: 2 };
    await assert.rejects(fireAt(["abc"], limits), /maxTargetLength/);
    await assert.rejects(fireAt(["a", "b", "c"], limits), /maxTargets/);
    await fireAt(["ab", "c", "c"], limits);
    assert.deepEqual(await byTarget(given), ["ab pending 0", "c pending 0"]);
  },

  "drops duplicates and keeps first-occurrence order": async (given) => {
    await given.fire(given.outbox([fanOut(["b", "a", "b", "A", "a"]).partners]), order());
    assert.deepEqual((await given.rows()).map(({ target }) => target), ["b", "a", "A"]);
  },

  "a renamed receiver drains its old key without getting new rows there": async (given) => {
    await given.fire(given.outbox([onOrder("stock.reserve")]), order());
    const old = onOrder("stock.reserve", () => {}, { targets: () => [] });
    const outbox = given.outbox([old, onOrder("inventory.reserve")]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    const rows = await given.rows();
    assert.deepEqual(rows.map(({ receiverKey }) => receiverKey), ["stock.reserve", "inventory.reserve"]);
  },

  "an empty list creates no row, wake or error": async (given) => {
    let wakes = 0;
    const storage = given.changed({ wake: () => Promise.resolve(void wakes++) });
    const outbox = given.outbox([fanOut([]).partners], { storage });
    await given.fire(outbox, order());
    assert.equal((await given.events()).length, 1);
    assert.deepEqual(await given.rows(), []);
    assert.equal(wakes, 0);
    assert.deepEqual(await deliverPending(outbox), {});
  },

  "accepts any iterable or a promise of one": async (given) => {
    const outbox = given.outbox([
      onOrder("set", () => {}, { targets: () => new Set(["a", "b"]) }),
      onOrder("generator", () => {}, {
        *targets() {
          yield "c";
        },
      }),
      onOrder("promise", async () => {}, {
        targets: () => Promise.resolve(["d"]),
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual((await given.rows()).map((row) => row.receiverKey + row.target), [
      "seta",
      "setb",
      "generatorc",
      "promised",
    ]);
  },

  "anything but a list of non-empty strings fails the fire": async (given) => {
    const wrong: [unknown, RegExp][] = [
      ["partner-1", /expected a list of strings, got string/],
      [undefined, /expected a list of strings, got undefined/],
      [null, /expected a list of strings, got null/],
      [{ a: 1 }, /expected a list of strings, got object/],
      [["a", 7], /each is a non-empty string, got 7/],
      [["a", null], /each is a non-empty string, got null/],
      [["a", {}], /each is a non-empty string, got object/],
      [["a", ""], /each is a non-empty string, got an empty one/],
      [["a\0b"], /one has a NUL or a lone surrogate/],
      [["\ud800"], /one has a NUL or a lone surrogate/],
    ];
    for (const [returned, message] of wrong) {
      const outbox = given.outbox([fanOut(() => returned as string[]).partners]);
      const error = await rejection(outbox.transaction((tx) => fire(tx, order())));
      assert.ok(error instanceof TypeError, String(error));
      assert.match(error.message, message);
      assert.match(error.message, /receiver "partners"/);
    }
    await given.nothing();
  },

  "targets runs in the firing transaction and sees its writes": async (given) => {
    const { partners } = fanOut(async (_, ctx) => {
      const { client } = await ctx.transaction();
      const rows = await given.database.execute(client, `select note from ${given.database.table("notes")}`);
      return rows.map((row) => String(row.note));
    });
    const outbox = given.outbox([partners]);
    await outbox.transaction(async (tx) => {
      await given.note(tx.client, "uncommitted");
      await fire(tx, order());
    });
    assert.deepEqual(await byTarget(given), ["uncommitted pending 0"]);
  },

  "an error in targets fails the fire and rolls everything back": async (given) => {
    const thrown = new Error("no directory");
    const { partners } = fanOut(() => {
      throw thrown;
    });
    const outbox = given.outbox([onOrder("stock"), partners]);
    const error = await rejection(outbox.transaction(async (tx) => {
      await given.note(tx.client, "change");
      await fire(tx, order());
    }));
    assert.equal(error, thrown);
    await given.nothing();
  },

  "keeps very long targets with a common prefix distinct": async (
    given,
  ) => {
    const common = "x".repeat(3000);
    // Random, since an index would hold a repeated letter compressed.
    const long = Array.from(
      { length: 157 },
      (_, i) => createHash("sha256").update(String(i)).digest("hex"),
    ).join("").slice(0, 10_000);
    const targets = [long, `${common}a`, `${common}b`];
    const { partners, ran } = fanOut([...targets, long, `${common}a`]);
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    assert.deepEqual((await given.rows()).map((row) => row.target), targets);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
    assert.deepEqual(ran, targets);
  },

  "stores the hash of each target, including the empty one": async (
    given,
  ) => {
    await given.fire(given.outbox([fanOut(["a"]).partners, onOrder("plain")]), order());
    const rows = await given.database.query(
      `select target, target_digest from ${given.database.table("deliveries")} order by target`,
    );
    const hex = rows.map(({ target_digest: digest }) => digest === null ? "" : hexOf(digest));
    assert.deepEqual(hex, ["", createHash("sha256").update("a").digest("hex")]);
  },

  "a dead target does not affect the others": async (given) => {
    const { partners, ran } = fanOut(["a", "b", "c"], { maxAttempts: 5 }, (target) => {
      if (target === "b") throw new Error("410 Gone");
    });
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 2, failed: 4, dead: 1 });
    const ended = (await byTarget(given)).sort();
    assert.deepEqual(ended, ["a succeeded 1", "b dead 5", "c succeeded 1"]);
    assert.deepEqual(ran.filter((target) => target === "b").length, 5);
  },

  "each target has its own backoff": async (given) => {
    let broken = true;
    const { partners } = fanOut(["a", "b"], { backoff: { base: { minutes: 1 }, cap: { minutes: 1 } } }, (target) => {
      if (broken && target === "a") throw new Error("no luck");
    });
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 1 });
    broken = false;
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 2 }) }), { succeeded: 1 });
  },

  "onFailure receives the target": async (given) => {
    const told: string[] = [];
    const { partners } = fanOut(["a", "b"], {
      onFailure: ({ target, status }) => void told.push(`${target} ${status}`),
    }, (target) => {
      if (target === "b") throw new Error("no luck");
    });
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(told, ["b failed"]);
  },

  "an eager fan-out attempts every target at the commit": async (given) => {
    const { partners, ran } = fanOut(["a", "b", "c"], { eager: true }, async (target, ctx) => {
      await given.note((await ctx.transaction()).client, target);
    });
    await given.fire(given.outbox([partners]), order());
    assert.deepEqual(ran.sort(), ["a", "b", "c"]);
    assert.deepEqual(await given.notes(), ["a", "b", "c"]);
    assert.deepEqual((await byTarget(given)).sort(), ["a succeeded 1", "b succeeded 1", "c succeeded 1"]);
  },

  "an eager fan-out respects the storage's concurrency limit": async (given) => {
    let running = 0;
    let most = 0;
    const { partners } = fanOut(upTo(5).map(String), { eager: true }, async () => {
      most = Math.max(most, ++running);
      for (let i = 0; i < 20; i++) await Promise.resolve();
      running--;
    });
    await given.fire(given.outbox([partners]), order());
    assert.ok(most >= 1 && most <= given.storage.capabilities.maxConcurrency, `${most} at a time`);
  },

  "a plain receiver beside a fan-out keeps its one row without a target": async (given) => {
    const outbox = given.outbox([fanOut(["a", "b"]).partners, onOrder("stock")]);
    await given.fire(outbox, order());
    const rows = await given.rows();
    assert.deepEqual(rows.map((row) => [row.receiverKey, row.target]), [
      ["partners", "a"],
      ["partners", "b"],
      ["stock", ""],
    ]);
  },

  "adding targets leaves existing deliveries without one": async (given) => {
    await given.fire(given.outbox([onOrder("partners")]), order(1));
    const { partners, ran } = fanOut(["a"]);
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order(2));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(ran, ["", "a"]);
  },

  "removing targets keeps those of existing deliveries": async (
    given,
  ) => {
    await given.fire(given.outbox([fanOut(["a", "b"]).partners]), order());
    const ran: string[] = [];
    const outbox = given.outbox([onOrder("partners", (_, ctx) => ran.push(ctx.target))]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(ran, ["a", "b"]);
  },

  "the targets context has the event, attempt 1 and no target": async (given) => {
    const told: unknown[] = [];
    const { partners } = fanOut((payload, ctx) => {
      const { eventId, eventName, version, attempt, target, deliveryId, receiverKey } = ctx;
      told.push({ payload, eventId, eventName, version, attempt, target, deliveryId, receiverKey });
      told.push({ actor: ctx.actor, scope: ctx.scope, correlationId: ctx.correlationId });
      return ["a"];
    });
    const outbox = given.outbox([partners]);
    const [eventId] = await attributed(
      { actor: "user:42", correlationId: "chain", facts: { ip: "192.0.2.1" } },
      () => given.fire(outbox, order(7)),
    );
    assert.deepEqual(told, [
      {
        payload: { orderId: 7 },
        eventId,
        eventName: "orders.placed",
        version: 1,
        attempt: 1,
        target: "",
        deliveryId: "",
        receiverKey: "partners",
      },
      { actor: "user:42", scope: { ip: "192.0.2.1" }, correlationId: "chain" },
    ]);
  },

  "targets sees the same frozen payload as receivers": async (given) => {
    const { partners } = fanOut((payload) => {
      assert.throws(() => {
        (payload as { orderId: number }).orderId = 2;
      }, TypeError);
      return [String(payload.orderId)];
    });
    await given.fire(given.outbox([partners]), order(1));
    assert.deepEqual(await byTarget(given), ["1 pending 0"]);
  },

  "a fan-out of a thousand is one fire": async (given) => {
    const { partners, ran } = fanOut(upTo(1000).map((n) => `partner-${n}`));
    const outbox = given.outbox([partners]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1000 });
    assert.deepEqual(ran, upTo(1000).map((n) => `partner-${n}`));
  },

  "rejects a replay that would deadlock on the caller's transaction": async (given) => {
    const { partners } = fanOut(["a"]);
    const outbox = given.outbox([partners]);
    const ids = await given.fire(outbox, order());
    await outbox.transaction(async () => {
      const replay = replayEvents(outbox, ids);
      if (given.oneWriter) await assert.rejects(replay, /Cannot replay events.*wait for itself/);
      else assert.deepEqual(await replay, { reopened: 0, added: 0 });
    });
  },
};

export const anyEventCases: Cases = {
  "a wildcard receiver can filter events with targets": async (given) => {
    const ran: string[] = [];
    const hooks = receiver(anyEvent, "webhooks", (_, ctx) => ran.push(`${ctx.eventName} ${ctx.target}`), {
      targets: (_, ctx) => ctx.eventName === "orders.placed" ? ["a", "b"] : [],
    });
    const outbox = given.outbox([hooks], { events: [order().definition, StockReserved] });
    await given.fire(outbox, StockReserved({ orderId: 1 }), order());
    assert.deepEqual(await byTarget(given), ["a pending 0", "b pending 0"]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(ran, ["orders.placed a", "orders.placed b"]);
  },

  "a wildcard receiver without targets gets every event and its name": async (given) => {
    const heard: unknown[] = [];
    const audit = receiver(anyEvent, "audit", (payload, ctx) => heard.push([ctx.eventName, payload]));
    const outbox = given.outbox([audit], { events: [order().definition, StockReserved] });
    await given.fire(outbox, order(1), StockReserved({ orderId: 2 }));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(heard, [["orders.placed", { orderId: 1 }], ["stock.reserved", { orderId: 2 }]]);
  },

  "a wildcard receiver can be inline or on-commit": async (given) => {
    const heard: string[] = [];
    const outbox = given.outbox([
      receiver(anyEvent, "inline", (_, ctx) => heard.push(`inline ${ctx.eventName}`), { mode: "inline" }),
      receiver(anyEvent, "after", (_, ctx) => heard.push(`after ${ctx.eventName}`), { mode: "on-commit" }),
    ], { events: [order().definition] });
    await given.fire(outbox, order());
    assert.deepEqual(heard, ["inline orders.placed", "after orders.placed"]);
  },
};

function hexOf(digest: unknown): string {
  if (typeof digest === "string") return digest;
  return [...new Uint8Array(digest as ArrayBuffer)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
