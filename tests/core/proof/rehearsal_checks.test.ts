import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findExtraCalls, findWrongOrder } from "../../proof/rehearsal/checks/calls.ts";
import { findFalseFindings, findFalseWarnings, findUnexplainedWaits } from "../../proof/rehearsal/checks/diagnoses.ts";
import type { Truth, Violation } from "../../proof/rehearsal/truth.ts";
import type { Call, Handler, Order, Work } from "../../proof/rehearsal/world.ts";

function call(startedAt: number, state: Call["state"] = "returned", killedAt?: number): Call {
  return { startedAt, endedAt: startedAt + 10, state, process: { killedAt } };
}

function work(handler: Handler, calls: Call[], order: Partial<Order> = {}): Work {
  return { handler, calls, dueAt: 0, order: { id: 1, customer: "Ada", ...order } };
}

function successAfter(failures: number, everyMs: number): Call[] {
  return [...Array.from({ length: failures }, (_, i) => call(i * everyMs, "threw")), call(failures * everyMs)];
}

const rulesOf = (violations: Iterable<Violation>): string[] => [...violations].map(([rule]) => rule);

describe("the rehearsal's count of calls", () => {
  const TOO_OFTEN = "a handler was called too often";
  const check = (one: Work, truth: Truth = {}) => rulesOf(findExtraCalls([one], truth));

  it("allows healthy work one call, even in a transaction", () => {
    assert.deepEqual(check(work("billing", [call(0)])), []);
    assert.deepEqual(check(work("billing", [call(0), call(100)])), [TOO_OFTEN]);
  });

  it("allows bad work its attempts, and one call after the repair", () => {
    assert.deepEqual(check(work("mail", successAfter(5, 1000), { fails: "mail" })), []);
    assert.deepEqual(check(work("mail", successAfter(6, 1000), { fails: "mail" })), [TOO_OFTEN]);
  });

  it("requires unlimited reruns to back off", () => {
    const outage = { reruns: () => Infinity };
    assert.deepEqual(check(work("crm", successAfter(100, 30_000)), outage), []);
    assert.deepEqual(check(work("crm", successAfter(100, 1000)), outage), ["reruns did not back off"]);
  });

  it("excuses a repeat only if the crash could have lost the outcome", () => {
    const killedAt = (at: number) => work("mail", [call(0, "returned", at), call(90_000)]);
    assert.deepEqual(check(killedAt(20)), []);
    assert.deepEqual(check(killedAt(30_000)), [TOO_OFTEN, "work was repeated without a crash"]);
  });
});

describe("the rehearsal's check of order", () => {
  const check = (earlier: Call[], customer = "Ada") =>
    rulesOf(findWrongOrder([work("sync", [call(100)], { id: 2, customer }), work("sync", earlier)]));

  it("accepts a key's orders in turn, and different keys in any order", () => {
    assert.deepEqual(check([call(0, "threw"), call(50)]), []);
    assert.deepEqual(check([call(200)], "Bob"), []);
  });

  it("rejects a start before the previous order has succeeded for the last time", () => {
    for (const earlier of [[], [call(95)], [call(200)], [call(0, "threw")], [call(0), call(200)]]) {
      assert.deepEqual(check(earlier), ["work ran out of order"]);
    }
  });
});

describe("the rehearsal's check of diagnoses", () => {
  it("requires the cause for each waiting receiver, unless they share it", () => {
    const log = ["consumer billing needs a newer release; report it", "receiver report is paused"];
    const check = (isShared: boolean) =>
      rulesOf(
        findUnexplainedWaits("log", log, ["billing", "report"], { cause: { log: /newer/, check: /W009/, isShared } }),
      );
    assert.deepEqual(check(false), ["the log did not say why report waits"]);
    assert.deepEqual(check(true), []);
  });

  it("allows only the listed findings, about the work that was stopped", () => {
    const truth: Truth = { stops: ({ handler }) => handler === "mail", findings: ["W004"] };
    const check = (line: string) => rulesOf(findFalseFindings([line], [work("mail", []), work("hooks a", [])], truth));
    assert.deepEqual(check('W004 receiver "mail" is paused'), []);
    assert.deepEqual(check('W004 receiver "hooks" is paused'), ["the check blamed unrelated work"]);
    assert.deepEqual(check("D008 the table inbox is locked"), ["the check falsely reported D008"]);
    assert.deepEqual(check("DatabaseUnreachable: no connection"), ["the check falsely reported DatabaseUnreachable"]);
  });

  it("lets the log blame the database only if it is at fault", () => {
    const log = ["could not claim (DatabaseUnreachable (locked))"];
    assert.deepEqual(rulesOf(findFalseWarnings(log, {})), ["the log named a false cause"]);
    assert.deepEqual(rulesOf(findFalseWarnings(log, { isDatabaseFault: true })), []);
  });
});
