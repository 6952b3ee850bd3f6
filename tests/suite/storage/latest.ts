import assert from "node:assert/strict";
import type { Cases } from "./given.ts";
import { anEvent, range, succeeded } from "./samples.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";

const NO_DELIVERY = "9223372036854775807";

/** Operator listings and lookups by id. */
export const latestCases: Cases = {
  "lists events newest first": async (given) => {
    for (const n of range(4)) await given.fire({ name: `event-${n}`, at: given.later(n) });
    const latest = await given.storage.queries(lookupQueries).latestEvents(3);
    assert.deepEqual(latest.map(({ name }) => name), ["event-3", "event-2", "event-1"]);
  },

  "filters by event name": async (given) => {
    for (const n of range(4)) await given.fire({ name: `event-${n % 2}`, key: String(n), at: given.later(n) });
    const latest = await given.storage.queries(lookupQueries).latestEvents(10, "event-1");
    assert.deepEqual(latest.map(({ key }) => key), ["3", "1"]);
    assert.deepEqual(await given.storage.queries(lookupQueries).latestEvents(10, "nothing"), []);
  },

  "returns unknown event ids in input order": async (given) => {
    const { id } = await given.fire();
    const [one, other] = [anEvent().id, anEvent().id];
    assert.deepEqual(await given.storage.queries(lookupQueries).unknownEvents([other, id, one]), [other, one]);
    assert.deepEqual(await given.storage.queries(lookupQueries).unknownEvents([id]), []);
    assert.deepEqual(await given.storage.queries(lookupQueries).unknownEvents([]), []);
  },

  "returns unknown delivery ids, also checking settled rows": async (given) => {
    await given.fireMany(2);
    const claimed = await given.claim();
    await given.settled(claimed[0]!, succeeded);
    const ids = claimed.map(({ fence }) => fence.id);
    assert.deepEqual(await given.storage.queries(lookupQueries).unknownDeliveries([NO_DELIVERY, ...ids]), [
      NO_DELIVERY,
    ]);
    assert.deepEqual(await given.storage.queries(lookupQueries).unknownDeliveries([]), []);
  },
};
