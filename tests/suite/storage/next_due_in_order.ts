import assert from "node:assert/strict";
import type { Cases, Given } from "./given.ts";
import { fireKeys, heads } from "./ordered_given.ts";
import { dead, released, retryIn, succeeded } from "./samples.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

function next(given: Given, blocksOnDead = false, now = given.now): Promise<number | null> {
  return given.storage.nextDueInOrder([{ key: "stock.reserve", blocksOnDead }], now);
}

export const nextDueInOrderCases: Cases = {
  "null when there is nothing, 0 when a head is due": async (given) => {
    assert.equal(await next(given), null);
    assert.equal(await given.storage.nextDueInOrder([], given.now), null);
    await fireKeys(given, "a");
    assert.equal(await next(given), 0);
  },

  "uses a head's backoff and ignores rows behind it": async (given) => {
    await fireKeys(given, "a", "a", "a");
    const [held] = await heads(given);
    await given.settled(held!, retryIn(2_500));
    assert.equal(await next(given), 2_500);
    assert.equal(await next(given, false, given.later(2_500)), 0);
  },

  "a head under a lease counts until that lapses": async (given) => {
    await fireKeys(given, "a", "a");
    const [held] = await heads(given, { leaseMs: 3_000 });
    assert.equal(await next(given), 3_000);
    assert.equal(await next(given, false, given.later(3_000)), 0);
    await given.settled(held!, released);
    assert.equal(await next(given), 0);
  },

  "the nearest of several keys, and of several receivers": async (given) => {
    await given.fire({ orderKey: "a", dueAt: given.later(3_000) });
    await given.fire({ orderKey: "b", dueAt: given.later(1_000) });
    await given.fire({ orderKey: "b", dueAt: given.later(100) });
    await given.fire({ orderKey: "a", dueAt: given.later(500), receivers: ["other"] });
    assert.equal(await next(given), 1_000);
    const receivers = ["stock.reserve", "other"].map((key) => ({ key, blocksOnDead: false }));
    assert.equal(await given.storage.nextDueInOrder(receivers, given.now), 500);
  },

  "a key behind a dead row counts only if blocking is off": async (given) => {
    await fireKeys(given, "a", "a");
    const [held] = await heads(given);
    await given.settled(held!, dead());
    assert.equal(await next(given, true), null);
    assert.equal(await next(given, false), 0);
    await given.storage.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now);
    assert.equal(await next(given, true), 0);
  },

  "a row that runs behind a reopened one counts for its key": async (given) => {
    await fireKeys(given, "a", "a");
    const [first] = await heads(given);
    await given.settled(first!, succeeded);
    await heads(given, { leaseMs: 3_000 });
    const eventId = first!.event.id;
    const newDelivery = {
      eventId,
      receiverKey: "stock.reserve",
      target: "",
      maxAttempts: 5,
      dueAt: null,
      dueInMs: null,
    };
    await given.storage.queries(replayQueries).reopen(
      [{ eventId, deliveries: [{ ...newDelivery, orderKey: "a" }] }],
      given.now,
    );
    assert.equal(await next(given), 3_000);
  },
};
