import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClaimSizer } from "../../src/relay/claim_sizer.ts";

/** The size after each of a series of full claims, which take the given milliseconds. */
function sizesAfter(sizer: ClaimSizer, durations: number[]): number[] {
  let now = 0;
  return durations.map((ms) => (sizer.onClaimed(sizer.size, now += ms), sizer.size));
}

describe("the size of a relay's claims", () => {
  it("grows in steps to the maximum while claims are delivered quickly", () => {
    assert.deepEqual(sizesAfter(new ClaimSizer(100, 1000), [1, 1, 1, 1]), [100, 400, 1000, 1000]);
  });

  it("drops at once to what the relay delivers in 50 ms, and not below the minimum", () => {
    assert.deepEqual(sizesAfter(new ClaimSizer(100, 1000), [1, 1, 1, 200, 5000]).slice(2), [1000, 250, 100]);
  });

  it("returns to the minimum after an empty claim", () => {
    const sizer = new ClaimSizer(100, 1000);
    sizesAfter(sizer, [1, 1, 1]);
    sizer.onClaimed(0, 4);
    assert.equal(sizer.size, 100);
  });

  it("stays at a size that was set", () => {
    assert.deepEqual(sizesAfter(new ClaimSizer(7, 7), [1, 1, 5000]), [7, 7, 7]);
  });
});
