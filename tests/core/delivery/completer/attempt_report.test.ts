import assert from "node:assert/strict";
import { it } from "node:test";
import { Attempt } from "../../../../src/delivery/attempt/attempt.ts";
import type { Outcome } from "../../../../src/retry/outcome.ts";
import { reportOf } from "../../../../src/delivery/completer/attempt_report.ts";
import type { Answer, Settlement } from "../../../../src/storage/contract/settlement.ts";
import { claimed, contextOf, coreOf } from "../given.ts";

function attempt(outcome: Outcome, settlement: Settlement | null, answer?: Answer): Attempt {
  const core = coreOf({});
  const made = new Attempt(core, claimed(1, { availableAt: 1_000_000n, claimedNow: 3_500_000n }), {
    claimedAt: 10_000,
  });
  return Object.assign(made, { outcome, settlement, answer });
}

const done = { kind: "succeeded" } as const;

it("lag adds database time until the claim and local time until the start", () => {
  const one = attempt(done, done, "applied");
  contextOf(coreOf({}), one);
  one.startedAt = 10_250;
  one.endedAt = 10_300;
  const report = { receiverKey: "stock.reserve", outcome: "succeeded", lagSeconds: 2.75, durationSeconds: 0.05 };
  assert.deepEqual(reportOf(one), report);
});

it("an attempt that never started has no lag or duration", () => {
  const one = attempt({ kind: "unknownReceiver" }, { kind: "orphaned", error: "" }, "applied");
  one.endedAt = 2;
  assert.deepEqual(reportOf(one), {
    receiverKey: "stock.reserve",
    outcome: "orphaned",
    lagSeconds: null,
    durationSeconds: null,
  });
});

it("names each outcome", () => {
  const failed: Outcome = { kind: "failed", error: new Error("no") };
  const ends: [Attempt, string][] = [
    [attempt(done, done, "applied"), "succeeded"],
    [attempt(done, done, "already"), "succeeded"],
    [attempt(done, done, "lost"), "lost"],
    [attempt(done, done, "gone"), "unrecorded"],
    [attempt({ kind: "lost" }, null), "lost"],
    [attempt({ kind: "unrecorded", error: null }, null), "unrecorded"],
    [attempt({ kind: "enqueued" }, null), "handed_over"],
    [attempt({ kind: "released" }, { kind: "released" }, "applied"), "released"],
    [attempt(failed, { kind: "retryAt", delayMs: 1, error: "" }, "applied"), "failed"],
    [attempt(failed, { kind: "deferredUntil", delayMs: 1, error: "" }, "applied"), "deferred"],
    [attempt(failed, { kind: "notYetUntil", until: 1n }, "applied"), "not_yet"],
    [attempt({ kind: "databaseOutage", error: null }, { kind: "postponed", delayMs: 1 }, "applied"), "postponed"],
    [attempt(failed, { kind: "dead", error: "", counted: true }, "applied"), "dead"],
  ];
  for (const [one, name] of ends) assert.equal(reportOf(one).outcome, name);
});
