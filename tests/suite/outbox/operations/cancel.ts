import assert from "node:assert/strict";
import {
  cancelDeliveries,
  type CancelDeliveriesOptions,
  deliverPending,
  fire,
  type Outbox,
  type Progress,
  replayEvents,
  requeueDead,
  settled,
} from "../../../../mod.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";
import { sharedQueries } from "../../../../src/operations/shared/queries.ts";
import { cancelQueries } from "../../../../src/operations/cancel/queries.ts";

const reason = "the order was cancelled";

/** How many deliveries a cancel would affect. */
async function would(outbox: Outbox, options: Omit<CancelDeliveriesOptions, "reason">): Promise<number> {
  return (await cancelDeliveries(outbox, { ...options, reason, dryRun: true })).cancelled;
}

async function cancelledRows(given: Given): Promise<string[]> {
  return (await given.rows()).filter(({ status }) => status === "cancelled").map(({ receiverKey }) => receiverKey);
}

export const cancelCases: Cases = {
  "cancels waiting deliveries with a reason": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([
      onOrder("reminder", () => ran.push("reminder"), { due: { hours: 1 } }),
      onOrder("stock", () => ran.push("stock")),
    ]);
    const [id] = await given.fire(outbox, order());
    assert.deepEqual(await cancelDeliveries(outbox, { receivers: ["reminder"], reason }), { cancelled: 1 });
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 2 }) }), { succeeded: 1 });
    assert.deepEqual(ran, ["stock"]);
    const row = await given.row("reminder");
    assert.deepEqual([row.status, row.attempts, row.lastError], ["cancelled", 0, reason]);
    const ends = await settled(outbox, id!);
    assert.deepEqual(ends.map(({ status }) => status), ["cancelled", "succeeded"]);
  },

  "requeues and cancels the deliveries of one target": async (given) => {
    const outbox = given.outbox([failing("hooks", { targets: () => ["acme", "ACME"], maxAttempts: 1 })]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await requeueDead(outbox, { target: "acme" }), { requeued: 1 });
    await given.fire(outbox, order());
    assert.deepEqual(await cancelDeliveries(outbox, { target: "acme", reason }), { cancelled: 2 });
    const states = (await given.rows()).map(({ target, status }) => `${target} ${status}`);
    assert.deepEqual(states.sort(), ["ACME dead", "ACME pending", "acme cancelled", "acme cancelled"]);
    assert.deepEqual(await given.storage.queries(sharedQueries).countByStatus({ target: "acme" }), []);
    await assert.rejects(would(outbox, { receivers: ["hooks"], target: "" }), /target must be a non-empty string/);
    await assert.rejects(requeueDead(outbox, { target: "" }), /target must be a non-empty string/);
  },

  "refuses a target for a receiver that has none": async (given) => {
    await assert.rejects(
      cancelDeliveries(given.outbox([onOrder("mail")]), { receivers: ["mail"], target: "acme", reason }),
      { name: "TypeError", message: /by target: receiver "mail" has no targets/ },
    );
  },

  "replay restores a cancelled delivery": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, order());
    await cancelDeliveries(outbox, { eventIds: ids, reason });
    assert.deepEqual(await replayEvents(outbox, ids), { reopened: 1, added: 0 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "filters combine, and an empty list matches nothing": async (given) => {
    const outbox = given.outbox([onOrder("stock"), onOrder("mail")], { events: [StockReserved] });
    const [first] = await given.fire(outbox, order(1), order(2));
    const ids = (await given.rows()).map(({ id }) => id);
    assert.equal(await would(outbox, { event: OrderPlaced }), 4);
    assert.equal(await would(outbox, { event: "orders.placed" }), 4);
    assert.equal(await would(outbox, { event: StockReserved }), 0);
    assert.equal(await would(outbox, { receivers: ["mail"] }), 2);
    assert.equal(await would(outbox, { eventIds: [first!] }), 2);
    assert.equal(await would(outbox, { deliveryIds: [ids[0]!, ids[0]!, "99999999"] }), 1);
    assert.equal(await would(outbox, { eventIds: [first!], receivers: ["mail"], event: OrderPlaced }), 1);
    for (const none of [{ receivers: [] }, { eventIds: [] }, { deliveryIds: [] }]) {
      assert.equal(await would(outbox, { ...none, event: OrderPlaced }), 0);
    }
    assert.deepEqual(await cancelledRows(given), []);
    assert.deepEqual(await cancelDeliveries(outbox, { eventIds: [first!], receivers: ["mail"], reason }), {
      cancelled: 1,
    });
    assert.deepEqual(await cancelledRows(given), ["mail"]);
  },

  "works for an unregistered receiver": async (given) => {
    await given.fire(given.outbox([onOrder("gone")]), order());
    const outbox = given.outbox([onOrder("stock")]);
    assert.deepEqual(await cancelDeliveries(outbox, { receivers: ["gone"], reason }), { cancelled: 1 });
  },

  "cancels failed and claimed deliveries, but not successes": async (given) => {
    const outbox = given.outbox([failing("mail"), onOrder("stock"), onOrder("held")]);
    await given.fire(outbox, order());
    const receivers = [{ key: "held", leaseMs: 3_600_000 }];
    const [held] = await given.storage.claim({ worker: "w1", receivers, limit: 1 });
    await deliverPending(outbox);
    assert.deepEqual(await cancelDeliveries(outbox, { event: OrderPlaced, reason }), { cancelled: 2 });
    assert.deepEqual(await cancelledRows(given), ["mail"]);
    assert.deepEqual(await given.storage.settle([{ fence: held!.fence, settlement: { kind: "succeeded" } }]), [
      "applied",
    ]);
  },

  "a receiver cannot cancel itself: it is running": async (given) => {
    const cancelled: unknown[] = [];
    const outbox: Outbox = given.outbox([
      onOrder("stock", async () => {
        cancelled.push(await cancelDeliveries(outbox, { receivers: ["stock"], reason }));
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(cancelled, [{ cancelled: 0 }]);
  },

  "takes effect only if its transaction commits": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, order());
    const error = new Error("no");
    const rolledBack = outbox.transaction(async (tx) => {
      assert.deepEqual(await cancelDeliveries(tx, { eventIds: ids, reason }), { cancelled: 1 });
      throw error;
    });
    assert.equal(await rejection(rolledBack), error);
    assert.deepEqual(await cancelledRows(given), []);
    await outbox.transaction(async (tx) => {
      await tx.savepoint(async (inner) => {
        await cancelDeliveries(inner, { eventIds: ids, reason });
        throw error;
      }).catch(() => {});
    });
    assert.deepEqual(await cancelledRows(given), []);
    await outbox.transaction((tx) => cancelDeliveries(tx, { eventIds: ids, reason }));
    assert.deepEqual(await cancelledRows(given), ["stock"]);
  },

  "cancels events fired in the same transaction": async (given) => {
    const outbox = given.outbox([onOrder("stock"), onOrder("mail")]);
    await outbox.transaction(async (tx) => {
      const id = await fire(tx, order());
      assert.deepEqual(await cancelDeliveries(tx, { eventIds: [id!], receivers: ["mail"], reason }), { cancelled: 1 });
      assert.deepEqual(await cancelDeliveries(tx, { eventIds: [id!], reason, dryRun: true }), { cancelled: 1 });
    });
    assert.deepEqual(await given.outcomes(), ["stock pending 0", "mail cancelled 0"]);
  },

  "the commit waits for an unawaited cancel and fails with it": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, order());
    await outbox.transaction((tx) => void cancelDeliveries(tx, { eventIds: ids, reason }));
    assert.deepEqual(await cancelledRows(given), ["stock"]);
    const failure = new Error("no answer");
    const storage = given.changedQueries(cancelQueries, { cancellable: () => Promise.reject(failure) });
    const broken = given.outbox([onOrder("stock")], { storage });
    const error = await rejection(
      broken.transaction((tx) => void cancelDeliveries(tx, { eventIds: ids, reason })),
    );
    assert.equal(error, failure);
  },

  "works in a joined transaction": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, order());
    await outbox.joining((join) =>
      given.database.begin(async (client) => {
        await cancelDeliveries(join(client), { eventIds: ids, reason });
      })
    );
    assert.deepEqual(await cancelledRows(given), ["stock"]);
  },

  "a limit takes the oldest, 0 none, and a negative one is refused": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, ...upTo(3).map(order));
    const cancel = (limit: number) => cancelDeliveries(outbox, { event: OrderPlaced, limit, reason });
    assert.deepEqual(await cancel(0), { cancelled: 0 });
    for (const limit of [-1, 1.5, NaN]) await assert.rejects(cancel(limit), RangeError);
    assert.deepEqual(await cancel(2), { cancelled: 2 });
    const gone = (await given.rows()).filter(({ status }) => status === "cancelled").map(({ eventId }) => eventId);
    assert.deepEqual(gone, ids.slice(0, 2));
  },

  "a limit selects the oldest ids regardless of input order": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, ...upTo(600).map(order));
    await cancelDeliveries(outbox, { eventIds: ids.toReversed(), limit: 1, reason });
    const deliveryIds = (await given.rows()).map(({ id }) => id).toReversed();
    await cancelDeliveries(outbox, { deliveryIds, limit: 1, reason });
    const gone = (await given.rows()).filter(({ status }) => status === "cancelled").map(({ eventId }) => eventId);
    assert.deepEqual(gone, ids.slice(0, 2));
  },

  "handles 40,000 ids in batches and reports progress": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const ids = await given.fire(outbox, ...upTo(1100).map(order));
    const missing = upTo(39_000).map((n) => `01890a5d-ac96-774b-bcce-${String(n).padStart(12, "0")}`);
    const eventIds = [...missing, ...ids];
    assert.equal(await would(outbox, { eventIds }), 1100);
    const told: number[] = [];
    const onProgress = ({ done, total }: Progress) => {
      assert.ok(total !== undefined && done <= total);
      told.push(done);
    };
    assert.deepEqual(await cancelDeliveries(outbox, { eventIds, reason, onProgress }), { cancelled: 1100 });
    assert.equal(told.at(-1), 1100);
    assert.ok(told.length >= 3, `${told}`);
    const deliveryIds = (await given.rows()).map(({ id }) => id);
    assert.deepEqual(await cancelDeliveries(outbox, { deliveryIds, reason }), { cancelled: 0 });
  },

  "aborting stops between batches and keeps completed work": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, ...upTo(600).map(order));
    const stop = new AbortController();
    const options = { event: OrderPlaced, reason, signal: stop.signal, onProgress: () => stop.abort() };
    assert.equal((await rejection(cancelDeliveries(outbox, options))).name, "AbortError");
    assert.equal((await cancelledRows(given)).length, 500);
  },

  "requires a reason and a filter": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const wrong: Record<string, unknown>[] = [
      { receivers: ["stock"] },
      { receivers: ["stock"], reason: " " },
      { receivers: ["stock"], reason: "a\0b" },
      { receivers: ["stock"], reason: "x".repeat(1001) },
      { reason },
      { reason, event: undefined },
      { reason, event: "" },
      { reason, event: 7 },
      { reason, receivers: "stock" },
      { reason, receivers: [""] },
      { reason, eventIds: ["41"] },
      { reason, deliveryIds: [7] },
      { reason, deliveryId: "7" },
      { reason, receivers: ["stock"], dryRun: "no" },
    ];
    for (const options of wrong) await assert.rejects(cancelDeliveries(outbox, options as never), TypeError);
    await assert.rejects(cancelDeliveries({} as never, { receivers: ["stock"], reason }), TypeError);
  },
};
