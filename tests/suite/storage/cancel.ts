import assert from "node:assert/strict";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { type CancelFilter, cancelQueries } from "../../../src/operations/cancel/queries.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import type { Cases, Given } from "./given.ts";
import { dead, orphaned, range, released, retryIn, succeeded } from "./samples.ts";
import { TRANSACTION_ENDED } from "../../support/database_errors.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

function cancel(given: Given, ids: readonly string[], now = given.now, within?: StorageTransaction): Promise<string[]> {
  return given.storage.queries(cancellationQueries).cancel(ids, "no longer wanted", now, within);
}

async function idOfLast(given: Given): Promise<string> {
  return (await given.rows()).at(-1)!.id;
}

/** What could be cancelled, by receiver. */
async function cancellable(given: Given, filter: Partial<CancelFilter>, now = given.now): Promise<string[]> {
  const ids = await given.storage.queries(cancelQueries).cancellable({ limit: 100, ...filter }, now);
  const rows = await given.rows();
  return ids.map((id) => rows.find((row) => row.id === id)!.receiverKey);
}

/** A row in each state in which it is owed and does not run. */
const idle: Readonly<Record<string, (given: Given) => Promise<unknown>>> = {
  pending: (given) => given.fire(),
  "pending, and due later": (given) => given.fire({ dueAt: given.later(3_600_000) }),
  failed: async (given) => given.settled(await given.held(), retryIn(1_000, "Error: the first")),
  "handed back": async (given) => given.settled(await given.held(), released),
  lapsed: (given) => given.held({ leaseMs: 1 }),
};

export const cancelCases: Cases = {
  ...Object.fromEntries(
    Object.entries(idle).map(([state, arrange]) => [
      `${state}: it is cancelled, with the reason`,
      async (given: Given) => {
        await arrange(given);
        const before = await given.row();
        assert.deepEqual(await cancellable(given, { receiverKeys: ["stock.reserve"] }, given.later(10)), [
          "stock.reserve",
        ]);
        assert.deepEqual(await cancel(given, [before.id], given.later(10)), [before.id]);
        assert.deepEqual(await given.row(), {
          ...before,
          status: "cancelled",
          completedAt: given.later(10),
          lastError: "no longer wanted",
          claimedBy: null,
          claimedAt: null,
          leasedUntil: null,
        });
        assert.deepEqual(await given.claim({ now: given.later(7_200_000) }), []);
      },
    ]),
  ),

  "a row with a live lease keeps its claim, and its success is recorded": async (given) => {
    const held = await given.held({ leaseMs: 60_000 });
    const { id } = held.fence;
    const before = await given.row();
    assert.deepEqual(await cancellable(given, { deliveryIds: [id] }), ["stock.reserve"]);
    assert.deepEqual(await cancel(given, [id], given.later(59_999)), [id]);
    assert.deepEqual(await given.row(), before);
    assert.deepEqual(await cancellable(given, { deliveryIds: [id] }), []);
    assert.deepEqual(await cancel(given, [id]), []);
    await given.settled(held, succeeded);
    assert.equal((await given.row()).status, "succeeded");
  },

  "a claim that reaches a task queue with a request is not cancelled twice": async (given) => {
    const { fence } = await given.held({ leaseMs: 60_000 });
    assert.deepEqual(await cancel(given, [fence.id]), [fence.id]);
    await given.storage.renew([{ fence, leaseMs: 60_000, parked: true }], given.now);
    assert.deepEqual(await cancel(given, [fence.id]), []);
    const taken = await given.storage.take({ fence, worker: "w", leaseMs: 1_000, now: given.now });
    assert.equal(taken!.cancelReason, "no longer wanted");
  },

  "any other outcome of a cancelled claim ends the row as cancelled": async (given) => {
    const settlements = [dead(), retryIn(1_000), released, orphaned];
    await given.fireMany(settlements.length);
    const claimed = await given.claim();
    await cancel(given, claimed.map(({ fence }) => fence.id));
    for (const [index, settlement] of settlements.entries()) {
      assert.equal(await given.settle(claimed[index]!, settlement), "cancelled");
    }
    assert.deepEqual(
      (await given.rows()).map((
        { status, attempts, completedAt, lastError },
      ) => [status, attempts, completedAt, lastError]),
      [1, 1, 0, 0].map((attempts) => ["cancelled", attempts, given.now, "no longer wanted"]),
    );
  },

  "a check of claims, a takeover and a later claim report the request": async (given) => {
    await given.fireMany(2);
    const [first, second] = (await given.claim({ leaseMs: 1_000 })).map(({ fence }) => fence);
    await cancel(given, [first!.id]);
    assert.deepEqual(
      await backendOf(given.storage).claimStates([first!, second!, { ...second!, claimedBy: "another" }]),
      [
        { kind: "cancelled", reason: "no longer wanted" },
        { kind: "held" },
        { kind: "lost" },
      ],
    );
    const taken = await given.storage.take({ fence: first!, worker: "w", leaseMs: 1_000, now: given.now });
    assert.equal(taken!.cancelReason, "no longer wanted");
    const again = await given.claim({ now: given.later(2_000) });
    assert.deepEqual(again.map(({ cancelReason }) => cancelReason), ["no longer wanted", null]);
  },

  "cancels dead and orphaned rows, and skips other settled ones": async (given) => {
    for (const settlement of [succeeded, dead("Error: 503"), orphaned]) {
      await given.settled(await given.held(), settlement);
    }
    await given.fire();
    await cancel(given, [await idOfLast(given)]);
    const before = await given.rows();
    const ids = before.map(({ id }) => id);
    assert.equal((await cancellable(given, { receiverKeys: ["stock.reserve"] })).length, 2);
    assert.deepEqual((await cancel(given, ids, given.later(5))).sort(), ids.slice(1, 3).sort());
    const after = await given.rows();
    assert.deepEqual([after[0], after[3]], [before[0], before[3]]);
    assert.deepEqual(after.map(({ status }) => status), ["succeeded", "cancelled", "cancelled", "cancelled"]);
    assert.equal(after[1]!.lastError, "Error: 503\nno longer wanted");
    assert.deepEqual(await cancellable(given, { receiverKeys: ["stock.reserve"] }), []);
  },

  "invalidates a lapsed claim's outcomes, renewals and takeovers": async (
    given,
  ) => {
    for (const settlement of [succeeded, dead(), retryIn(1_000), released]) {
      const held = await given.held({ leaseMs: 1 });
      const { id } = held.fence;
      assert.deepEqual(await cancel(given, [id], given.later(1)), [id]);
      assert.equal(await given.settle(held, settlement, given.later(2)), "lost");
      assert.deepEqual(await given.storage.renew([{ fence: held.fence, leaseMs: 1_000 }], given.now), new Set());
      assert.equal(await given.storage.take({ fence: held.fence, worker: "w", leaseMs: 1_000, now: given.now }), null);
      assert.equal(await given.storage.acknowledge(held.fence, given.limits), null);
      assert.equal((await given.row()).status, "cancelled");
      await given.database.clear();
    }
  },

  "claim timestamps keep increasing after reopening": async (given) => {
    const event = await given.fire();
    const first = await given.claimOne({ leaseMs: 1 });
    await cancel(given, [first.fence.id], given.later(1));
    const { receiverKey, eventId } = await given.row();
    const newDelivery = {
      eventId,
      receiverKey,
      target: "",
      maxAttempts: 5,
      orderKey: null,
      dueAt: null,
      dueInMs: null,
    };
    await given.storage.queries(replayQueries).reopen([{ eventId: event.id, deliveries: [newDelivery] }], given.now);
    const second = await given.claimOne();
    assert.ok(second.fence.claimedAt > first.fence.claimedAt);
    assert.equal(await given.settle(first, succeeded), "lost");
    await given.settled(second, succeeded);
  },

  "filters combine, and rows are taken in id order": async (given) => {
    const placed = await given.fire({ name: "orders.placed", receivers: ["a", "b"] });
    await given.fire({ name: "orders.shipped", receivers: ["c", "a"] });
    const ids = (await given.rows()).map(({ id }) => id);
    assert.deepEqual(await cancellable(given, { receiverKeys: ["c", "a"] }), ["a", "c", "a"]);
    assert.deepEqual(await cancellable(given, { eventIds: [placed.id] }), ["a", "b"]);
    assert.deepEqual(await cancellable(given, { eventName: "orders.shipped" }), ["c", "a"]);
    assert.deepEqual(await cancellable(given, { deliveryIds: [ids[2]!, ids[1]!, ids[1]!, "x"] }), ["b", "c"]);
    const together = { receiverKeys: ["a"], eventIds: [placed.id], eventName: "orders.placed", deliveryIds: ids };
    assert.deepEqual(await cancellable(given, together), ["a"]);
    assert.deepEqual(await cancellable(given, { ...together, eventName: "orders.shipped" }), []);
    for (const none of [{ receiverKeys: [] }, { eventIds: [] }, { deliveryIds: [] }, { eventName: "none" }]) {
      assert.deepEqual(await cancellable(given, none), []);
    }
    assert.deepEqual(await cancellable(given, { receiverKeys: ["a", "b", "c"], limit: 3 }), ["a", "b", "c"]);
    assert.deepEqual(await cancellable(given, { receiverKeys: ["a", "b", "c"], limit: 3, after: ids[2]! }), ["a"]);
  },

  "handles 40,000 delivery or event ids": async (given) => {
    const event = await given.fire();
    const { id } = await given.row();
    const deliveryIds = [...range(40_000).map((n) => String(n + 1_000_000)), id];
    const eventIds = [
      ...range(40_000).map((n) => `01890a5d-ac96-774b-bcce-${String(n).padStart(12, "0")}`),
      event.id,
    ];
    assert.deepEqual(await cancellable(given, { eventIds }), ["stock.reserve"]);
    assert.deepEqual(await cancellable(given, { deliveryIds }), ["stock.reserve"]);
    assert.deepEqual(await cancel(given, deliveryIds), [id]);
  },

  "commits with its transaction and sees that transaction's rows": async (given) => {
    await given.fire();
    const first = await idOfLast(given);
    await assert.rejects(
      given.storage.transaction(async (tx) => {
        assert.deepEqual(await cancel(given, [first], given.now, tx), [first]);
        throw new Error("no");
      }),
      { message: "no" },
    );
    assert.equal((await given.row()).status, "pending");
    await given.storage.transaction(async (tx) => {
      const ids = await given.storage.queries(cancelQueries).cancellable(
        { receiverKeys: ["stock.reserve"], limit: 9 },
        given.now,
        tx,
      );
      assert.deepEqual(ids, [first]);
      await cancel(given, ids, given.now, tx);
    });
    assert.equal((await given.row()).status, "cancelled");
  },

  "works in a joined transaction": async (given) => {
    await given.fire();
    const id = await idOfLast(given);
    await given.storage.yielding(() =>
      given.database.begin(async (client) => {
        assert.deepEqual(await cancel(given, [id], given.now, given.storage.join(client)), [id]);
      })
    );
    assert.equal((await given.row()).status, "cancelled");
  },

  "in a joined transaction that has ended it is refused, and nothing is cancelled": async (given) => {
    await given.fire();
    const id = await idOfLast(given);
    const joined = await given.storage.yielding(() =>
      given.database.begin((client) => Promise.resolve(given.storage.join(client)))
    );
    await assert.rejects(cancel(given, [id], given.now, joined), TRANSACTION_ENDED);
    assert.equal((await given.row()).status, "pending");
  },

  "uses the database clock by default": async (given) => {
    await given.fire({ at: given.later(-120_000) });
    const held = await given.claimOne({ now: given.later(-120_000), leaseMs: 60_000 });
    assert.deepEqual(await given.storage.queries(cancellationQueries).cancel([held.fence.id], "no longer"), [
      held.fence.id,
    ]);
    const { completedAt } = await given.row();
    given.assertNow(completedAt!);
  },
};
