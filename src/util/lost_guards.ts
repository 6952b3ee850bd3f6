/**
 * A guard is a safety check that owed adds to a driver, and some guards depend on the driver's private members. Any
 * release of the driver may rename one, which would switch the guard off unnoticed. This module reports such lost
 * guards in the log and in `owed check`.
 */
import { logger } from "./log.ts";

const log = logger(["drivers"]);

/** What to do about any lost guard. */
export const LOST_GUARD_HINT: string = "Upgrade @owed/outbox, or install a version of that package that it is tested " +
  "with. If you bundle it, do not mangle property names";

/** A guard that is off. */
export interface LostGuard {
  readonly what: string;
  /** `info` does not fail `owed check`. It is for a loss that puts no data at risk and stops no work. */
  readonly level: "warning" | "info";
}

/**
 * Kept for the whole process, because the fault is in an installed package and not in one outbox. An outbox could not
 * list its clients anyway: a broker may be wrapped, or be used by a consumer or by a receiver's own code.
 */
const levels = new Map<string, LostGuard["level"]>();

/**
 * Logs once if a member is missing, and keeps the finding for `check`. Every outbox in the process then reports it, so
 * first make sure that the value is the driver's client, and not a wrapper or another of the driver's objects.
 *
 * @param consequence what can happen without the guard; it follows the word "so"
 * @param members whether each member that the guard needs is present, by name
 */
export function checkMembers(
  driver: string,
  consequence: string,
  members: Readonly<Record<string, boolean>>,
  level: LostGuard["level"] = "warning",
): void {
  const missing = Object.keys(members).filter((name) => !members[name]);
  if (missing.length === 0) return;
  const what = `this version of ${driver} lacks ${missing.join(", ")}, so ${consequence}`;
  if (levels.has(what)) return;
  levels.set(what, level);
  log[level === "info" ? "info" : "warn"](`{what}. ${LOST_GUARD_HINT}`, { what });
}

/** Describes each guard that this process has found to be off. */
export function lostGuards(): LostGuard[] {
  return [...levels].map(([what, level]) => ({ what, level }));
}
