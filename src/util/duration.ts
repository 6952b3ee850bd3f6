/** Stands in for "no limit": 23 days, which fits both a timer and a Postgres setting. */
export const UNLIMITED_MS = 2_000_000_000;

/**
 * A length of time with named units, as accepted by `Temporal.Duration.from`. Bare numbers are rejected because their
 * unit is ambiguous.
 *
 * @example Five and a half minutes
 * ```ts
 * import type { Duration } from "@owed/outbox";
 * const wait: Duration = { minutes: 5, seconds: 30 };
 * ```
 */
export interface Duration {
  /** Weeks of seven days. */
  readonly weeks?: number;
  /** Days of 24 hours. */
  readonly days?: number;
  /** Hours. */
  readonly hours?: number;
  /** Minutes. */
  readonly minutes?: number;
  /** Seconds. */
  readonly seconds?: number;
  /** Milliseconds. */
  readonly milliseconds?: number;
}

const UNITS = {
  weeks: 604_800_000,
  days: 86_400_000,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1000,
  milliseconds: 1,
} as const;

// Unsupported Temporal.Duration units: years and months vary in length, and the others are below our precision.
const UNUSABLE = ["years", "months", "microseconds", "nanoseconds"] as const;

/**
 * Converts a duration to milliseconds. `what` names the setting in errors.
 *
 * @throws {TypeError} for a bare number, an unknown unit or an amount that is not a finite number
 */
export function millisecondsOf(duration: Duration, what: string): number {
  if (typeof duration !== "object" || duration === null || Array.isArray(duration)) {
    throw new TypeError(
      `Cannot use ${what}: expected a duration with its unit such as { seconds: 5 }, got ${describe(duration)}`,
    );
  }
  for (const unit of Object.keys(duration)) {
    if (!Object.hasOwn(UNITS, unit)) {
      throw new TypeError(`Cannot use ${what}: unknown unit "${unit}", allowed are ${Object.keys(UNITS).join(", ")}`);
    }
  }
  const given = duration as Readonly<Record<string, unknown>>;
  for (const unit of UNUSABLE) {
    if (given[unit]) throw new TypeError(`Cannot use ${what}: ${unit} have no fixed length in whole milliseconds`);
  }
  let total = 0;
  let named = false;
  for (const [unit, milliseconds] of Object.entries(UNITS)) {
    const amount = given[unit];
    if (amount === undefined) continue;
    if (typeof amount !== "number" || !Number.isFinite(amount)) {
      throw new TypeError(`Cannot use ${what}: ${unit} must be a finite number, got ${describe(amount)}`);
    }
    named = true;
    total += amount * milliseconds;
  }
  if (!named) {
    throw new TypeError(`Cannot use ${what}: the duration names no unit, expected one such as { seconds: 5 }`);
  }
  return total;
}

function describe(value: unknown): string {
  return typeof value === "number" ? `the bare number ${value}` : value === null ? "null" : typeof value;
}

const CENTURY_MS = 36_525 * UNITS.days;

/** Converts a duration that need not fit a timer to milliseconds. The 100-year cap keeps timestamps storable. */
export function longDuration(duration: Duration, leastMs: 0 | 1, what: string): number {
  const milliseconds = millisecondsOf(duration, what);
  if (milliseconds >= leastMs && milliseconds <= CENTURY_MS) return milliseconds;
  const least = leastMs === 0 ? "0" : "1 millisecond";
  throw new RangeError(`Cannot use ${what}: expected from ${least} to 100 years, got ${milliseconds} ms`);
}

/** As {@linkcode positive}, for a duration that may be left out. */
export function optional(duration: Duration | undefined, what: string): number | undefined {
  return duration === undefined ? undefined : positive(duration, what);
}

/** Converts a duration to whole milliseconds. It must be positive and fit a timer (about 24.8 days). */
export function positive(duration: Duration, what: string): number {
  const milliseconds = millisecondsOf(duration, what);
  if (milliseconds < 1 || milliseconds > 2 ** 31 - 1) {
    throw new RangeError(`Cannot use ${what}: expected from 1 millisecond to 24 days, got ${milliseconds} ms`);
  }
  // { seconds: 2.01 } comes to 2009.9999999999998.
  return Math.round(milliseconds);
}

const SPELLINGS: readonly (readonly [keyof Duration, RegExp])[] = [
  ["weeks", /^(w|wks?|weeks?)$/i],
  ["days", /^(d|days?)$/i],
  ["hours", /^(h|hrs?|hours?)$/i],
  ["minutes", /^(m|mins?|minutes?)$/i],
  ["seconds", /^(s|secs?|seconds?)$/i],
  ["milliseconds", /^(ms|msecs?|milliseconds?)$/i],
];

/**
 * Parses text such as `500ms`, `30 days` or `1h30m`, in any letter case. Returns undefined if it is invalid, zero or
 * over 100 years. It never guesses, because misreading "older than 30" or "6M" (months?) could delete too much.
 */
export function durationFromText(text: string): Duration | undefined {
  const duration: { -readonly [Unit in keyof Duration]: number } = {};
  let rest = text.trim();
  do {
    const [part = "", amount, spelling = ""] = /^(\d+(?:\.\d+)?|\.\d+)\s*([a-z]+)[\s,]*(?:and\s+)?/i.exec(rest) ?? [];
    const unit = SPELLINGS.find(([, pattern]) => pattern.test(spelling))?.[0];
    if (unit === undefined || unit in duration || !Number.isFinite(Number(amount))) return undefined;
    if (spelling === "M" && !/\d\s*[hs]/i.test(text)) return undefined;
    duration[unit] = Number(amount);
    rest = rest.slice(part.length);
  } while (rest !== "");
  const total = millisecondsOf(duration, "the duration");
  return total > 0 && total <= CENTURY_MS ? duration : undefined;
}

/** Formats a duration in its two largest units: `3 d 4 h`, `12 s`. */
export function formatAge(seconds: number): string {
  const units = [["d", 86_400], ["h", 3600], ["min", 60], ["s", 1]] as const;
  let rest = Math.max(0, Math.round(seconds));
  const parts = units.flatMap(([name, size]) => {
    const count = Math.floor(rest / size);
    rest -= count * size;
    return count > 0 ? [`${count} ${name}`] : [];
  });
  return parts.slice(0, 2).join(" ") || "0 s";
}

/** From this length on, a reader has no use for the seconds. */
const WHOLE_MINUTES_FROM_MS = 10 * UNITS.minutes;

/**
 * Formats a duration for a log message: `250 ms`, `2.5 s`, `1 min 30 s`, `49 min`. Pass it as a property, beside the
 * exact number that log queries use. Written into the template, it would keep repeats from being recognised as such.
 */
export function describeDuration(ms: number): string {
  if (Math.round(ms) < UNITS.seconds) return `${Math.round(ms)} ms`;
  const seconds = Math.round(ms / 100) / 10;
  if (seconds < 60) return `${seconds} s`;
  return formatAge(ms < WHOLE_MINUTES_FROM_MS ? ms / 1000 : Math.round(ms / UNITS.minutes) * 60);
}
