import assert from "node:assert/strict";
import {
  deliveryPageQueries,
  type FailedFilter,
  type FailedRecord,
} from "../../../src/storage/sql/queries/delivery_pages.ts";
import { all, type Cases, type Given } from "./given.ts";
import { dead, range, retryIn, succeeded } from "./samples.ts";

/** Fires an event that is owed to these receivers, and has each fail once. */
async function failed(given: Given, receivers: readonly string[], delayMs = 1000): Promise<void> {
  await given.fire({ receivers });
  await given.storage.settle(all(await given.claim({ receivers }), retryIn(delayMs)), given.now);
}

const keysOf = (rows: readonly FailedRecord[]) => rows.map(({ receiverKey }) => receiverKey);

export const failedCases: Cases = {
  "returns a retrying row's details": async (given) => {
    const event = await given.fire({ name: "orders.placed", target: "a" });
    await given.settled(await given.claimOne(), retryIn(5000, "Error: no luck"));
    const { id, availableAt } = await given.row();
    assert.deepEqual(await given.storage.queries(deliveryPageQueries).failed({ limit: 10 }), [{
      id,
      eventId: event.id,
      eventName: "orders.placed",
      receiverKey: "stock.reserve",
      target: "a",
      attempts: 1,
      availableAt,
      lastError: "Error: no luck",
    }]);
  },

  "excludes unattempted, dead and successful rows": async (
    given,
  ) => {
    await failed(given, ["failed"]);
    await given.fire({ receivers: ["dead", "succeeded"] });
    const [first, second] = await given.claim({ receivers: ["dead", "succeeded"] });
    await given.settled(first!, dead());
    await given.settled(second!, succeeded);
    await given.fire({ receivers: ["pending"] });
    assert.deepEqual(keysOf(await given.storage.queries(deliveryPageQueries).failed({ limit: 10 })), ["failed"]);
  },

  "pages by receiver, time and id without duplicates": async (given) => {
    for (const n of range(3)) await failed(given, ["b", "a", "c"], 9000 - n * 1000);
    const whole = await given.storage.queries(deliveryPageQueries).failed({ limit: 100 });
    assert.deepEqual(keysOf(whole), ["a", "a", "a", "b", "b", "b", "c", "c", "c"]);
    for (const limit of [1, 2, 4]) {
      const pages: FailedRecord[] = [];
      for (let after: FailedFilter["after"];; after = pages.at(-1)) {
        const page = await given.storage.queries(deliveryPageQueries).failed({ after, limit });
        if (page.length === 0) break;
        assert.ok(page.length <= limit);
        pages.push(...page);
      }
      assert.deepEqual(pages, whole);
    }
    const ofOne = await given.storage.queries(deliveryPageQueries).failed({ receiverKey: "b", limit: 100 });
    assert.deepEqual(ofOne, whole.slice(3, 6));
    const rest = await given.storage.queries(deliveryPageQueries).failed({
      receiverKey: "b",
      after: ofOne[0],
      limit: 100,
    });
    assert.deepEqual(rest, whole.slice(4, 6));
    const moments = whole.filter(({ receiverKey }) => receiverKey === "a").map(({ availableAt }) => availableAt);
    assert.ok(moments[0]! < moments[1]! && moments[1]! < moments[2]!);
  },
};
