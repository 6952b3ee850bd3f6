import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isThrown, NotYet, PermanentFailure, RetryAfter } from "../../../src/retry/control_errors.ts";
import type { Duration } from "../../../src/util/duration.ts";

const retryAfter = (wait: unknown, options?: object) => () => new RetryAfter(wait as Duration, options);

describe("RetryAfter", () => {
  it("keeps the requested delay and counts by default", () => {
    const error = new RetryAfter({ minutes: 2 });
    assert.deepEqual([error.name, error.message, error.waitMs, error.counts], [
      "RetryAfter",
      "asked to be retried after 120 seconds",
      120_000,
      true,
    ]);
    const deferral = new RetryAfter({ seconds: 0.5 }, { reason: "daily quota", counts: false });
    assert.deepEqual([deferral.message, deferral.waitMs, deferral.counts], ["daily quota", 500, false]);
  });

  it("allows a zero delay if it counts", () => {
    assert.equal(new RetryAfter({ seconds: 0 }).waitMs, 0);
    assert.equal(new RetryAfter({ seconds: 0 }, { counts: true }).waitMs, 0);
  });

  it("rejects a zero delay that does not count", () => {
    assert.throws(retryAfter({ seconds: 0 }, { counts: false }), {
      name: "RangeError",
      message: /requires a positive delay/,
    });
    assert.throws(retryAfter({ minutes: 1, seconds: -60 }, { counts: false }), RangeError);
  });

  const refused: [title: string, wait: unknown, name: string, says: RegExp][] = [
    ["a negative wait", { seconds: -1 }, "RangeError", /negative wait, got -1000 ms/],
    ["NaN", { seconds: NaN }, "TypeError", /wait of RetryAfter: seconds must be a finite number/],
    ["an infinite wait", { seconds: Infinity }, "TypeError", /must be a finite number/],
    ["a bare number", 120, "TypeError", /wait of RetryAfter: .* got the bare number 120/],
    ["a bare NaN", NaN, "TypeError", /the bare number NaN/],
    ["an unknown unit", { second: 1 }, "TypeError", /unknown unit "second"/],
    ["no unit", {}, "TypeError", /names no unit/],
    ["nothing", undefined, "TypeError", /got undefined/],
  ];
  for (const [title, wait, name, message] of refused) {
    for (const counts of [true, false]) {
      it(`${title} is refused when it is built, counts: ${counts}`, () => {
        assert.throws(retryAfter(wait, { counts }), { name, message });
      });
    }
  }
});

describe("NotYet", () => {
  it("keeps the requested time", () => {
    const until = new Date(Date.now() + 60_000);
    const error = new NotYet(until);
    assert.deepEqual([error.name, error.message, error.until], [
      "NotYet",
      "the work is not due yet",
      BigInt(until.getTime()) * 1000n,
    ]);
    assert.equal(new NotYet(until, { reason: "the offer was extended" }).message, "the offer was extended");
    const epochMilliseconds = until.getTime();
    assert.equal(new NotYet({ epochMilliseconds }).until, error.until);
  });

  it("rejects a time that is not in the future", () => {
    for (const ms of [Date.now() - 1, Date.now(), 0, -5]) {
      assert.throws(() => new NotYet(new Date(ms)), { name: "RangeError", message: /in the future/ });
    }
  });

  it("rejects an invalid instant", () => {
    const year = new Date(Date.now() + 1e9).getFullYear();
    for (const until of [`${year + 1}-01-01T00:00:00`, Date.now() + 60_000, null, undefined, {}, new Date(NaN)]) {
      assert.throws(() => new NotYet(until as Date), { name: "TypeError", message: /the until of NotYet/ });
    }
  });
});

describe("a thrown value", () => {
  it("is classified only by its class", () => {
    class Retired extends PermanentFailure {
      override name = "Retired";
    }
    assert.equal(isThrown(new Retired("gone"), PermanentFailure), true);
    assert.equal(isThrown(new PermanentFailure("gone"), RetryAfter), false);
    const alike = Object.assign(new Error("410 Gone"), { name: "PermanentFailure" });
    for (const other of [alike, { name: "PermanentFailure" }, "PermanentFailure", undefined, null]) {
      assert.equal(isThrown(other, PermanentFailure), false);
    }
  });
});
