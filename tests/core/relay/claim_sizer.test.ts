import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClaimSizer } from "../../../src/relay/claim_sizer.ts";

/** A claim. By default it is full, and all its rows start in 1 ms. */
interface Step {
  readonly ms?: number;
  readonly started?: number;
  readonly unfinished?: number;
  readonly rows?: number;
  readonly target?: string;
}

/** The size after each step. */
function sizesAfter(steps: Step[], sizer = new ClaimSizer(100, 1000)): number[] {
  return steps.map(({ ms = 1, rows = sizer.size, started = rows, unfinished = 0, target = "" }) => {
    sizer.onStarted(Array(rows).fill({ target }), started, ms, unfinished);
    return sizer.size;
  });
}

/** The size after each step that follows a fast phase. */
function sizesOnceGrown(...steps: Step[]): number[] {
  return sizesAfter([{}, {}, {}, {}, ...steps]).slice(4);
}

describe("the size of a relay's claims", () => {
  it("grows in steps to the maximum while claims are delivered quickly", () => {
    assert.deepEqual(sizesAfter([{}, {}, {}, {}]), [400, 1000, 1000, 1000]);
  });

  it("drops at once to what the relay starts promptly, and not below the minimum", () => {
    assert.deepEqual(sizesOnceGrown({ ms: 200 }, { ms: 5000 }), [250, 100]);
  });

  it("drops when claims stay fast but their rows do not start", () => {
    assert.deepEqual(sizesOnceGrown({ ms: 50, started: 10 }), [100]);
  });

  it("drops while outcomes are recorded more slowly than rows are claimed", () => {
    assert.deepEqual(sizesOnceGrown({ unfinished: 3000 }, { unfinished: 3001 }, {}), [1000, 100, 400]);
  });

  it("returns to the minimum after an empty claim", () => {
    assert.deepEqual(sizesOnceGrown({ rows: 0 }), [100]);
  });

  it("grows only as far as long targets allow", () => {
    assert.deepEqual(sizesAfter(Array(3).fill({ target: "x".repeat(3000) })), [333, 333, 333]);
    assert.deepEqual(sizesAfter(Array(3).fill({ target: "x".repeat(60_000) })), [100, 100, 100]);
  });

  it("stays at a size that was set", () => {
    assert.deepEqual(sizesAfter([{}, {}, { ms: 5000 }], new ClaimSizer(7, 7)), [7, 7, 7]);
  });
});
