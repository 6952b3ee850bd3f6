import { failureCauseOf } from "../util/failure_policy.ts";

/** Exponential backoff parameters, in milliseconds. */
export interface BackoffPolicy {
  /** The maximum delay before the first retry. */
  readonly baseMs: number;
  /** The maximum delay before any retry. */
  readonly capMs: number;
}

/** The maximum delay after this attempt, doubling from the base up to the cap. */
export function ceilingMs(backoff: BackoffPolicy, attempt: number): number {
  // Infinity from a huge exponent is capped like any other value.
  return Math.min(backoff.baseMs * 2 ** (attempt - 1), backoff.capMs);
}

/**
 * The delay after a failed attempt, with full jitter so that deliveries that failed together do not retry together.
 *
 * @param random a number from 0 up to but not including 1
 */
export function backoffMs(backoff: BackoffPolicy, attempt: number, random: number): number {
  return ceilingMs(backoff, attempt) * random;
}

const MAX_OUTAGE_WAIT_MS = 45_000;

/**
 * The delay after the database has failed an attempt that does not count. It grows with the work's age, because each
 * retry runs the handler again, but stays short enough to resume within a minute.
 */
export function outageWaitMs({ baseMs, capMs }: BackoffPolicy, ageMs: number, random: number, error: unknown): number {
  // Only a working server reports this, and finding out has already taken most of that minute.
  if (failureCauseOf(error) === "sessionGone") return 0;
  return random * Math.min(Math.max(baseMs, ageMs), capMs, MAX_OUTAGE_WAIT_MS);
}
