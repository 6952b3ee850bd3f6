import assert from "node:assert/strict";
import type { Cases } from "./given.ts";
import { aDelivery, anEvent, range, retryIn, succeeded } from "./samples.ts";

const graceMs = 900_000;

export const unlistedReceiverCases: Cases = {
  "reports an unlisted key whose row is overdue by the grace period": async (given) => {
    await given.fire();
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs - 1)), []);
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs)), ["stock.reserve"]);
  },

  "ignores a known key": async (given) => {
    await given.fire({ receivers: ["a", "b"] });
    assert.deepEqual(await given.storage.unlistedReceivers(["a", "c"], graceMs, given.later(graceMs)), ["b"]);
  },

  "ignores a key announced within the grace period": async (given) => {
    await given.fire();
    const announced = given.later(graceMs);
    await given.storage.announce({ app: "shop", release: "1", receivers: ["stock.reserve"], now: announced });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs + 1)), []);
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(2 * graceMs - 1)), []);
  },

  "reports a key last announced before the grace period": async (given) => {
    await given.storage.announce({ app: "shop", release: "1", receivers: ["stock.reserve"], now: given.now });
    await given.fire({ at: given.later(1) });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs + 2)), ["stock.reserve"]);
  },

  "the latest of several announcements counts": async (given) => {
    await given.fire();
    for (const [i, app] of ["old", "new", "other"].entries()) {
      const receivers = app === "other" ? ["else"] : ["stock.reserve"];
      await given.storage.announce({ app, release: "1", receivers, now: given.later(i * graceMs) });
    }
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(2 * graceMs - 1)), []);
  },

  "supports a zero grace period": async (given) => {
    await given.storage.announce({ app: "shop", release: "1", receivers: ["stock.reserve"], now: given.later(-1) });
    await given.fire();
    assert.deepEqual(await given.storage.unlistedReceivers([], 0, given.now), ["stock.reserve"]);
  },

  "the grace counts from when the row is due": async (given) => {
    await given.fire({ dueAt: given.later(graceMs) });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs + 1)), []);
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(2 * graceMs)), ["stock.reserve"]);
  },

  "one old row is enough": async (given) => {
    await given.fire({ at: given.later(1_000) });
    await given.fire({ at: given.later(-1_000) });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs)), ["stock.reserve"]);
  },

  "ignores settled rows": async (given) => {
    await given.settled(await given.held(), succeeded);
    await given.settled(await given.held(), { kind: "orphaned", error: "" });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs)), []);
  },

  "includes failed rows": async (given) => {
    await given.settled(await given.held(), retryIn(0));
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs, given.later(graceMs)), ["stock.reserve"]);
  },

  "reports each key once": async (given) => {
    const keys = range(30).map((n) => `receiver-${n}`);
    const events = range(20).map(() => anEvent());
    const newDeliveries = events.flatMap((event) => keys.map((receiverKey) => aDelivery(event, { receiverKey })));
    await given.storage.transaction((tx) => given.storage.append(tx, events, newDeliveries, given.now));
    const found = await given.storage.unlistedReceivers(keys.slice(0, 10), graceMs, given.later(graceMs));
    assert.deepEqual(found.toSorted(), keys.slice(10).toSorted());
  },

  "an empty database has none": async (given) => {
    assert.deepEqual(await given.storage.unlistedReceivers(["a"], graceMs, given.now), []);
  },

  "uses the database clock by default": async (given) => {
    await given.fire({ receivers: ["old"], at: given.later(-2 * graceMs) });
    await given.fire({ receivers: ["new"], at: given.now });
    assert.deepEqual(await given.storage.unlistedReceivers([], graceMs), ["old"]);
  },
};
