/**
 * The conditions that decide who holds a delivery. Each function takes the alias of a row.
 *
 * A claim writes `claimed_by`, `claimed_at` and `leased_until`. Until the lease expires, other claims skip the row.
 * After that, another worker may claim it although the first is still running. So the first two columns serve as a
 * fencing token, the "fence": every write of an outcome requires that the row still has the values that its own claim
 * wrote.
 */
import type { Fence } from "../../../contract/settlement.ts";
import { escapedSql, raw, type SqlText } from "../../escaped_sql.ts";

/**
 * Whether this is the fence's row, and the fence's claim still holds it. An expired lease still holds, until another
 * worker claims the row. Recording an outcome clears the lease or deletes the row, so a claim records at most one.
 */
export function isHeldByClaim(alias: string, { id, claimedBy, claimedAt }: Fence): SqlText {
  const row = raw(alias);
  return escapedSql`${row}.id = ${BigInt(id)}
    and ${row}.claimed_by = ${claimedBy}
    and ${row}.claimed_at = ${claimedAt}
    and ${row}.completed_at is null
    and ${row}.leased_until is not null`;
}

/** Whether the row is unclaimed, or its lease has expired. */
export function hasNoLiveLease(alias: string, now: SqlText): SqlText {
  const row = raw(alias);
  return escapedSql`(${row}.leased_until is null or ${row}.leased_until <= ${now})`;
}

/** Whether a leased row waits in an external task queue. `renew` marks that by making it due when its lease ends. */
export function isParked(alias: string): SqlText {
  return raw(`(${alias}.available_at = ${alias}.leased_until)`);
}
