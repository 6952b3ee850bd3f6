import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClaimSizer } from "../../src/relay/claim_sizer.ts";

/** A claim, and what happened since the previous one. By default it is full, and all earlier rows finished in 1 ms. */
interface Step {
  readonly ms?: number;
  readonly started?: number;
  readonly unfinishedCount?: number;
  readonly rows?: number;
  readonly target?: string;
}

/** The size after each step. */
function sizesAfter(steps: Step[], sizer = new ClaimSizer(100, 1000)): number[] {
  let [now, total, previous] = [0, 0, 0];
  return steps.map(({ ms = 1, started = previous, unfinishedCount = 0, rows = sizer.size, target = "" }) => {
    previous = rows;
    sizer.onClaimed(Array(rows).fill({ target }), { started: total += started, unfinishedCount }, now += ms);
    return sizer.size;
  });
}

/** The size after each step that follows a fast phase. */
function sizesOnceGrown(...steps: Step[]): number[] {
  return sizesAfter([{}, {}, {}, {}, ...steps]).slice(4);
}

describe("the size of a relay's claims", () => {
  it("grows in steps to the maximum while claims are delivered quickly", () => {
    assert.deepEqual(sizesAfter([{}, {}, {}, {}]), [100, 400, 1000, 1000]);
  });

  it("does not grow when a backlog appears just after an empty claim", () => {
    assert.deepEqual(sizesAfter([{ rows: 0 }, {}]), [100, 100]);
  });

  it("drops at once to what the relay starts in 50 ms, and not below the minimum", () => {
    assert.deepEqual(sizesOnceGrown({ ms: 200 }, { ms: 5000 }), [250, 100]);
  });

  it("leaves the wait for a slow claim out of the rate", () => {
    const sizer = new ClaimSizer(100, 1000);
    const rows = Array(1000).fill({ target: "" });
    sizer.onClaimed(rows, { started: 0, unfinishedCount: 0 }, 0);
    sizer.onStarved(900);
    sizer.onClaimed(rows, { started: 1000, unfinishedCount: 0 }, 1000);
    assert.equal(sizer.size, 500);
  });

  it("drops when claims stay fast but their rows do not start", () => {
    assert.deepEqual(sizesOnceGrown({ ms: 50, started: 10 }), [100]);
  });

  it("drops while outcomes are recorded more slowly than rows are claimed", () => {
    assert.deepEqual(sizesOnceGrown({ unfinishedCount: 2000 }, { unfinishedCount: 2001 }, {}), [1000, 100, 400]);
  });

  it("returns to the minimum after an empty claim", () => {
    assert.deepEqual(sizesOnceGrown({ rows: 0 }), [100]);
  });

  it("grows only as far as long targets allow", () => {
    assert.deepEqual(sizesAfter(Array(3).fill({ target: "x".repeat(3000) })), [100, 333, 333]);
    assert.deepEqual(sizesAfter(Array(3).fill({ target: "x".repeat(60_000) })), [100, 100, 100]);
  });

  it("stays at a size that was set", () => {
    assert.deepEqual(sizesAfter([{}, {}, { ms: 5000 }], new ClaimSizer(7, 7)), [7, 7, 7]);
  });
});
