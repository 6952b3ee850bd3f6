import assert from "node:assert/strict";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { HandOverRequest } from "../../../src/storage/contract/hand_over.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import { type Cases, type Given, idsOf } from "./given.ts";
import { fireKeys, heads } from "./ordered_given.ts";
import { aDelivery, dead, released, retryIn, succeeded } from "./samples.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

interface Options extends Partial<Pick<HandOverRequest, "maxBytes" | "now">> {
  readonly blocksOnDead?: boolean;
  readonly settlement?: Settlement;
}

function handOver(given: Given, held: readonly ClaimedDelivery[], options: Options = {}) {
  const { blocksOnDead = false, settlement = succeeded, maxBytes = Infinity, now = given.now } = options;
  return backendOf(given.storage).handOver({
    worker: "worker-a",
    successes: held.map(({ fence }) => ({ fence, settlement })),
    receivers: [{ key: "stock.reserve", leaseMs: 5_000, blocksOnDead, keys: held.map(({ event }) => event.key!) }],
    maxBytes,
    now,
  });
}

function reopen(given: Given, { event }: ClaimedDelivery) {
  return given.storage.queries(replayQueries).reopen([{
    eventId: event.id,
    deliveries: [aDelivery(event, { orderKey: "a" })],
  }], given.now);
}

export const handOverCases: Cases = {
  "records each success and leases the next row of its key": async (given) => {
    const [a1, , a2, b2] = await fireKeys(given, "a", "b", "a", "b", "a");
    const { recorded, rows } = await handOver(given, await heads(given));
    assert.deepEqual([recorded, idsOf(rows)], [[true, true], [a2, b2]]);
    const { status, attempts } = await given.row(a1);
    assert.deepEqual([status, attempts], ["succeeded", 1]);
    assert.deepEqual(await heads(given, { now: given.later(4_999) }), []);
    assert.deepEqual(idsOf(await heads(given, { now: given.later(5_000) })), [a2, b2]);
  },

  "leaves no row of a forgotten success": async (given) => {
    const [, second] = await fireKeys(given, "a", "a");
    await handOver(given, await heads(given), { settlement: { kind: "succeeded", isForgotten: true } });
    assert.deepEqual((await given.rows()).map(({ id }) => id), [second]);
  },

  "takes no row of another key": async (given) => {
    await fireKeys(given, "b");
    const held = await heads(given);
    await fireKeys(given, "a", "c");
    assert.deepEqual(await handOver(given, held), { recorded: [true], rows: [] });
  },

  "does nothing under a lost claim": async (given) => {
    await fireKeys(given, "a", "a");
    const lost = await heads(given, { leaseMs: 1_000 });
    const now = given.later(1_000);
    await heads(given, { now });
    assert.deepEqual(await handOver(given, lost, { now }), { recorded: [false], rows: [] });
  },

  "does nothing while the row is locked": async (given) => {
    if (given.storage.capabilities.singleWriter) return;
    await fireKeys(given, "a", "a");
    const held = await heads(given);
    const acknowledgement = await given.acknowledge(held[0]!);
    const result = await handOver(given, held).finally(() => acknowledgement.finish(released));
    assert.deepEqual(result, { recorded: [false], rows: [] });
  },

  "takes a reopened row first, and only when it is due": async (given) => {
    const [first] = await fireKeys(given, "a", "a", "a", "a");
    const [one] = await heads(given);
    const { rows: two } = await handOver(given, [one!]);
    await reopen(given, one!);
    const { rows: again } = await handOver(given, two);
    assert.deepEqual(idsOf(again), [first]);

    const { rows: [three] } = await handOver(given, again);
    await given.settled(three!, retryIn(1_000));
    await reopen(given, one!);
    assert.deepEqual(await handOver(given, await heads(given)), { recorded: [true], rows: [] });
  },

  "stops at a dead row only if that blocks its key": async (given) => {
    const [, , third] = await fireKeys(given, "a", "a", "a");
    const [one] = await heads(given);
    await given.settled((await handOver(given, [one!])).rows[0]!, dead());
    await reopen(given, one!);
    assert.deepEqual((await handOver(given, await heads(given), { blocksOnDead: true })).rows, []);
    await reopen(given, one!);
    assert.deepEqual(idsOf((await handOver(given, await heads(given))).rows), [third]);
  },

  "takes nothing while another row of the key runs": async (given) => {
    for (let i = 0; i < 3; i++) await given.fire({ key: "a" });
    // They were claimed before the receiver became ordered.
    const [first, second, third] = await given.claim();
    await given.settled(second!, released);
    assert.equal(await given.storage.assignOrderKeys(["stock.reserve"]), 3);
    assert.deepEqual(await handOver(given, [first!]), { recorded: [true], rows: [] });
    assert.deepEqual(idsOf((await handOver(given, [third!])).rows), [second!.fence.id]);
  },

  "records every success, but claims only up to the byte limit": async (given) => {
    await fireKeys(given, "a", "b", "a", "b");
    const { recorded, rows } = await handOver(given, await heads(given), { maxBytes: 1 });
    assert.deepEqual([recorded, rows.length], [[true, true], 1]);
  },
};
