import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CircuitBreaker } from "../../../../src/delivery/breaker/suspensions.ts";

/** A breaker with its clock at 1000 ms. */
function given() {
  const clock = { now: 1000 };
  return { clock, breaker: new CircuitBreaker(() => clock.now) };
}

describe("the circuit breaker", () => {
  it("admits deliveries when nothing was deferred", () => {
    const { breaker } = given();
    assert.deepEqual([breaker.isSuspended("mail"), breaker.allowance("mail"), breaker.startProbe("mail")], [
      false,
      Infinity,
      undefined,
    ]);
    assert.equal(breaker.nextEndMs, null);
  });

  it("pauses only the affected lane, until its exclusive end time", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 50);
    assert.deepEqual([breaker.isSuspended("mail"), breaker.allowance("mail"), breaker.nextEndMs], [true, 0, 50]);
    assert.equal(breaker.isSuspended("default"), false);
    clock.now = 1049.999;
    assert.equal(breaker.isSuspended("mail"), true);
    clock.now = 1050;
    assert.deepEqual([breaker.isSuspended("mail"), breaker.allowance("mail"), breaker.nextEndMs], [false, 1, null]);
  });

  it("pauses until the latest requested time", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 100);
    breaker.suspend("mail", 20);
    assert.equal(breaker.nextEndMs, 100);
    clock.now = 1050;
    breaker.suspend("mail", 80);
    assert.equal(breaker.nextEndMs, 80);
  });

  it("reports the earliest end of several pauses", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 100);
    breaker.suspend("sms", 20);
    assert.equal(breaker.nextEndMs, 20);
    clock.now = 1030;
    assert.equal(breaker.nextEndMs, 70);
  });

  it("admits one probe at a time until one is not deferred", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 50);
    clock.now = 1050;
    const first = breaker.startProbe("mail")!;
    assert.deepEqual([breaker.isSuspended("mail"), breaker.allowance("mail"), breaker.nextEndMs], [true, 0, null]);
    breaker.endProbe(first, false);
    assert.deepEqual([breaker.isSuspended("mail"), breaker.allowance("mail")], [false, 1]);
    breaker.endProbe(breaker.startProbe("mail")!, true);
    assert.deepEqual([breaker.allowance("mail"), breaker.startProbe("mail")], [Infinity, undefined]);
  });

  it("doubles its wait with each outage, but slowly after ambiguous failures, and not at all after their retries", () => {
    const lastWait = (cause: "unreachable" | "gatewayError", isRetry: boolean): number => {
      const { clock, breaker } = given();
      let ms = breaker.trip("mail", { cause })!;
      for (let n = 0; n < 8; n++) {
        clock.now += ms;
        ms = breaker.trip("mail", { cause, isRetry })!;
      }
      return Math.ceil(ms / 1000);
    };
    assert.ok(lastWait("unreachable", true) > 22);
    assert.deepEqual([lastWait("gatewayError", false), lastWait("gatewayError", true)], [2, 1]);
    assert.equal(given().breaker.trip("mail", { cause: "gatewayError", isRetry: true }), undefined);
  });

  it("a probe that is deferred begins the next pause", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 50);
    clock.now = 1050;
    const probe = breaker.startProbe("mail")!;
    breaker.suspend("mail", 30);
    breaker.endProbe(probe, false);
    assert.deepEqual([breaker.allowance("mail"), breaker.nextEndMs], [0, 30]);
    clock.now = 1080;
    assert.equal(breaker.allowance("mail"), 1);
  });

  it("a successful probe does not shorten a newer pause", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 50);
    clock.now = 1050;
    const probe = breaker.startProbe("mail")!;
    breaker.suspend("mail", 30);
    breaker.endProbe(probe, true);
    assert.deepEqual([breaker.allowance("mail"), breaker.nextEndMs], [0, 30]);
  });

  it("finishing a probe twice does not finish another", () => {
    const { clock, breaker } = given();
    breaker.suspend("mail", 50);
    clock.now = 1050;
    const first = breaker.startProbe("mail")!;
    breaker.endProbe(first, true);
    breaker.suspend("mail", 10);
    clock.now = 1060;
    breaker.startProbe("mail");
    breaker.endProbe(first, true);
    assert.equal(breaker.isSuspended("mail"), true);
  });

  it("a pause never ends under a frozen clock", () => {
    const breaker = new CircuitBreaker(() => 0);
    breaker.suspend("mail", 0.001);
    assert.equal(breaker.isSuspended("mail"), true);
  });
});
