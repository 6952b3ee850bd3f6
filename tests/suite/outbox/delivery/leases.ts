import assert from "node:assert/strict";
import { cancelDeliveries, deliverPending, fire, LeaseLost, type Outbox } from "../../../../mod.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { StoppedClock } from "../../../support/manual_time.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked, type RelayClock } from "../clocked.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { keyedOrder, onKeyedOrder, onOrder, order, StockReserved } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const short = { lease: { milliseconds: 400 } };

/** What another worker can take at this time. */
async function taken(given: Given, now: bigint): Promise<number> {
  const request = { worker: "other", receivers: [{ key: "stock", leaseMs: 60_000 }], limit: 10, now };
  return (await (given.database.second ?? given.storage).claim(request)).length;
}

/** Advances the clock by over two short leases, and checks that renewals keep every row from another worker. */
async function outliveLease(given: Given, clock: RelayClock): Promise<void> {
  for (const _ of upTo(3)) {
    clock.advance({ milliseconds: 300 });
    const isRenewed = async () =>
      (await given.rows()).every(({ leasedUntil }) => leasedUntil! >= clock.now() + 400_000n);
    await waitFor(isRenewed, { what: "a renewal" });
    assert.equal(await taken(given, clock.now()), 0);
  }
}

const aborted = (signal: AbortSignal) => waitFor(() => signal.aborted, { what: "the signal to abort" });

export const leaseCases: Cases = {
  "a receiver that takes longer than its lease keeps its row": aboutTime(async (given) => {
    const { outbox, clock } = clocked(given, [
      onOrder("stock", async (_, ctx) => {
        await outliveLease(given, clock);
        assert.equal(ctx.signal.aborted, false);
      }, short),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual([(await given.row()).lapses, (await given.row()).attempts], [0, 1]);
  }),

  "rows waiting behind a slow receiver stay claimed": aboutTime(async (given) => {
    const { outbox, clock } = clocked(given, [
      onOrder("stock", async ({ orderId }) => {
        if (orderId === 1) await outliveLease(given, clock);
      }, short),
    ]);
    await given.fire(outbox, order(1), order(2), order(3));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
    assert.deepEqual((await given.rows()).map((row) => row.lapses), [0, 0, 0]);
  }),

  "a transaction that is open longer than the lease keeps its row too": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        const { client } = await ctx.transaction();
        await takeTime(900);
        assert.equal(ctx.signal.aborted, false);
        await given.note(client, "kept");
      }, short),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(await given.notes(), ["kept"]);
  },

  "a receiver that once used half its lease locks its rows up front": async (
    given,
  ) => {
    using clock = new StoppedClock();
    const isAhead: boolean[] = [];
    const acknowledge: Backend["acknowledge"] = (fence, limits, within) => {
      isAhead.push(limits.success !== undefined);
      return given.storage.acknowledge(fence, limits, within);
    };
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await ctx.transaction();
        clock.advance(6_000);
      }, { lease: { seconds: 10 } }),
    ], { storage: given.changed({ acknowledge }) });
    await given.fire(outbox, order(1), order(2));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 1 }), { succeeded: 2 });
    assert.deepEqual(isAhead, [true, false]);
  },

  "a takeover aborts the signal with LeaseLost and records nothing": async (given) => {
    let reason: unknown;
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        const { signal } = ctx;
        await given.steal("stock");
        await aborted(signal);
        reason = signal.reason;
        throw new Error("given up");
      }, short),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    await waitFor(() => reason, { what: "the receiver to hear of it" });
    assert.ok(reason instanceof LeaseLost);
    const row = await given.row();
    assert.deepEqual([row.attempts, row.claimedBy, row.lastError], [0, "thief", null]);
  },

  "a receiver whose row was taken cannot work in its transaction": async (given) => {
    let error: unknown;
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await given.steal("stock");
        error = await rejection(ctx.transaction());
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.ok(error instanceof LeaseLost);
    const row = await given.row();
    assert.deepEqual([row.attempts, row.claimedBy], [0, "thief"]);
  },

  "when the row is lost in the middle of the transaction, the work is undone": async (given) => {
    const deliveries = given.database.table("deliveries");
    const outbox = given.outbox([
      onKeyedOrder("stock", async (_, ctx) => {
        const { client } = await ctx.transaction();
        await given.note(client, "undone");
        // No claim can take a locked row, so change its owner directly.
        await given.database.execute(client, `update ${deliveries} set claimed_by = 'thief'`);
        // Ordered receivers do not write their success ahead of the work, so the row can still be updated.
      }, { ordered: true }),
    ]);
    await given.fire(outbox, keyedOrder());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await given.notes(), []);
    assert.equal((await given.row()).attempts, 0);
  },

  "a row whose transaction is open cannot be taken, though its lease is long over": async (given) => {
    const taken: Promise<number>[] = [];
    const now = BigInt(later({ minutes: 10 }).getTime()) * 1000n;
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        const { client } = await ctx.transaction();
        const receivers = [{ key: "stock", leaseMs: 1000 }];
        const { second = given.storage } = given.database;
        const claim = second.claim({ worker: "thief", receivers, limit: 1, now });
        if (!given.oneWriter) taken.push(claim.then((rows) => rows.length));
        else claim.catch(() => {}); // it waits for the writer, and then there is nothing left
        await Promise.all(taken);
        await given.note(client, "kept");
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(await Promise.all(taken), given.oneWriter ? [] : [0]);
    assert.deepEqual(await given.notes(), ["kept"]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1"]);
  },

  "a receiver that lost its claim cannot fire in its transaction": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await given.steal("stock");
        await fire(ctx, StockReserved({ orderId: 1 }));
      }),
    ], { events: [StockReserved] });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.equal((await given.events()).length, 1);
  },

  "losing some claimed rows does not stop the rest": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }) => {
        ran.push(orderId);
        if (orderId > 1) return;
        const all = { worker: "thief", receivers: [{ key: "stock", leaseMs: 3_600_000 }], limit: 2 };
        await given.storage.claim({ ...all, now: BigInt(later({ minutes: 10 }).getTime()) * 1000n });
      }),
    ]);
    await given.fire(outbox, order(1), order(2), order(3));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    const rows = await given.rows();
    assert.deepEqual(rows.map((row) => row.claimedBy === "thief"), [true, true, false]);
    assert.deepEqual(rows.map((row) => row.attempts), [0, 0, 1]);
  },

  "logs a lost claim's outcome without the row's content": async (given) => {
    const outbox = given.outbox([onOrder("stock", () => given.steal("stock"))]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    const [line, ...more] = given.logs.lines("warning", "delivery");
    assert.match(line!, /receiver stock no longer holds delivery \d+, so its outcome was not recorded/);
    assert.deepEqual(more, []);
  },

  "a receiver's custom lease is written before it runs": async (given) => {
    const ends: bigint[] = [];
    const outbox = given.outbox([
      onOrder("long", async () => {
        ends.push((await given.row("long")).leasedUntil!);
      }, { lease: { minutes: 30 } }),
      onOrder("default", async () => {
        ends.push((await given.row("default")).leasedUntil!);
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    given.assertNow(ends[0]!, 30 * 60_000);
    given.assertNow(ends[1]!, 60_000);
  },

  "a row that lapsed too often is dead, without having been run": async (given) => {
    let runs = 0;
    const outbox = given.outbox([onOrder("stock", () => runs++)], { settings: { maxLapses: 2 } });
    await given.fire(outbox, order());
    const receivers = [{ key: "stock", leaseMs: 60_000 }];
    for (const minutes of [1, 3, 5]) {
      const now = BigInt(later({ minutes }).getTime()) * 1000n;
      assert.equal((await given.storage.claim({ worker: "crashes", receivers, limit: 1, now })).length, 1);
    }
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 7 }) }), { dead: 1 });
    assert.equal(runs, 0);
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lapses], ["dead", 0, 3]);
    assert.match(row.lastError!, /Claimed 3 times without an outcome/);
  },

  "a receiver with an expired lease cannot end or claim its own row in its transaction": async (given) => {
    const runs: string[] = [];
    const outbox: Outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        runs.push("stock");
        const tx = await ctx.transaction();
        await given.note(tx.client, "work");
        await takeTime(600);
        const { cancelled } = await cancelDeliveries(tx, { eventIds: [ctx.eventId], reason: "the order is gone" });
        assert.equal(cancelled, 1);
        assert.deepEqual(await deliverPending(tx), {});
      }, short),
      onOrder("reminder", () => runs.push("reminder"), { due: { hours: 1 } }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(runs, ["stock"]);
    assert.deepEqual(await given.notes(), ["work"]);
    assert.deepEqual((await given.rows()).map(({ status }) => status).toSorted(), ["cancelled", "succeeded"]);
  },
};
