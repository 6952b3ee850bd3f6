/**
 * The conditions that decide who holds a delivery or an inbox message. Each function takes the alias of a row.
 *
 * A claim writes `claimed_by`, `claimed_at` and `leased_until`. Until the lease expires, other claims skip the row.
 * After that, another worker may claim it although the first is still running. So the first two columns serve as a
 * fencing token, the "fence": every write of an outcome requires that the row still has the values that its own claim
 * wrote.
 *
 * SQLite has no row locks. A writer locks the whole file, so nothing changes between its check and its write.
 */
import type { Fence } from "../../../contract/settlement.ts";
import type { ParameterSql } from "../../../sql/statement.ts";
import * as parameter from "../parameter.ts";
import { type Shape, shapeOf } from "../shapes.ts";

/** The parameters of a statement that takes one `Fence`. */
export const FENCE_PARAMETERS = { id: parameter.integer, claimedBy: parameter.text, claimedAt: parameter.timestamp };

/** A list of fences. */
export const FENCES: Shape<Fence, keyof Fence> = shapeOf<Fence>()({
  id: (fence) => BigInt(fence.id),
  claimedAt: (fence) => fence.claimedAt,
  claimedBy: (fence) => fence.claimedBy,
});

/**
 * Whether this is the fence's row, and no other claim has replaced the fence's. The row may have been settled since.
 */
export function hasFence(row: string, { id, claimedBy, claimedAt }: ParameterSql<Fence>): string {
  return `${row}.id = ${id} and ${row}.claimed_by = ${claimedBy} and ${row}.claimed_at = ${claimedAt}`;
}

/** Whether some claim holds the row. An expired lease still holds, until another worker claims the row. */
export function isHeld(row: string): string {
  return `${row}.completed_at is null and ${row}.leased_until is not null`;
}

/**
 * Whether this is the fence's row, and the fence's claim still holds it. Recording an outcome clears the lease or
 * deletes the row, so a claim records at most one.
 */
export function isHeldByClaim(row: string, fence: ParameterSql<Fence>): string {
  return `${hasFence(row, fence)} and ${isHeld(row)}`;
}

/** Whether the row is unclaimed, or its lease has expired. */
export function hasNoLiveLease(row: string, now: string): string {
  return `(${row}.leased_until is null or ${row}.leased_until <= ${now})`;
}

/**
 * Whether a leased delivery waits in an external task queue. `renew` marks that by making it due when its lease ends.
 */
export function isParked(row: string): string {
  return `(${row}.available_at = ${row}.leased_until)`;
}

/**
 * The `claimed_at` of a new claim. It increases even if the clock does not, so no two claims of a row share a fence.
 */
export function nextClaimTime(row: string, now: string): string {
  return `max(${now}, coalesce(${row}.claimed_at, 0) + 1)`;
}

/**
 * A delivery's `lapses` after a new claim. A lease that is still set has lapsed: its worker died or hung. That is
 * counted, unless the row was parked and so never started.
 */
export function nextLapses(row: string): string {
  return `${row}.lapses + (${row}.leased_until is not null and not ${isParked(row)})`;
}

/**
 * A placeholder for whether a long transaction has the file's write lock, which SQL cannot find out. `SqliteRunner`
 * runs the statement again with `true` in its place, and tests the lock only if the results differ. It skips that
 * second read if the statement counts its expired leases in a separate text column `expired`, and finds none.
 */
export const IS_FILE_HELD = "/* is the file held? */ false";

/**
 * Whether an owed row is running. An expired lease counts while a transaction holds the file: nobody can renew it or
 * take it over meanwhile, and that transaction's commit extends it.
 */
export function isRunning(row: string, now: string): string {
  return `(${row}.leased_until > ${now} or ${row}.leased_until is not null and ${IS_FILE_HELD})`;
}
