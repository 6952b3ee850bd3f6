import { durationFromText, millisecondsOf } from "./duration.ts";
import { isDate } from "./realm.ts";

/**
 * Microseconds since the Unix epoch. Storage uses this instead of `Date`, because every backend keeps microseconds and
 * fences are compared at that precision.
 */
export type Instant = bigint;

/** What users may pass as an instant: a `Date`, or anything with `epochMilliseconds` such as a `Temporal.Instant`. */
export type InstantLike = Date | { readonly epochMilliseconds: number };

// The range of `Date`.
const MAX_MILLISECONDS = 8.64e15;

/** Converts an instant to a `Date`, truncating to milliseconds. */
export function dateOf(instant: Instant): Date {
  return new Date(Number(instant / 1000n));
}

/** Like `dateOf`, but passes null through. */
export function dateOrNull(instant: Instant | null): Date | null {
  return instant === null ? null : dateOf(instant);
}

/** The instant in ISO 8601, in UTC and to the microsecond, such as `2026-11-30T21:49:21.000123Z`. */
export function isoOf(instant: Instant): string {
  const micros = ((instant % 1000n) + 1000n) % 1000n;
  const milliseconds = Number((instant - micros) / 1000n);
  return `${new Date(milliseconds).toISOString().slice(0, -1)}${String(micros).padStart(3, "0")}Z`;
}

/**
 * Converts a user-supplied value to an instant.
 *
 * @throws {TypeError} when it is neither a valid `Date` nor has `epochMilliseconds` in a `Date`'s range; `what` names
 *   it.
 */
export function instantOf(value: InstantLike, what: string): Instant {
  const milliseconds = isDate(value)
    ? value.getTime()
    : (value as { epochMilliseconds?: unknown } | null)?.epochMilliseconds;
  if (typeof milliseconds !== "number" || !(Math.abs(milliseconds) <= MAX_MILLISECONDS)) {
    throw new TypeError(`Cannot use ${what}: expected a valid Date or an object with epochMilliseconds`);
  }
  return BigInt(Math.trunc(milliseconds)) * 1000n;
}

const ISO_TIMESTAMP =
  /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)?)?$/i;
const MAIL_TIMESTAMP = /^(?:[a-z]{3}, )?(\d\d?) ([a-z]{3}) (\d{4}) ([\d:]+ (?:GMT|UTC|[+-]\d{4}))$/i;
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/**
 * Parses an ISO 8601 or RFC 5322 timestamp to the millisecond, with the same result on every machine: no offset means
 * UTC. Returns undefined for other formats and for dates that do not exist, where `new Date(text)` would guess.
 */
export function parseTimestamp(text: string): Date | undefined {
  const iso = text.trim().replace(MAIL_TIMESTAMP, (_, day: string, name: string, year: string, time: string) => {
    const month = String(MONTHS.indexOf(name.toLowerCase()) + 1);
    return `${year}-${month.padStart(2, "0")}-${day.padStart(2, "0")} ${time}`;
  });
  const match = ISO_TIMESTAMP.exec(iso);
  if (match === null) return undefined;
  const [, day = "", time = "00:00", seconds = "00", fraction = "", offsetHours = "+00", offsetMinutes = "00"] = match;
  // Date rolls 30 February over into March.
  if (new Date(`${day}T00:00:00Z`).getUTCDate() !== Number(day.slice(-2))) return undefined;
  const date = new Date(
    `${day}T${time}:${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}${offsetHours}:${offsetMinutes}`,
  );
  return Number.isNaN(date.getTime()) ? undefined : date;
}

/** Parses a timestamp, `now`, or an age such as `2h` or `3 days ago`. Returns undefined for other text. */
export function parsePastTime(text: string, nowMs: number): Date | undefined {
  if (/^\s*now\s*$/i.test(text)) return new Date(nowMs);
  const age = durationFromText(text.replace(/\sago\s*$/i, ""));
  return age === undefined ? parseTimestamp(text) : new Date(nowMs - millisecondsOf(age, "the age"));
}
