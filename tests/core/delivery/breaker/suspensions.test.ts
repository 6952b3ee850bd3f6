import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Suspensions } from "../../../../src/delivery/breaker/suspensions.ts";

/** Suspensions with their clock at 1000 ms. */
function given() {
  const clock = { now: 1000 };
  return { clock, suspensions: new Suspensions(() => clock.now) };
}

describe("suspensions", () => {
  it("admits deliveries when nothing was deferred", () => {
    const { suspensions } = given();
    assert.deepEqual([suspensions.isSuspended("mail"), suspensions.allowance("mail"), suspensions.startProbe("mail")], [
      false,
      Infinity,
      undefined,
    ]);
    assert.equal(suspensions.nextEndMs, null);
  });

  it("doubles the wait after each refused probe, and counts the refusals of one wait once", () => {
    const { clock, suspensions } = given();
    const waits = Array.from({ length: 10 }, () => {
      const ms = suspensions.backOff("hooks", { maxMs: 30_000 });
      clock.now += 10;
      assert.equal(suspensions.backOff("hooks", { maxMs: 30_000 }), ms - 10);
      clock.now += ms;
      return ms;
    });
    // The eighth wait ends 30 seconds after the first began.
    assert.deepEqual(waits, [100, 200, 400, 800, 1600, 3200, 6400, 17_300, 30_000, 30_000]);
  });

  it("pauses only the affected lane, until its exclusive end time", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 50);
    assert.deepEqual([suspensions.isSuspended("mail"), suspensions.allowance("mail"), suspensions.nextEndMs], [
      true,
      0,
      50,
    ]);
    assert.equal(suspensions.isSuspended("default"), false);
    clock.now = 1049.999;
    assert.equal(suspensions.isSuspended("mail"), true);
    clock.now = 1050;
    assert.deepEqual([suspensions.isSuspended("mail"), suspensions.allowance("mail"), suspensions.nextEndMs], [
      false,
      1,
      null,
    ]);
  });

  it("pauses until the latest requested time", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 100);
    suspensions.suspend("mail", 20);
    assert.equal(suspensions.nextEndMs, 100);
    clock.now = 1050;
    suspensions.suspend("mail", 80);
    assert.equal(suspensions.nextEndMs, 80);
  });

  it("reports the earliest end of several pauses", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 100);
    suspensions.suspend("sms", 20);
    assert.equal(suspensions.nextEndMs, 20);
    clock.now = 1030;
    assert.equal(suspensions.nextEndMs, 70);
  });

  it("admits one probe at a time until one is not deferred", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 50);
    clock.now = 1050;
    const first = suspensions.startProbe("mail")!;
    assert.deepEqual([suspensions.isSuspended("mail"), suspensions.allowance("mail"), suspensions.nextEndMs], [
      true,
      0,
      null,
    ]);
    suspensions.endProbe(first, false);
    assert.deepEqual([suspensions.isSuspended("mail"), suspensions.allowance("mail")], [false, 1]);
    suspensions.endProbe(suspensions.startProbe("mail")!, true);
    assert.deepEqual([suspensions.allowance("mail"), suspensions.startProbe("mail")], [Infinity, undefined]);
  });

  it("doubles its wait with each outage, but slowly after ambiguous failures, and not at all after their retries", () => {
    const lastWait = (cause: "unreachable" | "gatewayError", isRetry: boolean): number => {
      const { clock, suspensions } = given();
      let ms = suspensions.trip("mail", { cause })!;
      for (let n = 0; n < 8; n++) {
        clock.now += ms;
        ms = suspensions.trip("mail", { cause, isRetry })!;
      }
      return Math.ceil(ms / 1000);
    };
    assert.ok(lastWait("unreachable", true) > 22);
    assert.deepEqual([lastWait("gatewayError", false), lastWait("gatewayError", true)], [2, 1]);
    assert.equal(given().suspensions.trip("mail", { cause: "gatewayError", isRetry: true }), undefined);
  });

  it("a probe that is deferred begins the next pause", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 50);
    clock.now = 1050;
    const probe = suspensions.startProbe("mail")!;
    suspensions.suspend("mail", 30);
    suspensions.endProbe(probe, false);
    assert.deepEqual([suspensions.allowance("mail"), suspensions.nextEndMs], [0, 30]);
    clock.now = 1080;
    assert.equal(suspensions.allowance("mail"), 1);
  });

  it("a successful probe does not shorten a newer pause", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 50);
    clock.now = 1050;
    const probe = suspensions.startProbe("mail")!;
    suspensions.suspend("mail", 30);
    suspensions.endProbe(probe, true);
    assert.deepEqual([suspensions.allowance("mail"), suspensions.nextEndMs], [0, 30]);
  });

  it("finishing a probe twice does not finish another", () => {
    const { clock, suspensions } = given();
    suspensions.suspend("mail", 50);
    clock.now = 1050;
    const first = suspensions.startProbe("mail")!;
    suspensions.endProbe(first, true);
    suspensions.suspend("mail", 10);
    clock.now = 1060;
    suspensions.startProbe("mail");
    suspensions.endProbe(first, true);
    assert.equal(suspensions.isSuspended("mail"), true);
  });

  it("a pause never ends under a frozen clock", () => {
    const suspensions = new Suspensions(() => 0);
    suspensions.suspend("mail", 0.001);
    assert.equal(suspensions.isSuspended("mail"), true);
  });
});
