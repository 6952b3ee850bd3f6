import assert from "node:assert/strict";
import { z } from "zod";
import {
  deliverOne,
  deliverPending,
  type DeliveryContext,
  type DueFunction,
  event,
  outboxHealth,
  receiver,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, rejection } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const twoDays = { due: { hours: 48 } } as const;
type Due = DueFunction<{ orderId: number }>;

/** The only row's timestamps, in milliseconds relative to the clock. */
async function momentsOf(given: Given, clock: { now(): bigint }) {
  const { availableAt, dueAt } = await given.row();
  return [availableAt, dueAt!].map((moment) => Number(moment - clock.now()) / 1000);
}

export const dueCases: Cases = {
  "the row is written at fire time and claimable only when due": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, twoDays)]);
    await given.fire(outbox, order());
    assert.deepEqual(await given.outcomes(), ["expire pending 0"]);
    assert.deepEqual(await momentsOf(given, clock), [172_800_000, 172_800_000]);
    clock.advance({ hours: 48, milliseconds: -0.001 });
    assert.deepEqual(await deliverPending(outbox), {});
    clock.advance({ milliseconds: 0.001 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "the delay starts when the database records the event": async (given) => {
    const outbox = given.outbox([onOrder("expire", () => {}, twoDays)]);
    await given.fire(outbox, order());
    given.assertNow((await given.row()).dueAt!, 172_800_000);
    assert.deepEqual(await deliverPending(outbox), {});
  },

  "a function can return a duration per event": async (given) => {
    const due: Due = ({ orderId }) => ({ hours: orderId });
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, { due })]);
    await given.fire(outbox, order(3));
    assert.deepEqual(await momentsOf(given, clock), [10_800_000, 10_800_000]);
  },

  "a function can return a Date or Temporal.Instant, also asynchronously": async (given) => {
    const moment = new Date("2100-01-01T00:00:00.123Z");
    const epochMilliseconds = moment.getTime();
    const dues: Due[] = [() => moment, () => ({ epochMilliseconds }), () => Promise.resolve(moment)];
    const outbox = given.outbox(dues.map((due, i) => onOrder(`expire ${i}`, () => {}, { due })));
    await given.fire(outbox, order());
    for (const row of await given.rows()) {
      assert.deepEqual([row.dueAt, row.availableAt], Array(2).fill(BigInt(epochMilliseconds) * 1000n));
    }
  },

  "a past time or zero delay is due immediately": async (given) => {
    const dues: Due[] = [() => new Date(Date.now() - 86_400_000), () => ({ seconds: 0 })];
    const outbox = given.outbox(dues.map((due, i) => onOrder(`expire ${i}`, () => {}, { due })));
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
  },

  "the function sees the payload as a receiver does, the context, and the firing transaction": async (given) => {
    const Offered = event("offers.made", {
      key: () => "offer-1",
      schema: z.object({ until: z.iso.datetime().transform((text) => new Date(text)) }),
    });
    const seen: unknown[] = [];
    const due = async (offer: { until: Date }, ctx: DeliveryContext) => {
      await given.note((await ctx.transaction()).client, "asked");
      seen.push(ctx.eventName, ctx.receiverKey, ctx.key, ctx.attempt, ctx.deliveryId, ctx.target);
      return offer.until;
    };
    const outbox = given.outbox([receiver(Offered, "expire", () => {}, { due })]);
    await given.fire(outbox, Offered({ until: "2100-01-01T00:00:00Z" }));
    assert.deepEqual(seen, ["offers.made", "expire", "offer-1", 1, "", ""]);
    assert.equal((await given.row()).dueAt, BigInt(Date.parse("2100-01-01T00:00:00Z")) * 1000n);
    assert.deepEqual(await given.notes(), ["asked"]);
  },

  "an invalid result fails the fire and writes nothing": async (given) => {
    const answers: [unknown, RegExp][] = [
      [48, /due of receiver "expire" returned: .* bare number 48/],
      [undefined, /returned: .* got undefined/],
      [null, /returned: .* got null/],
      ["tomorrow", /returned: .* got string/],
      [{ hours: -1 }, /returned: expected from 0 to 100 years, got -3600000 ms/],
      [{ days: 1e9 }, /returned: expected from 0 to 100 years/],
      [{ hours: NaN }, /returned: hours must be a finite number/],
      [new Date(NaN), /returned: expected a valid Date/],
    ];
    for (const [answer, says] of answers) {
      const outbox = given.outbox([onOrder("stock"), onOrder("expire", () => {}, { due: () => answer as never })]);
      assert.match((await rejection(given.fire(outbox, order()))).message, says);
      await given.nothing();
    }
  },

  "an error in the function fails the fire and writes nothing": async (given) => {
    const error = new Error("no such offer");
    const outbox = given.outbox([
      onOrder("expire", () => {}, { due: () => Promise.reject(error) }),
    ]);
    assert.equal(await rejection(given.fire(outbox, order())), error);
    await given.nothing();
  },

  "applies to every fan-out target": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, { ...twoDays, targets: () => ["a", "b"] })]);
    await given.fire(outbox, order());
    assert.deepEqual((await given.rows()).map((row) => row.dueAt! - clock.now()), Array(2).fill(172_800_000_000n));
  },

  "the context gives the due time, by default when the row became owed": async (given) => {
    const seen: Date[] = [];
    const watch = (_: unknown, ctx: DeliveryContext) => seen.push(ctx.dueAt);
    const { outbox, clock } = clocked(given, [onOrder("expire", watch, twoDays), onOrder("stock", watch)]);
    const fired = clock.date.getTime();
    await given.fire(outbox, order());
    clock.advance({ hours: 60 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(seen.map((due) => due.getTime() - fired).sort((a, b) => a - b), [0, 172_800_000]);
  },

  "an eager receiver scheduled for later waits for the relay": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, { ...twoDays, eager: true })]);
    await given.fire(outbox, order());
    assert.deepEqual(await given.outcomes(), ["expire pending 0"]);
    clock.advance({ hours: 48 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "an eager receiver that is already due runs at commit": async (given) => {
    const due: Due = () => ({ seconds: 0 });
    await given.fire(given.outbox([onOrder("expire", () => {}, { due, eager: true })]), order());
    assert.deepEqual(await given.outcomes(), ["expire succeeded 1"]);
  },

  "draining skips future rows, and now affects only claims": async (given) => {
    const seen: [dueAt: Date, clockAt: number][] = [];
    const outbox = given.outbox([
      onOrder("expire", (_, ctx) => seen.push([ctx.dueAt, Date.now()]), twoDays),
      onOrder("stock"),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 47 }) }), {});
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 48, minutes: 1 }) }), { succeeded: 1 });
    const [dueAt, clockAt] = seen[0]!;
    given.assertNow(dueAt, 172_800_000);
    given.assertNow(clockAt);
    given.assertNow((await given.row("expire")).completedAt!);
  },

  "draining skips the backoff of a scheduled row that is due": async (given) => {
    const outbox = given.outbox([failing("expire", { ...twoDays, maxAttempts: 3 })]);
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), {});
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 49 }) }), { failed: 2, dead: 1 });
  },

  "a row scheduled for later is not owed, and has no age": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, twoDays), onOrder("stock")]);
    await given.fire(outbox, order());
    const due = clock.date.getTime() + 172_800_000;
    const before = await outboxHealth(outbox);
    assert.deepEqual([before.owed, before.scheduled], [1, 1]);
    await deliverPending(outbox);
    const waiting = await outboxHealth(outbox);
    assert.deepEqual([waiting.owed, waiting.scheduled, waiting.oldestOwedSince], [0, 1, null]);
    clock.advance({ hours: 48 });
    const after = await outboxHealth(outbox);
    // Age counts from the due time; otherwise an alert would fire as soon as the row came due.
    assert.deepEqual([after.owed, after.scheduled, after.oldestOwedSince?.getTime()], [1, 0, due]);
  },

  "a relay wakes when it is due": aboutTime(async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("expire", () => {}, { due: { minutes: 10 } })]);
    await using _relay = await given.relay(outbox);
    // Otherwise a loop's first sleep could pass for the one after the fire.
    await clock.pass({ seconds: 0 });
    await clock.asleepAfter(() => given.fire(outbox, order()));
    await clock.step({ minutes: 9 });
    assert.deepEqual(await given.outcomes(), ["expire pending 0"]);
    // The poll interval is an hour, so only the due time can end the sleep.
    await clock.pass({ minutes: 1 });
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the moment" });
  }),

  "deliverOne runs a scheduled row early": async (given) => {
    const outbox = given.outbox([onOrder("expire", () => {}, twoDays)]);
    await given.fire(outbox, order());
    assert.equal(await deliverOne(outbox, (await given.row()).id), "succeeded");
  },
};
