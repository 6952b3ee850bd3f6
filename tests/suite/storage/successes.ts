import assert from "node:assert/strict";
import type { Instant } from "../../../src/util/instant.ts";
import { all, type Cases, type Given } from "./given.ts";
import { batches, ended, pruned } from "./prune.ts";
import { wanted } from "./reopen.ts";
import { dead, hostileTexts, range, retryIn, succeeded } from "./samples.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

const MINUTE = 60_000;

async function last(given: Given, ...keys: string[]): Promise<Record<string, Instant>> {
  const { successes } = await given.storage.queries(successQueries).lastSuccesses(keys, given.now);
  return Object.fromEntries(successes.map(({ receiverKey, succeededAt }) => [receiverKey, succeededAt]));
}

/** A success of the receiver at that moment. */
async function success(given: Given, receiverKey: string, at: Instant): Promise<void> {
  const event = await given.fire({ receivers: [receiverKey] });
  const [claimed] = (await given.claim({ receivers: [receiverKey] })).filter((row) => row.event.id === event.id);
  await given.settled(claimed!, succeeded, at);
}

export const successCases: Cases = {
  "a receiver that never succeeded has none": async (given) => {
    await given.fire({ receivers: ["pending"] });
    await ended(given, "ordinary", dead(), { receivers: ["dead"] });
    await ended(given, "ordinary", retryIn(1), { receivers: ["failed"] });
    assert.deepEqual(await last(given, "pending", "dead", "failed", "unknown"), {});
    assert.deepEqual(await last(given), {});
  },

  "returns each requested receiver's latest success": async (given) => {
    await success(given, "a", given.later(2_000));
    await success(given, "a", given.later(1_000));
    await success(given, "b", given.later(3_000));
    await success(given, "c", given.later(4_000));
    assert.deepEqual(await last(given, "a", "b"), { a: given.later(2_000), b: given.later(3_000) });
  },

  "uses the given time or the database clock": async (given) => {
    assert.equal((await given.storage.queries(successQueries).lastSuccesses(["a"], given.now)).now, given.now);
    assert.equal((await given.storage.queries(successQueries).lastSuccesses([], given.now)).now, given.now);
    const { now } = await given.storage.queries(successQueries).lastSuccesses(["a"]);
    given.assertNow(now);
  },

  "survive a replay": async (given) => {
    const event = await ended(given, "ordinary", succeeded);
    await given.storage.queries(replayQueries).reopen(
      [wanted(event, { receiverKey: "stock.reserve" })],
      given.later(5_000),
    );
    assert.deepEqual(await last(given, "stock.reserve"), { "stock.reserve": given.now });
  },

  "survive pruning in any order": async (given) => {
    const newer = await given.fire({ receivers: ["a"], deleteWhen: "settled" });
    await given.settled(await given.claimOne({ receivers: ["a"] }), succeeded, given.later(2_000));
    await success(given, "a", given.later(1_000));
    assert.equal(await pruned(given, "settled"), 1);
    assert.deepEqual(await given.storage.findEvents({ ids: [newer.id] }), []);
    assert.equal(await pruned(given, "ordinary"), 1);
    assert.deepEqual(await given.rows(), []);
    assert.deepEqual(await last(given, "a"), { a: given.later(2_000) });
  },

  "survive pruning an event larger than a batch": async (given) => {
    const receivers = range(10).map((n) => `r${n}`);
    await ended(given, "ordinary", succeeded, { receivers });
    await batches(given, "ordinary", { maxRows: 3 });
    assert.deepEqual(await last(given, ...receivers), Object.fromEntries(receivers.map((key) => [key, given.now])));
  },

  "exclude pruned dead deliveries": async (given) => {
    await ended(given, "ordinary", dead());
    assert.equal(await pruned(given, "ordinary"), 1);
    assert.deepEqual(await last(given, "stock.reserve"), {});
  },

  "checkpointing never changes the result": async (given) => {
    const at = (minutes: number) => given.later(minutes * MINUTE);
    const minutes = [0, 1, 4, 9, 10, 11, 19, 20, 21, 30, 61, 62];
    for (const n of minutes) {
      await success(given, `r${n}`, at(n));
      await success(given, "all", at(n));
      await given.storage.queries(successQueries).rememberSuccesses(at(n));
      const expected = minutes.filter((m) => m <= n).map((m) => [`r${m}`, at(m)]);
      assert.deepEqual(await last(given, ...minutes.map((m) => `r${m}`), "all"), {
        ...Object.fromEntries(expected),
        all: at(n),
      });
    }
  },

  "include a success committed minutes after its timestamp": async (given) => {
    await given.storage.queries(successQueries).rememberSuccesses(given.now);
    await success(given, "late", given.later(-4 * MINUTE));
    await given.storage.queries(successQueries).rememberSuccesses(given.later(20 * MINUTE));
    assert.deepEqual(await last(given, "late"), { late: given.later(-4 * MINUTE) });
  },

  "concurrent checkpoints and prunes do not interfere": async (given) => {
    const keys = range(40).map((n) => `r${n}`);
    for (const round of range(5)) {
      const at = given.later(round * 20 * MINUTE);
      for (const deleteWhen of ["succeeded", null] as const) await given.fire({ receivers: keys, deleteWhen });
      await given.storage.settle(all(await given.claim({ receivers: keys }), succeeded), at);
      await Promise.all([
        given.storage.queries(successQueries).rememberSuccesses(at),
        given.second.queries(successQueries).rememberSuccesses(at),
        batches(given, "succeeded", { maxRows: 7 }),
        given.second.queries(successQueries).rememberSuccesses(at),
      ]);
      assert.deepEqual(await last(given, ...keys), Object.fromEntries(keys.map((key) => [key, at])));
    }
  },

  "any key is found": async (given) => {
    const keys = Object.values(hostileTexts).filter((text) => text.length <= 255);
    await given.fire({ receivers: keys });
    await given.storage.settle(all(await given.claim({ receivers: keys }), succeeded), given.now);
    const found = async () =>
      (await given.storage.queries(successQueries).lastSuccesses(keys, given.now)).successes.length;
    assert.equal(await found(), keys.length);
    assert.equal(await pruned(given, "ordinary"), 1);
    assert.equal(await found(), keys.length);
  },
};
