import assert from "node:assert/strict";

/** Allows for rounding, and for a database on another host. */
const CLOCK_SKEW_MS = 250;

/** A date, microseconds since the epoch as a bigint, or milliseconds as a number. */
export type Time = Date | bigint | number;

/**
 * Returns an assertion that a time was read from the real clock, plus an offset, between this call and the assertion.
 * It checks the order of the three readings, so it holds however long the test takes.
 */
export function nowAssertion(): (time: Time, plusMs?: number) => void {
  const start = Date.now();
  return (time, plusMs = 0) => {
    const [at, end] = [(typeof time === "bigint" ? Number(time / 1000n) : Number(time)) - plusMs, Date.now()];
    const isBetween = start - CLOCK_SKEW_MS <= at && at <= end + CLOCK_SKEW_MS;
    assert.ok(isBetween, `Expected a time from ${start} to ${end}, plus ${plusMs} ms, not ${at + plusMs}`);
  };
}
