import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ErrorBackoff } from "../../../src/util/error_backoff.ts";

const failures = (outage: ErrorBackoff, count: number) =>
  Array.from({ length: count }, () => outage.recordFailure("claim", new Error("connection refused")));

describe("outage", () => {
  it("waits longer each time, up to 15 seconds", () => {
    assert.deepEqual(failures(new ErrorBackoff(1000), 6), [1000, 2000, 4000, 8000, 15_000, 15_000]);
  });

  it("starts at one second even with a long poll interval", () => {
    assert.deepEqual(failures(new ErrorBackoff(3_600_000), 2), [1000, 2000]);
  });

  it("logs recovery once and resets", () => {
    const outage = new ErrorBackoff(1000);
    assert.equal(outage.isFailing, false);
    assert.equal(outage.recordSuccess(), false);
    failures(outage, 3);
    assert.equal(outage.isFailing, true);
    assert.equal(outage.recordSuccess(), true);
    assert.equal(outage.recordSuccess(), false);
    assert.deepEqual(failures(outage, 2), [1000, 2000]);
  });
});
