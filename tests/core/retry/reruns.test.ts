import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { receiveWithRetry } from "../../../src/brokers/shared/retry.ts";
import { BrokerUnavailable, TopicUnavailable } from "../../../src/errors.ts";
import { minRerunWaitMs } from "../../../src/retry/backoff.ts";
import { RetryAfter } from "../../../src/retry/control_errors.ts";
import type { RetryContext } from "../../../src/retry/decide_settlement.ts";
import type { Outcome } from "../../../src/retry/outcome.ts";
import { countRerun, decideWithReruns } from "../../../src/retry/reruns.ts";
import { systemClock } from "../../../src/util/clock.ts";
import { withFailureCause } from "../../../src/util/failure_policy.ts";
import { staleStatement } from "../../support/database_errors.ts";
import { itInVirtualTime } from "../../support/virtual_time.ts";
import { takeTime } from "../../support/wait_for.ts";

const clock = { ...systemClock, monotonic: () => 0 };
const backoff = { baseMs: 1, capMs: 3_600_000 };
const context = { backoff, attempt: 1, owedForMs: 0, giveUpAfterMs: 1000, maxRetryAfterMs: 5 } as RetryContext;

/** The delays that one delivery gets if it has this outcome eighty times. */
function delaysAfter(outcome: Outcome): number[] {
  const owner = { clock };
  const decide = () => decideWithReruns(owner, "1", outcome, context) as { delayMs: number };
  return Array.from({ length: 80 }, () => Math.round(decide().delayMs));
}

const CAUSES: Record<string, Outcome> = {
  "a stale statement": { kind: "staleStatement", error: staleStatement() },
  "a database's outage": { kind: "databaseOutage", error: new Error("down") },
  "a lost session": { kind: "databaseOutage", error: withFailureCause(new Error("gone"), "sessionGone") },
  "a task queue's outage": { kind: "notEnqueued" },
  "a broker's outage": { kind: "failed", error: new BrokerUnavailable("the broker", "no connection") },
  "a lost reply": { kind: "failed", error: withFailureCause(new BrokerUnavailable("the broker", "silent"), "noReply") },
  "a full topic": { kind: "failed", error: new TopicUnavailable("the broker", "orders", "full") },
};

describe("reruns that use no attempt", () => {
  for (const [cause, outcome] of Object.entries(CAUSES)) {
    it(`back off after ten: ${cause}`, () => {
      const delays = delaysAfter(outcome);
      assert.equal(delays.filter((ms) => ms <= 2).length, 10);
      assert.deepEqual([delays[10], delays[11], delays[79]], [50, 55, 30_000]);
    });
  }

  it("keep the delay that the handler asked for", () => {
    const error = new RetryAfter({ milliseconds: 5 }, { counts: false });
    assert.deepEqual(delaysAfter({ kind: "failed", error }), Array(80).fill(5));
  });

  it("stay within the backoff's cap", () => {
    assert.equal(minRerunWaitMs({ baseMs: 1, capMs: 200 }, 10_000), 200);
  });

  it("are counted for the 10,000 deliveries that were rerun last", () => {
    const owner = { clock };
    for (let id = 0; id < 10_000; id++) countRerun(owner, String(id));
    assert.deepEqual(["0", "new", "0", "1"].map((id) => countRerun(owner, id)), [1, 0, 2, 0]);
  });

  it("are counted anew in a pass a minute later", () => {
    let now = 0;
    const owner = { clock: { ...clock, monotonic: () => now } };
    assert.deepEqual([0, 30_000, 30_000, 59_000].map((ms) => (now += ms, countRerun(owner, "1"))), [0, 1, 2, 0]);
  });

  itInVirtualTime("back off while a broker's message cannot be recorded", async () => {
    const stop = new AbortController();
    let calls = 0;
    const receiving = receiveWithRetry(() => Promise.reject(new Error(`failure ${++calls}`)), stop.signal);
    await takeTime(60_000);
    stop.abort();
    // The delays are 1, 1, 1, 1, 1, 2, 4, 8, 15 and 15 seconds.
    assert.deepEqual([await receiving, calls], [false, 11]);
  });
});
