import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SpreadQueue } from "../../../src/delivery/fetcher/spread_queue.ts";

/** A hundred rows, of the targets from `first` on. */
function rowsOf(first: number, targets = 100): { target: string }[] {
  return Array.from({ length: 100 }, (_, n) => ({ target: String(first + n % targets) }));
}

function swept(hasMore: boolean): SpreadQueue {
  const queue = new SpreadQueue();
  queue.onSwept(Array.from({ length: 100 }, () => ({ hasMore })));
  return queue;
}

describe("SpreadQueue", () => {
  it("allows a bounded run of ordinary claims while targets have one row each", () => {
    const queue = swept(false);
    queue.onClaimedByTarget(rowsOf(0, 5), 0);
    assert.equal(queue.isActive(0), false);
    queue.onClaimedByTarget(rowsOf(0), 0);
    assert.deepEqual([queue.isActive(249), queue.isActive(250)], [true, false]);
    for (let claim = 1; claim <= 32; claim++) {
      assert.equal(queue.isActive(0), true);
      queue.onClaimed(rowsOf(100 * claim), 0);
    }
    assert.equal(queue.isActive(0), false);
  });

  it("allows none while many targets each have a backlog", () => {
    const queue = swept(true);
    queue.onClaimedByTarget(rowsOf(0), 0);
    assert.equal(queue.isActive(0), false);
  });

  it("stops when targets repeat, and waits before it tries again", () => {
    for (const repeating of [rowsOf(100, 1), rowsOf(0)]) {
      const queue = swept(false);
      queue.onClaimedByTarget(rowsOf(0), 0);
      queue.onClaimed(repeating, 0);
      const tries = [0, 999, 1_000].map((now) => (queue.onClaimedByTarget(rowsOf(0), now), queue.isActive(now)));
      assert.deepEqual(tries, [false, false, true]);
    }
  });
});
