import assert from "node:assert/strict";
import { it } from "node:test";
import { DurationEstimator } from "../../../../src/delivery/scheduler/duration_estimator.ts";

it("has no estimate before the first run", () => {
  assert.equal(new DurationEstimator(() => 0).expectedMs("mail"), 0);
});

it("estimates from the last 20 runs and ignores one outlier", () => {
  const pace = new DurationEstimator(() => 0);
  pace.note("mail", 900);
  assert.equal(pace.expectedMs("mail"), 900, "one run is all that is known");
  for (let n = 0; n < 19; n++) pace.note("mail", 10 + n);
  assert.equal(pace.expectedMs("mail"), 28);
  pace.note("mail", 900);
  pace.note("mail", 900);
  assert.equal(pace.expectedMs("mail"), 900, "two of 20 are");
  assert.equal(pace.expectedMs("stock"), 0);
});

it("only the last 20 runs count, and those of the last 15 minutes", () => {
  let now = 0;
  const pace = new DurationEstimator(() => now);
  for (let n = 0; n < 5; n++) pace.note("mail", 5000);
  for (let n = 0; n < 20; n++) pace.note("mail", 1);
  assert.equal(pace.expectedMs("mail"), 1);
  pace.note("stock", 60_000);
  now = 15 * 60_000;
  assert.equal(pace.expectedMs("stock"), 60_000);
  now++;
  assert.equal(pace.expectedMs("stock"), 0, "it is tried again");
});
