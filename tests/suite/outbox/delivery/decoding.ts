import assert from "node:assert/strict";
import { z } from "zod";
import {
  anyEvent,
  checkOutbox,
  deliverPending,
  type DeliveryCounts,
  event,
  type Outbox,
  publish,
  receiver,
  requeueDead,
} from "../../../../mod.ts";
import { assertFired } from "../../../../src/testing/assert_fired.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import type { ManualClock } from "../../../../src/testing/manual_clock.ts";
import { inProcessBroker } from "../../../../src/testing/mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, later } from "../given.ts";
import { onOrder, order } from "../samples.ts";

const loose = event<{ orderId: unknown }>("orders.placed");
const strict = event("orders.placed", { schema: z.object({ orderId: z.int() }) });

const V2 = event<{ orderId: number }>("orders.placed", { version: 2 });

/** An outbox whose clock starts slightly after the events fired on the database clock. */
function laterOn(...args: Parameters<typeof clocked>): ReturnType<typeof clocked> {
  const process = clocked(...args);
  process.clock.advance({ seconds: 1 });
  return process;
}

/** Simulates a process that polls every 30 seconds. */
async function meeting(outbox: Outbox, clock: ManualClock, { minutes }: { minutes: number }): Promise<DeliveryCounts> {
  const sum: DeliveryCounts = {};
  for (let half = 0; half < minutes * 2; half++) {
    clock.advance({ seconds: 30, milliseconds: 1 });
    Object.assign(sum, await deliverPending(outbox));
  }
  return sum;
}

export const decodingCases: Cases = {
  "a drain ends a rejected payload at once, and delivers the rest of its batch": async (given) => {
    const seen: unknown[] = [];
    const before = given.outbox([receiver(loose, "stock", () => {})]);
    await given.fire(before, loose({ orderId: "hunter2" }), loose({ orderId: 2 }), loose({ orderId: 3 }));
    const outbox = given.outbox([receiver(strict, "stock", ({ orderId }) => seen.push(orderId))]);
    assert.deepEqual(await drainOutbox(outbox), { dead: 1, succeeded: 2 });
    assert.deepEqual(seen, [2, 3]);
    const [row] = await given.rows();
    assert.deepEqual([row!.status, row!.attempts], ["dead", 1]);
    assert.match(row!.lastError!, /^PayloadUndecodable: .*at orderId must be \w+, got a string$/);
  },

  "a payload that an asynchronous schema rejects uses no attempt": async (given) => {
    const slow = event("orders.placed", {
      schema: z.object({ orderId: z.int().refine(async (n) => await Promise.resolve(n > 1)) }),
    });
    await given.fire(given.outbox([onOrder("stock")]), order(1), order(2));
    await deliverPending(given.outbox([receiver(slow, "stock", () => {})]));
    assert.deepEqual(await given.outcomes(), ["stock failed 0", "stock succeeded 1"]);
  },

  "a new enum value is left to the newer release, by every kind of receiver and in order": async (given) => {
    const seen: Record<string, string[]> = {};
    const broker = inProcessBroker();
    const release = (...states: [string, ...string[]]) => {
      const schema = z.enum(states);
      const Changed = event("orders.changed", { version: 2, schema, key: () => "order-1" });
      const see = (key: string) => (...payloads: string[]) => void (seen[key] ??= []).push(...payloads);
      const alsoAs = [{ event: event("orders.changed", { topic: "before", schema }), from: (state: string) => state }];
      const outbox = given.outbox([
        receiver(Changed, "plain", (state) => see("plain")(state), { maxAttempts: 1 }),
        receiver(Changed, "batch", (states) => see("batch")(...states), { maxAttempts: 1, batch: { max: 5 } }),
        receiver(Changed, "ordered", (state) => see("ordered")(state), { maxAttempts: 1, ordered: true }),
        publish(broker, Changed, { maxAttempts: 1, alsoAs }),
      ]);
      return { Changed, outbox };
    };
    const [old, next] = [release("paid"), release("paid", "held")];
    await given.fire(next.outbox, next.Changed("held"), next.Changed("paid"));
    assert.deepEqual(await deliverPending(old.outbox), { failed: 4, succeeded: 2 });
    assert.deepEqual(await deliverPending(next.outbox, { now: later({ minutes: 1 }) }), { succeeded: 6 });
    assert.deepEqual(seen, { plain: ["paid", "held"], batch: ["paid", "held"], ordered: ["held", "paid"] });
    assert.equal(broker.published.length, 4);
  },

  "a rejected payload shows its cause, and is dead after orphanAfter although every pass is a new process": async (
    given,
  ) => {
    await given.fire(given.outbox([receiver(loose, "stock", () => {})]), loose({ orderId: "7" }));
    const passAfter = async (minutes: number): Promise<DeliveryCounts> => {
      const { outbox, clock } = laterOn(given, [receiver(strict, "stock", () => {})]);
      // The wait starts at the first rejection, however old the row is.
      clock.advance({ hours: 5, minutes });
      return await deliverPending(outbox);
    };
    assert.deepEqual(await passAfter(0), { failed: 1 });
    assert.match((await given.row()).lastError!, /at orderId must be .* unless another release accepts it/);
    for (const minutes of [5, 10]) assert.deepEqual(await passAfter(minutes), {});
    assert.deepEqual(await given.outcomes(), ["stock failed 0"]);
    const operator = laterOn(given, [receiver(strict, "stock", () => {})]);
    operator.clock.advance({ hours: 5, minutes: 10 });
    const findings = await checkOutbox(operator.outbox);
    assert.match(findings.find(({ id }) => id === "W015")!.what, /waits for a release that accepts it/);
    assert.deepEqual(await passAfter(16), { dead: 1 });
    assert.match((await given.row()).lastError!, /^PayloadUndecodable: .*got a string$/);
    await requeueDead(given.outbox([]));
    assert.deepEqual(await passAfter(20), { failed: 1 });
  },

  "a newer release's attempt starts the wait of a rejected payload again": async (given) => {
    const newer = laterOn(given, [receiver(loose, "stock", () => assert.fail("no luck"))]);
    const old = laterOn(given, [receiver(strict, "stock", () => {})]);
    await given.fire(given.outbox([receiver(loose, "stock", () => {})]), loose({ orderId: "7" }));
    for (const { outbox } of [old, newer, old, newer, old]) {
      for (const { clock } of [old, newer]) clock.advance({ minutes: 20 });
      assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    }
    assert.deepEqual(await given.outcomes(), ["stock failed 2"]);
  },

  "a relay starts the wait of a rejected payload again if no release has had a turn": async (given) => {
    const newer = given.outbox([receiver(loose, "stock", () => {})]);
    await given.fire(newer, loose({ orderId: "7" }));
    const { outbox: old, clock } = laterOn(given, [receiver(strict, "stock", () => {})]);
    assert.deepEqual(await deliverPending(old), { failed: 1 });
    const { availableAt } = await given.row();
    clock.advance({ minutes: 20 });
    const relay = await given.relay(old);
    await waitFor(async () => {
      const row = await given.row();
      return row.status === "dead" || row.availableAt > availableAt;
    }, { what: "the second rejection" });
    assert.deepEqual(await relay.stop(), { failed: 1 });
    assert.deepEqual(await deliverPending(newer, { now: later({ minutes: 22 }) }), { succeeded: 1 });
  },

  "a rejected payload is dead after orphanAfter if it is delivered in the caller's transactions": async (given) => {
    await given.fire(given.outbox([receiver(loose, "stock", () => {})]), loose({ orderId: "7" }));
    const { outbox, clock } = laterOn(given, [receiver(strict, "stock", () => {})]);
    const counts: DeliveryCounts[] = [];
    for (let minutes = 0; minutes <= 16; minutes += 2) {
      counts.push(await outbox.transaction((tx) => deliverPending(tx)));
      clock.advance({ minutes: 2 });
    }
    assert.deepEqual(counts, [{ failed: 1 }, ...Array(7).fill({}), { dead: 1 }]);
  },

  "a schema that throws or rejects is retried": async (given) => {
    const down = (): never => assert.fail("lookup failed");
    for (const fail of [down, () => Promise.try(down)]) {
      await given.database.clear();
      await given.fire(given.outbox([onOrder("stock")]), order());
      let calls = 0;
      const validate = (value: unknown) => ++calls === 1 ? fail() : { value };
      const Placed = event("orders.placed", { schema: { "~standard": { version: 1, vendor: "flaky", validate } } });
      assert.deepEqual(await drainOutbox(given.outbox([receiver(Placed, "stock", () => {})])), {
        failed: 1,
        succeeded: 1,
      });
      assert.deepEqual(await given.outcomes(), ["stock succeeded 2"]);
    }
  },

  "each attempt gets its own deeply frozen payload": async (given) => {
    const seen: { lines: { sku: string }[] }[] = [];
    const Placed = event<{ lines: { sku: string }[] }>("orders.placed");
    const outbox = given.outbox([
      receiver(Placed, "a", (order) => {
        seen.push(order);
        order.lines.push({ sku: "smuggled" });
      }),
      receiver(Placed, "b", (order) => seen.push(order)),
    ]);
    await given.fire(outbox, Placed({ lines: [{ sku: "x" }] }));
    await deliverPending(outbox);
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    assert.deepEqual(seen, Array(3).fill({ lines: [{ sku: "x" }] }));
    assert.equal(new Set(seen).size, 3);
    assert.ok(seen.every((one) => Object.isFrozen(one) && Object.isFrozen(one.lines[0])));
    assert.match((await given.row("a")).lastError!, /^TypeError/);
  },

  "upgrade runs before the schema on every delivery path": async (given) => {
    const V1 = event<{ id: number }>("orders.placed", { version: 1 });
    await given.fire(given.outbox([receiver(V1, "stock", () => {})]), V1({ id: 7 }));
    const steps: unknown[] = [];
    const V3 = event("orders.placed", {
      version: 3,
      schema: z.object({ orderId: z.string().transform((text) => `order ${text}`) }),
      upgrade: (payload, from) => {
        steps.push([payload, from]);
        return { orderId: String((payload as { id: number }).id) };
      },
    });
    const seen: unknown[] = [];
    const outbox = given.outbox([receiver(V3, "stock", (order, ctx) => seen.push([order, ctx.version]))]);
    assert.deepEqual(await assertFired(outbox, V3), [{ orderId: "order 7" }]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(seen, [[{ orderId: "order 7" }, 1]]);
    assert.deepEqual(steps, [[{ id: 7 }, 1], [{ id: 7 }, 1]]);
  },

  "upgrade is not called for a row of the declared version": async (given) => {
    const V2 = event<{ orderId: number }>("orders.placed", {
      version: 2,
      upgrade: () => {
        throw new Error("not needed");
      },
    });
    const outbox = given.outbox([receiver(V2, "stock", () => {})]);
    await given.fire(outbox, V2({ orderId: 1 }));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "an upgrade that throws or returns nothing or a promise fails the attempt": async (given) => {
    const failures = [
      [() => undefined, /must return the payload, it returned undefined/],
      [() => Promise.resolve({}), /it returned a promise/],
      [() => () => {}, /it returned function/],
      [() => {
        throw new RangeError("no");
      }, /its upgrade threw RangeError/],
    ] as const;
    for (const [upgrade, reason] of failures) {
      await given.database.clear();
      await given.fire(given.outbox([onOrder("stock")]), order());
      const V2 = event<{ orderId: number }>("orders.placed", { version: 2, upgrade });
      await deliverPending(given.outbox([receiver(V2, "stock", () => {})]));
      assert.deepEqual(await given.outcomes(), ["stock failed 1"]);
      const { lastError } = await given.row();
      assert.match(lastError!, /"orders\.placed" from version 1 to 2/);
      assert.match(lastError!, reason);
    }
  },

  "a newer version is released, then dead-lettered if no release takes it": async (given) => {
    await given.fire(given.outbox([receiver(V2, "stock", () => {})]), V2({ orderId: 1 }));
    const { outbox: old, clock } = laterOn(given, [onOrder("stock")]);
    assert.deepEqual(await deliverPending(old), {});
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lastError], ["pending", 0, null]);
    const wait = Number(row.availableAt / 1000n) - clock.date.getTime();
    assert.ok(wait > 0 && wait <= 30_001, `waits ${wait} ms`);
    assert.deepEqual(await meeting(old, clock, { minutes: 14 }), {});
    assert.deepEqual(await meeting(old, clock, { minutes: 1 }), { dead: 1 });
    assert.deepEqual(await given.outcomes(), ["stock dead 0"]);
    assert.match((await given.row()).lastError!, /version 2/);
  },

  "the grace period starts when this process first sees the row": async (given) => {
    await given.fire(given.outbox([receiver(V2, "stock", () => {})]), V2({ orderId: 1 }));
    const { outbox: old, clock } = laterOn(given, [onOrder("stock")]);
    clock.advance({ hours: 5 });
    assert.deepEqual(await meeting(old, clock, { minutes: 14 }), {});
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },

  "an older release does not dead-letter a newer release's retry": async (given) => {
    const newer = given.outbox([
      receiver(V2, "stock", () => {
        throw new Error("no luck");
      }),
    ]);
    await given.fire(newer, V2({ orderId: 1 }));
    const { outbox: old, clock } = laterOn(given, [onOrder("stock")]);
    for (const attempt of [1, 2, 3]) {
      assert.deepEqual(await meeting(old, clock, { minutes: 10 }), {}, `before attempt ${attempt}`);
      clock.advance({ minutes: 1 });
      assert.deepEqual(await deliverPending(newer, { now: clock.date }), { failed: 1 });
      clock.advance({ minutes: 11 });
    }
    assert.deepEqual(await given.outcomes(), ["stock failed 3"]);
  },

  "draining immediately ends rows with a newer version or undeclared event": async (given) => {
    const audit = receiver(anyEvent, "audit", () => {});
    await given.fire(given.outbox([receiver(V2, "stock", () => {}), audit]), V2({ orderId: 1 }));
    assert.deepEqual(await drainOutbox(given.outbox([onOrder("stock")])), { dead: 1, orphaned: 1 });
    await given.fire(given.outbox([audit], { events: [V2] }), V2({ orderId: 2 }));
    // The orphan is reopened too.
    assert.deepEqual(await drainOutbox(given.outbox([audit])), { dead: 2 });
  },

  "postpones an undeclared event without recording an attempt": async (given) => {
    const audit = receiver(anyEvent, "audit", () => {});
    await given.fire(given.outbox([audit], { events: [V2] }), V2({ orderId: 1 }));
    const { outbox: old, clock } = laterOn(given, [audit]);
    assert.deepEqual(await meeting(old, clock, { minutes: 14 }), {});
    assert.deepEqual(await given.outcomes(), ["audit pending 0"]);
    assert.match(given.logs.lines("warning").join("\n"), /^deliveries of receiver audit .* another release.*$/);
    const newer = given.outbox([audit], { events: [V2] });
    assert.deepEqual(await deliverPending(newer, { now: later({ hours: 1 }) }), { succeeded: 1 });
  },

  "records no attempt if the receiver key belongs to another event": async (given) => {
    await given.fire(given.outbox([onOrder("mail")]), order());
    const Other = event<null>("other.happened");
    const { outbox, clock } = laterOn(given, [receiver(Other, "mail", () => {})], { events: [loose] });
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await meeting(outbox, clock, { minutes: 14 }), {});
    assert.deepEqual(await given.outcomes(), ["mail pending 0"]);
    assert.deepEqual(await meeting(outbox, clock, { minutes: 1 }), { dead: 1 });
    assert.deepEqual(await given.outcomes(), ["mail dead 0"]);
    assert.match((await given.row()).lastError!, /receiver "mail" listens to event "orders\.placed"/);
  },

  "a newer release takes a row that an older one released": async (given) => {
    const newer = given.outbox([receiver(V2, "stock", () => {})]);
    await given.fire(newer, V2({ orderId: 1 }));
    await deliverPending(given.outbox([onOrder("stock")]));
    assert.deepEqual(await deliverPending(newer, { now: later({ minutes: 1 }) }), { succeeded: 1 });
  },
};
