import assert from "node:assert/strict";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import { type Cases, type Given, idsOf } from "./given.ts";
import { claimHeads, fireKeys, heads } from "./ordered_given.ts";
import {
  aDelivery,
  anEvent,
  dead,
  deferredFor,
  inOrder,
  notYet,
  orphaned,
  postponed,
  range,
  released,
  retryIn,
  succeeded,
} from "./samples.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";

/** Two rows of a key, of which the first is held. */
async function aHeldKey(given: Given) {
  const [first, second] = await fireKeys(given, "a", "a");
  const [held] = await heads(given, { leaseMs: 1_000 });
  assert.equal(held!.fence.id, first);
  return { held: held!, first: first!, second: second! };
}

function lets(settlement: Settlement) {
  return async (given: Given) => {
    const { held, second } = await aHeldKey(given);
    await given.settled(held, settlement);
    assert.deepEqual(idsOf(await heads(given)), [second]);
  };
}

function holds(settlement: Settlement, afterMs = 5_000) {
  return async (given: Given) => {
    const { held, first } = await aHeldKey(given);
    await given.settled(held, settlement);
    assert.deepEqual(idsOf(await heads(given)), [], "the key waits");
    assert.deepEqual(idsOf(await heads(given, { now: given.later(afterMs) })), [first], "its head comes first");
  };
}

/** Makes the delivery of an event owed again. */
function reopen(given: Given, eventId: string, orderKey = "a") {
  return given.storage.queries(replayQueries).reopen([{
    eventId,
    deliveries: [aDelivery({ id: eventId }, { orderKey })],
  }], given.now);
}

/** A key whose second row runs while its first one, which was settled, was reopened in front of it. */
async function anOvertakenKey(given: Given) {
  const { held, first, second } = await aHeldKey(given);
  await given.settled(held, succeeded);
  const [running] = await heads(given, { leaseMs: 1_000 });
  assert.equal(running!.fence.id, second);
  assert.deepEqual(await reopen(given, held.event.id), { reopened: 1, added: 0 });
  return { running: running!, first, second };
}

export const claimOrderedCases: Cases = {
  "the oldest row of each key is claimed, and no other": async (given) => {
    const ids = await fireKeys(given, "a", "b", "a", "c", "b");
    assert.deepEqual(idsOf(await heads(given)), [ids[0], ids[1], ids[3]]);
    assert.deepEqual(idsOf(await heads(given)), []);
  },

  "a key continues when its head has succeeded": lets(succeeded),
  "a key continues when its head is dead": lets(dead()),
  "a key continues when its head is orphaned": lets(orphaned),
  "a key waits while its head is in its backoff": holds(retryIn(5_000)),
  "a key waits while its head is deferred": holds(deferredFor(5_000)),
  "a key waits while its head is postponed": holds(postponed(5_000)),

  "a key waits while its head is not due yet": async (given) => {
    const { held, first } = await aHeldKey(given);
    await given.settled(held, notYet(given.later(5_000)));
    assert.deepEqual(idsOf(await heads(given)), []);
    assert.deepEqual(idsOf(await heads(given, { now: given.later(5_000) })), [first]);
  },

  "a key waits for a head that is scheduled, and for no row behind it": async (given) => {
    await given.fire({ orderKey: "a", dueAt: given.later(5_000) });
    await fireKeys(given, "a", "b");
    await given.fire({ orderKey: "b", dueAt: given.later(5_000) });
    const claimed = await heads(given);
    assert.deepEqual(claimed.map(({ event }) => event.key), ["b"]);
  },

  "a released head remains the head": async (given) => {
    const { held, first } = await aHeldKey(given);
    await given.settled(held, released);
    const again = await heads(given);
    assert.deepEqual([idsOf(again), again[0]!.lapses], [[first], 0]);
  },

  "a lapsed head is reclaimed and counted, invalidating the old claim": async (given) => {
    const { held, first } = await aHeldKey(given);
    assert.deepEqual(idsOf(await heads(given, { now: given.later(999) })), []);
    const [taken] = await heads(given, { worker: "worker-b", now: given.later(1_000) });
    assert.deepEqual([taken!.fence.id, taken!.lapses], [first, 1]);
    assert.equal(await given.settle(held, succeeded), "lost");
    assert.deepEqual(idsOf(await heads(given, { now: given.later(1_000) })), []);
  },

  "a row that is renewed keeps its key": async (given) => {
    const { held } = await aHeldKey(given);
    await given.storage.renew([{ fence: held.fence, leaseMs: 60_000 }], given.later(500));
    assert.deepEqual(idsOf(await heads(given, { now: given.later(2_000) })), []);
  },

  "a task that takes a row over keeps its key": async (given) => {
    const { held } = await aHeldKey(given);
    await given.storage.renew([{ fence: held.fence, leaseMs: 2_000, parked: true }], given.now);
    const taken = await given.storage.take({ fence: held.fence, worker: "task", leaseMs: 9_000, now: given.later(10) });
    assert.ok(taken);
    assert.deepEqual(idsOf(await heads(given, { now: given.later(5_000) })), []);
    await given.settled(taken, succeeded, given.later(5_000));
    assert.equal((await heads(given, { now: given.later(5_000) })).length, 1);
  },

  "a key continues when its head is cancelled": async (given) => {
    const [first, second] = await fireKeys(given, "a", "a");
    assert.deepEqual(await given.storage.queries(cancellationQueries).cancel([first!], "why", given.now), [first]);
    assert.deepEqual(idsOf(await heads(given)), [second]);
  },

  "unknown claims are released as heads": async (given) => {
    const { first } = await aHeldKey(given);
    assert.equal(await given.storage.releaseUnknown("worker-a", []), 1);
    assert.deepEqual(idsOf(await heads(given)), [first]);
  },

  "a reopened earlier row waits for the running row": async (given) => {
    const { running, first } = await anOvertakenKey(given);
    assert.deepEqual(idsOf(await heads(given)), []);
    await given.settled(running, succeeded);
    assert.deepEqual(idsOf(await heads(given)), [first]);
  },

  "a reopened earlier row precedes a failed row": async (given) => {
    const { running, first } = await anOvertakenKey(given);
    await given.settled(running, retryIn(1));
    assert.deepEqual(idsOf(await heads(given, { now: given.later(60_000) })), [first]);
  },

  "a lapsed row precedes a reopened earlier row": async (given) => {
    const { running, second } = await anOvertakenKey(given);
    const taken = await heads(given, { worker: "worker-b", now: given.later(1_000) });
    assert.deepEqual(idsOf(taken), [second]);
    assert.deepEqual(
      [...await given.storage.renew([{ fence: running.fence, leaseMs: 1_000 }], given.later(1_000))],
      [],
      "its late holder cannot go on",
    );
  },

  "a requeued row becomes the head and waits for the running row": async (given) => {
    const { held, first, second } = await aHeldKey(given);
    await given.settled(held, dead());
    const [running] = await heads(given);
    assert.equal(running!.fence.id, second);
    assert.equal(await given.storage.queries(requeueQueries).requeue([first], given.now), 1);
    assert.deepEqual(idsOf(await heads(given)), []);
    await given.settled(running!, retryIn(0));
    assert.deepEqual(idsOf(await heads(given)), [first]);
  },

  "keys are scoped to a receiver": async (given) => {
    const receivers = ["stock.reserve", "audit"];
    await given.fire({ orderKey: "a", receivers });
    await given.fire({ orderKey: "a", receivers });
    const claimed = await heads(given, { receivers });
    assert.deepEqual(claimed.map((row) => row.receiverKey).toSorted(), ["audit", "stock.reserve"]);
    assert.equal(new Set(claimed.map(({ event }) => event.id)).size, 1);
  },

  "skips rows without an order key until it is backfilled": async (given) => {
    await given.fire({ key: "a", orderKey: null });
    await given.fire({ key: "a", orderKey: "a" });
    await given.fire({ key: "a", orderKey: null, target: "x" });
    await given.fire({ key: null, orderKey: null });
    await given.fire({ key: null, orderKey: null, receivers: ["other"] });
    assert.equal((await heads(given, { now: given.later(1) })).length, 1, "the one that has a key");
    await given.storage.releaseUnknown("worker-a", []);
    assert.equal(await given.storage.assignOrderKeys(["stock.reserve"]), 3);
    assert.equal(await given.storage.assignOrderKeys(["stock.reserve"]), 0);
    const ids = (await given.rows()).map((row) => row.id);
    assert.deepEqual(idsOf(await heads(given)), [ids[0], ids[2], ids[3]]);
  },

  "a row that runs when its receiver becomes ordered holds its key": async (given) => {
    await given.fire({ key: "a", orderKey: null });
    const held = await given.claimOne();
    await given.fire({ key: "a", orderKey: "a" });
    assert.equal(await given.storage.assignOrderKeys(["stock.reserve"]), 1);
    assert.deepEqual(idsOf(await heads(given)), []);
    await given.settled(held, succeeded);
    assert.equal((await heads(given)).length, 1);
  },

  "a drain takes failed heads before their backoff is over, and never a scheduled one": async (given) => {
    const { held, first } = await aHeldKey(given);
    await given.settled(held, retryIn(60_000));
    await given.fire({ orderKey: "b", dueAt: given.later(60_000) });
    assert.deepEqual(idsOf(await heads(given, { ignoreBackoff: true })), [first]);
  },

  "scans keys in pages with a cursor and stops at the limit": async (
    given,
  ) => {
    const keys = range(10).map((n) => `key-${n}`);
    // Rows that have only just come due are scanned first, so avoid those.
    await fireKeys(given, ...keys);
    const now = given.later(60_000);
    const one = await claimHeads(given, { window: 4, limit: 100, now });
    assert.deepEqual([one.rows.length, one.next.get("stock.reserve")], [4, "key-3"]);
    const two = await claimHeads(given, { window: 4, limit: 2, after: "key-3", now });
    assert.deepEqual(two.rows.map(({ event }) => event.key), ["key-4", "key-5"]);
    assert.equal(two.next.get("stock.reserve"), "key-5");
    const three = await claimHeads(given, { window: 100, limit: 100, after: "key-5", now });
    assert.deepEqual([three.rows.length, three.next.get("stock.reserve")], [4, null]);
  },

  "checks named keys regardless of the cursor": async (given) => {
    await fireKeys(given, "a", "b", "z");
    const now = given.later(60_000);
    const { rows } = await claimHeads(given, { after: "b", keys: ["a"], now });
    assert.deepEqual(rows.map(({ event }) => event.key).toSorted(), ["a", "z"]);
  },

  "checks newly due rows regardless of the cursor": async (given) => {
    const [first] = await fireKeys(given, "a", "z");
    const { rows } = await claimHeads(given, { after: "m" });
    assert.deepEqual(inOrder(idsOf(rows))[0], first);
  },

  "checks newly due rows beyond the first window": async (given) => {
    await fireKeys(given, "a", "b");
    await given.fire({ orderKey: "z", key: "z", dueAt: given.later(60_000) });
    const claimed = await heads(given, { window: 2, now: given.later(60_000) });
    assert.deepEqual(claimed.map(({ event }) => event.key).toSorted(), ["a", "b", "z"]);
  },

  "prefers newly due rows when the limit is less than the keys": async (given) => {
    await fireKeys(given, "a", "b");
    await given.fire({ orderKey: "z", key: "z", dueAt: given.later(60_000) });
    const claimed = await heads(given, { limit: 1, now: given.later(60_000) });
    assert.deepEqual(claimed.map(({ event }) => event.key), ["z"]);
  },

  "a full claim serves the receiver listed first, and skips no key of the other": async (given) => {
    await given.fire({ orderKey: "a", receivers: ["audit", "stock.reserve"] });
    for (const scanOnly of [false, true]) {
      for (const keys of [["audit", "stock.reserve"], ["stock.reserve", "audit"]]) {
        const receivers = keys.map((key) => ({ key, leaseMs: 60_000, blocksOnDead: true, scanOnly }));
        const request = { worker: "w", receivers, limit: 1, window: 8, now: given.now };
        const { rows, next } = await given.storage.claimOrdered(request);
        assert.deepEqual(rows.map((row) => row.receiverKey), [keys[0]]);
        assert.equal(next.get(keys[1]!), "");
        await given.settled(rows[0]!, released);
      }
    }
  },

  "claims nothing for unnamed receivers or a limit of 0": async (given) => {
    await fireKeys(given, "a");
    assert.deepEqual(await heads(given, { receivers: ["other"] }), []);
    assert.deepEqual(await heads(given, { receivers: [] }), []);
    assert.deepEqual(await heads(given, { limit: 0 }), []);
  },

  "handles unusual and maximum-length keys": async (given) => {
    const keys = [
      "ключ",
      "k k",
      "a'b\"c\\",
      "#",
      "$",
      "\u{1F4A9}",
      "x".repeat(255),
      `${"\uFFFD".repeat(255)}#${"f".repeat(64)}`,
    ];
    await fireKeys(given, ...keys, ...keys);
    const claimed = await heads(given, { window: 3 });
    assert.ok(claimed.length >= 3);
    assert.equal((await heads(given, { window: 50 })).length, keys.length - claimed.length);
  },

  "rolls back with its transaction": async (given) => {
    const [first] = await fireKeys(given, "a", "a");
    await given.storage.transaction(async (tx) => {
      const [held] = await heads(given, { within: tx });
      assert.equal(held!.fence.id, first);
      assert.deepEqual(await heads(given, { within: tx }), []);
      await given.storage.settle([{ fence: held!.fence, settlement: succeeded }], given.now, tx);
      assert.equal((await heads(given, { within: tx })).length, 1);
      throw new Error("rolled back");
    }).catch((error: Error) => assert.equal(error.message, "rolled back"));
    assert.deepEqual(idsOf(await heads(given)), [first]);
  },

  "named rows are claimed only when it is their turn": async (given) => {
    const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];
    const ordered = [{ key: "stock.reserve", blocksOnDead: false }];
    const named = (only: { eventIds: string[] } | { deliveryIds: string[] }, now = given.now) =>
      given.storage.claimOnly({ worker: "w", receivers, ordered, only, now });
    const events = [anEvent(), anEvent(), anEvent()];
    const newDeliveries = events.map((event, n) => aDelivery(event, { orderKey: n === 2 ? "b" : "a" }));
    await given.storage.transaction((tx) => given.storage.append(tx, events, newDeliveries, given.now));
    const [a1, a2, b1] = (await given.rows()).map((row) => row.id);
    assert.deepEqual(idsOf(await named({ deliveryIds: [a2!] })), []);
    const first = await named({ eventIds: events.map(({ id }) => id) });
    assert.deepEqual(inOrder(idsOf(first)), [a1, b1]);
    assert.deepEqual(idsOf(await named({ deliveryIds: [a2!] })), []);
    await given.settled(first.find(({ fence }) => fence.id === a1)!, succeeded);
    assert.deepEqual(idsOf(await named({ deliveryIds: [a2!] })), [a2]);
  },

  "named rows of ordered receivers and of others are claimed together": async (given) => {
    const receivers = ["stock.reserve", "other"];
    const event = await given.fire({ receivers, orderKey: "a" });
    const claimed = await given.storage.claimOnly({
      worker: "w",
      receivers: receivers.map((key) => ({ key, leaseMs: 1_000 })),
      ordered: [{ key: "stock.reserve", blocksOnDead: true }],
      only: { eventIds: [event.id] },
      now: given.now,
    });
    assert.deepEqual(claimed.map((row) => row.receiverKey), receivers);
    assert.deepEqual(await heads(given), []);
  },
};
