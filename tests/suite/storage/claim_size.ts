import assert from "node:assert/strict";
import { type Cases, type Given, idsOf } from "./given.ts";
import { aDelivery, anEvent, range } from "./samples.ts";

/** 100,000 bytes in half as many characters, and far fewer once compressed. */
const LARGE = JSON.stringify("é".repeat(49_999));

const MANY = range(200).map((n) => `r${n}`);

function stopsAtMaxBytes(receivers: readonly string[]) {
  return async (given: Given) => {
    for (const n of range(7)) await given.fire({ payload: LARGE, receivers: [receivers[n % receivers.length]!] });
    const ids = (await given.rows()).map(({ id }) => id);
    assert.deepEqual(idsOf(await given.claim({ receivers, maxBytes: 1 })), ids.slice(0, 1));
    assert.deepEqual(idsOf(await given.claim({ receivers, maxBytes: 200_000 })), ids.slice(1, 3));
    assert.deepEqual(idsOf(await given.claim({ receivers, maxBytes: 200_001 })), ids.slice(3, 6));
    assert.deepEqual(idsOf(await given.claim({ receivers, maxBytes: 200_000 })), ids.slice(6));
  };
}

function takesOldestFirst(receiverOf: (n: number) => number, receivers = MANY) {
  return async (given: Given) => {
    // The second half is due first, so that due order differs from id order.
    for (const at of [given.now, given.later(-1)]) {
      const events = range(250).map(() => anEvent());
      const deliveries = events.map((event, n) => aDelivery(event, { receiverKey: MANY[receiverOf(n)]! }));
      await given.storage.transaction((tx) => given.storage.append(tx, events, deliveries, at));
    }
    const ids = (await given.rows()).map(({ id }) => id);
    const expected = [...ids.slice(250), ...ids.slice(0, 250)];
    await given.fire({ receivers, at: given.later(1) });
    for (const limit of [128, 1, 100, 256, 100]) {
      assert.deepEqual(idsOf(await given.claim({ receivers, limit })), expected.splice(0, limit));
    }
  };
}

/** Claims of large payloads and for many receivers. */
export const claimSizeCases: Cases = {
  "stops at maxBytes with one receiver": stopsAtMaxBytes(MANY.slice(0, 1)),
  "stops at maxBytes with a few receivers": stopsAtMaxBytes(MANY.slice(0, 3)),
  "stops at maxBytes with many receivers": stopsAtMaxBytes(MANY),

  "an ordered claim stops at maxBytes and resumes after the last key it took": async (given) => {
    for (const key of "abcde") await given.fire({ payload: LARGE, key, orderKey: key, at: given.later(-60_000) });
    const claimAfter = async (after?: string) => {
      const receivers = [{ key: "stock.reserve", leaseMs: 60_000, blocksOnDead: false, after }];
      const request = { worker: "worker-a", receivers, limit: 100, maxBytes: 200_000, window: 100, now: given.now };
      const { rows, next } = await given.storage.claimOrdered(request);
      return [rows.map(({ event }) => event.key).join(""), next.get("stock.reserve")];
    };
    assert.deepEqual(await claimAfter(), ["ab", "b"]);
    assert.deepEqual(await claimAfter("b"), ["cd", "d"]);
    assert.deepEqual(await claimAfter("d"), ["e", null]);
  },

  "takes the oldest rows when many receivers alternate": takesOldestFirst((n) => n % 200),
  "takes the oldest rows when many receivers have runs": takesOldestFirst((n) => Math.floor(n / 60)),
  "takes the oldest rows when one of many receivers has most": takesOldestFirst((n) => Math.min(n, 20)),
  "takes the oldest rows when one of many receivers has all": takesOldestFirst(() => 7),
  // With 65 receivers, Postgres begins by reading two or four rows of each. Some have fewer than that, and some more.
  "takes the oldest rows when many receivers have backlogs of every size": takesOldestFirst(
    (n) => Math.floor(64 * ((n * 37 % 250) / 250) ** 3),
    MANY.slice(0, 65),
  ),
};
