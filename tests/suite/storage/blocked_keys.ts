import assert from "node:assert/strict";
import { type Cases, type Given, idsOf } from "./given.ts";
import { fireKeys, heads } from "./ordered_given.ts";
import { aDelivery, dead, succeeded } from "./samples.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const blocksOnDead = true;

/** A key whose first row is dead, and another key. */
async function aBlockedKey(given: Given) {
  const ids = await fireKeys(given, "a", "a", "b");
  const claimed = await heads(given, { blocksOnDead });
  await given.settled(claimed.find(({ fence }) => fence.id === ids[0])!, dead());
  return { first: ids[0]!, second: ids[1]!, other: claimed.find(({ fence }) => fence.id === ids[2])! };
}

export const blockedKeyCases: Cases = {
  "a dead row blocks only its key": async (given) => {
    const { other } = await aBlockedKey(given);
    await given.settled(other, succeeded);
    const [, , , later] = [...await fireKeys(given, "a"), ...await fireKeys(given, "b")].toReversed();
    assert.equal(later, undefined);
    const claimed = await heads(given, { blocksOnDead });
    assert.deepEqual(claimed.map(({ event }) => event.key), ["b"]);
  },

  "the key continues if blocking is off": async (given) => {
    const { second } = await aBlockedKey(given);
    assert.deepEqual(idsOf(await heads(given)), [second]);
  },

  "a requeued row becomes the head and the key resumes": async (given) => {
    const { first, second } = await aBlockedKey(given);
    assert.equal(await given.storage.queries(requeueQueries).requeue([first], given.now), 1);
    const [again] = await heads(given, { blocksOnDead });
    assert.equal(again!.fence.id, first);
    await given.settled(again!, succeeded);
    assert.deepEqual(idsOf(await heads(given, { blocksOnDead })), [second]);
  },

  "unblocking resumes the key and leaves the row dead": async (given) => {
    const { first, second } = await aBlockedKey(given);
    assert.equal((await given.storage.queries(blockedKeyQueries).blocking("stock.reserve", "a")).length, 1);
    assert.equal(await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now), 1);
    assert.equal((await given.storage.queries(blockedKeyQueries).blocking("stock.reserve", "a")).length, 0);
    assert.equal(await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now), 0);
    assert.deepEqual(idsOf(await heads(given, { blocksOnDead })), [second]);
    assert.equal((await given.row(first)).status, "dead");
  },

  "an unblocked row that is requeued and dies again blocks again": async (given) => {
    const { first } = await aBlockedKey(given);
    await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now);
    await given.storage.queries(requeueQueries).requeue([first], given.now);
    const [again] = await heads(given, { blocksOnDead });
    assert.equal(again!.fence.id, first);
    await given.settled(again!, dead());
    assert.deepEqual(idsOf(await heads(given, { blocksOnDead })), []);
  },

  "a row that was dead and is replayed blocks again when it dies": async (given) => {
    const { first } = await aBlockedKey(given);
    await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now);
    const { eventId } = await given.row(first);
    await given.storage.queries(replayQueries).reopen([{
      eventId,
      deliveries: [aDelivery({ id: eventId }, { orderKey: "a" })],
    }], given.now);
    const [again] = await heads(given, { blocksOnDead });
    await given.settled(again!, dead());
    assert.deepEqual(idsOf(await heads(given, { blocksOnDead })), []);
  },

  "a dead row does not block earlier rows": async (given) => {
    const [first, second, third] = await fireKeys(given, "a", "a", "a");
    for (const settlement of [succeeded, dead()]) {
      const [held] = await heads(given, { blocksOnDead });
      await given.settled(held!, settlement);
    }
    const { eventId } = await given.row(first);
    await given.storage.queries(replayQueries).reopen([{
      eventId,
      deliveries: [aDelivery({ id: eventId }, { orderKey: "a" })],
    }], given.now);
    const [again] = await heads(given, { blocksOnDead });
    assert.equal(again!.fence.id, first);
    await given.settled(again!, succeeded);
    assert.deepEqual(idsOf(await heads(given, { blocksOnDead })), []);
    assert.ok(second && third);
  },

  "a named row behind a dead one is not claimed": async (given) => {
    const { second } = await aBlockedKey(given);
    const named = (blocks: boolean) =>
      given.storage.claimOnly({
        worker: "w",
        receivers: [{ key: "stock.reserve", leaseMs: 1_000 }],
        ordered: [{ key: "stock.reserve", blocksOnDead: blocks }],
        only: { deliveryIds: [second] },
        now: given.now,
      });
    assert.deepEqual(idsOf(await named(true)), []);
    assert.deepEqual(idsOf(await named(false)), [second]);
  },

  "lists and counts each blocked key with owed rows once": async (given) => {
    const { other } = await aBlockedKey(given);
    await fireKeys(given, "a", "c");
    await given.settled(other, dead());
    const [c] = (await heads(given, { blocksOnDead })).filter(({ event }) => event.key === "c");
    await given.settled(c!, dead());
    const count = () => given.storage.queries(monitorQueries).blocked(["stock.reserve", "other"], 10);
    // "a" alone: nothing is owed behind the dead rows of "b" and "c".
    assert.deepEqual(await count(), [{ receiverKey: "stock.reserve", keys: 1, first: ["a"] }]);
    await fireKeys(given, "b");
    assert.deepEqual(await count(), [{ receiverKey: "stock.reserve", keys: 2, first: ["a", "b"] }]);
    assert.deepEqual((await given.storage.queries(monitorQueries).blocked(["stock.reserve"], 1))[0]!.first, ["a"]);
    for (const key of ["a", "b"]) {
      await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", key, given.now);
    }
    assert.deepEqual(await count(), []);
  },

  "unblocking covers a key's targets but not keys sharing its prefix": async (given) => {
    const digestOf = async (target: string) => {
      const { orderKeyOf } = await import("../../../src/storage/contract/keys.ts");
      return orderKeyOf({ id: "", key: "a" }, target);
    };
    for (const target of ["x", "y"]) await given.fire({ key: "a", target, orderKey: await digestOf(target) });
    await fireKeys(given, "a#b", "a", "ab");
    for (const row of await heads(given)) await given.settled(row, dead());
    for (const key of ["a", "a#b"]) await fireKeys(given, key);
    for (const target of ["x", "y"]) await given.fire({ key: "a", target, orderKey: await digestOf(target) });
    const blocked = await given.storage.queries(monitorQueries).blocked(["stock.reserve"], 10);
    assert.deepEqual(blocked, [{ receiverKey: "stock.reserve", keys: 4, first: ["a", "a#b"] }]);
    assert.equal((await given.storage.queries(blockedKeyQueries).blocking("stock.reserve", "a")).length, 3);
    assert.equal(await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now), 3);
    assert.equal((await given.storage.queries(blockedKeyQueries).blocking("stock.reserve", "a#b")).length, 1);
    assert.equal((await given.storage.queries(blockedKeyQueries).blocking("stock.reserve", "ab")).length, 1);
  },
};
