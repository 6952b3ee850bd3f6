import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SpreadQueue } from "../../../src/delivery/fetcher/spread_queue.ts";

const rowsOf = (targets: number) => Array.from({ length: 100 }, (_, n) => ({ target: String(n % targets) }));

describe("SpreadQueue", () => {
  it("allows a bounded run of ordinary claims while targets differ", () => {
    const queue = new SpreadQueue();
    queue.onClaimedByTarget(rowsOf(5), 0);
    assert.equal(queue.isActive(0), false);
    queue.onClaimedByTarget(rowsOf(100), 0);
    assert.deepEqual([queue.isActive(249), queue.isActive(250)], [true, false]);
    for (let claim = 0; claim < 32; claim++) queue.onClaimed(rowsOf(100), 0);
    assert.equal(queue.isActive(0), false);
  });

  it("stops at one target's backlog, and waits before it tries again", () => {
    const queue = new SpreadQueue();
    queue.onClaimedByTarget(rowsOf(100), 0);
    queue.onClaimed(rowsOf(1), 0);
    const tries = [0, 999, 1_000].map((now) => (queue.onClaimedByTarget(rowsOf(100), now), queue.isActive(now)));
    assert.deepEqual(tries, [false, false, true]);
  });
});
