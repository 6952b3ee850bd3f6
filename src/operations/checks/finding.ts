/** Severity: `error` is broken now, `warning` is likely to cause problems, and `info` does not fail a check. */
export type FindingLevel = "error" | "warning" | "info";

/** The levels, worst first. */
export const LEVELS: readonly FindingLevel[] = ["error", "warning", "info"];

/**
 * How long a delivery must be due before it is reported. Far longer than a poll interval. A busy relay is not mistaken
 * for a missing one, because it holds claims in the lane.
 */
export const OVERDUE_MS = 60_000;

/** One result of `checkOutbox`. */
export interface Finding {
  /** A stable code such as `W001`, documented in `docs/reference/checks.md`. */
  readonly id: string;
  /** The severity. */
  readonly level: FindingLevel;
  /** A description of the problem. */
  readonly what: string;
  /** What to do about it. */
  readonly hint: string;
}

/** Formats a duration, such as "3 hours". */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const [unit, size] = ([["day", 86_400], ["hour", 3600], ["minute", 60]] as const)
    .find(([, size]) => seconds >= 2 * size) ?? ["second", 1];
  const count = Math.round(seconds / size);
  return countOf(count, unit);
}

/** Returns "1 key" or "N keys". */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Returns "1 delivery is" or "N deliveries are". */
export function deliveriesAre(count: number): string {
  return count === 1 ? "1 delivery is" : `${count} deliveries are`;
}
