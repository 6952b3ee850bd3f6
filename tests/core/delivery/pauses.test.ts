import assert from "node:assert/strict";
import { it } from "node:test";
import { PauseCache } from "../../../src/delivery/pauses/pause_cache.ts";
import { pausedBetween, periodsAfter } from "../../../src/delivery/pauses/periods.ts";
import { pauseQueries, type PauseRecord, type PauseSnapshot } from "../../../src/storage/sql/queries/pauses.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { coreOf } from "./given.ts";
import { fake, fakeQueries } from "../../support/changed_storage.ts";

const PAUSE: PauseRecord = {
  scope: "receiver",
  name: "mail",
  version: 1,
  receivers: ["mail"],
  reason: null,
  actor: null,
  sinceMs: 0,
  untilMs: null,
  isResumed: false,
  earlier: [],
};

function cacheWithManualReads() {
  const reads: PromiseWithResolvers<PauseSnapshot>[] = [];
  const read = () => reads[reads.push(Promise.withResolvers()) - 1]!.promise;
  const clock = new ManualClock();
  const core = coreOf({ queries: fakeQueries(fake(pauseQueries, { read })) });
  return { reads, clock, cache: new PauseCache({ ...core, clock }) };
}

it("a slow read does not undo a newer pause", async () => {
  const { reads, cache } = cacheWithManualReads();
  const [older, newer] = [cache.reload(), cache.reload()];
  reads[1]!.resolve({ records: [PAUSE], nowMs: 1 });
  await newer;
  reads[0]!.resolve({ records: [], nowMs: 0 });
  await older;
  assert.deepEqual(cache.unpaused(["mail", "stock"], undefined), ["stock"]);
});

it("claims share one read of the pauses, which stay in effect when a later read fails", async () => {
  const { reads, clock, cache } = cacheWithManualReads();
  const claims = [cache.refreshForClaim(), cache.refreshForClaim()];
  reads[0]!.resolve({ records: [PAUSE], nowMs: 0 });
  await Promise.all(claims);
  assert.deepEqual([cache.refreshForClaim(), reads.length], [undefined, 1]);
  clock.advance({ seconds: 1 });
  const starting = cache.refreshForStart();
  reads[1]!.reject(new Error("down"));
  await starting;
  assert.deepEqual([cache.refreshForStart(), cache.unpaused(["mail"], undefined)], [undefined, []]);
});

it("the history of pauses is bounded, and never undercounts", () => {
  let record = { ...PAUSE, untilMs: 1 };
  for (let n = 1; n < 100; n++) {
    record = { ...record, sinceMs: 10 * n, untilMs: 10 * n + 1, earlier: periodsAfter(record) };
  }
  assert.equal(record.earlier.length, 32);
  assert.deepEqual([pausedBetween([record], 700, 1000), pausedBetween([record], 0, 1000)], [30, 671 + 32]);
});
