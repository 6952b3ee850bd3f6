/**
 * The conditions and assignments that decide who holds a delivery. Each function takes the alias of a row.
 *
 * A claim writes `claimed_by`, `claimed_at` and `leased_until`. Until the lease expires, other claims skip the row.
 * After that, another worker may claim it although the first is still running. So the first two columns serve as a
 * fencing token, the "fence": every write of an outcome requires that the row still has the values that its own claim
 * wrote.
 */
import type { Fence } from "../../../contract/settlement.ts";
import { REQUIRE_FAILURES_COLUMN } from "../../../sql/settle.ts";
import type { ParameterSql } from "../../../sql/statement.ts";
import { stamp } from "../../timestamps.ts";
import * as parameter from "../parameter.ts";
import { isNullWithoutIndex } from "./planner.ts";

/** The parameters of a statement that takes one `Fence`. */
export const FENCE_PARAMETERS = { id: parameter.bigint, claimedBy: parameter.text, claimedAt: parameter.timestamp };

/** A fence as a JSON record, which `fenceIn` reads. */
export function fenceJson({ id, claimedBy, claimedAt }: Fence): { id: string; claimed_by: string; claimed_at: string } {
  return { id, claimed_by: claimedBy, claimed_at: stamp(claimedAt) };
}

/** The fence in a record's columns `id`, `claimed_by` and `claimed_at`. */
export function fenceIn(record: string): ParameterSql<Fence> {
  return { id: `${record}.id`, claimedBy: `${record}.claimed_by`, claimedAt: `${record}.claimed_at` };
}

/**
 * Whether this is the fence's row, and the fence's claim still holds it. An expired lease still holds, until another
 * worker claims the row. Recording an outcome clears the lease or deletes the row, so a claim records at most one.
 */
export function isHeldByClaim(row: string, { id, claimedBy, claimedAt }: ParameterSql<Fence>): string {
  return `${row}.id = ${id}
    and ${row}.claimed_by = ${claimedBy}
    and ${row}.claimed_at = ${claimedAt}
    and ${isNullWithoutIndex(`${row}.completed_at`)}
    and ${row}.leased_until is not null`;
}

/** Whether the row is unclaimed, or its lease has expired. */
export function hasNoLiveLease(row: string, now: string): string {
  return `(${row}.leased_until is null or ${row}.leased_until <= ${now})`;
}

/** Whether a leased row waits in an external task queue. `renew` marks that by making it due when its lease ends. */
export function isParked(row: string): string {
  return `(${row}.available_at = ${row}.leased_until)`;
}

/**
 * The assignments of a new claim. No index contains these columns, so Postgres can change them with a heap-only
 * update, which writes no index entry.
 *
 * `claimed_at` always increases, even if the clock does not. So a worker that claims a row twice gets two fences.
 *
 * A lease that is still set has lapsed: its worker died or hung. That is counted, unless the row was parked and so
 * never started. Such a row is normally only reserved, so pass the claim's result to `completeTakeovers`.
 */
export function newClaim(row: string, claim: { worker: string; now: string; leasedUntil: string }): string {
  const hasLapsed = `${row}.leased_until is not null and not ${isParked(row)}`;
  return `${newFence(row, { ...claim, hasLapsed })},
    leased_until = ${claim.leasedUntil},
    -- Changes nothing. If a migration is missing, the claim fails here, before any handler runs.
    ${REQUIRE_FAILURES_COLUMN}`;
}

/**
 * The assignments of a claim's fence and count of lapses. They stay unchanged in a lapsed row, which is then reserved;
 * see `../takeover.ts`. A claim with a test's clock takes the row at once.
 */
export function newFence(
  row: string,
  claim: { worker: string; now: string; hasLapsed: string; mayReserve?: string },
): string {
  const { worker, now, hasLapsed, mayReserve = "true" } = claim;
  // A test that supplies a clock therefore skips the two-step takeover. Only tests on the database's clock cover it.
  const usesDatabaseClock = `${now} = statement_timestamp()`;
  const reserves = `${hasLapsed} and ${mayReserve} and ${usesDatabaseClock} and ${row}.claimed_at < ${now}`;
  const unlessReserved = (column: string, value: string): string =>
    `${column} = case when ${reserves} then ${row}.${column} else ${value} end`;
  return `${unlessReserved("claimed_by", worker)},
    ${unlessReserved("claimed_at", `greatest(${claim.now}, ${row}.claimed_at + interval '1 microsecond')`)},
    ${unlessReserved("lapses", `${row}.lapses + (${hasLapsed})::int`)}`;
}

/** Each receiver's lease duration, for `leaseEnd`. */
export const LEASES: parameter.Type<readonly { readonly key: string; readonly leaseMs: number }[]> = parameter.jsonMap(
  (receivers) => Object.fromEntries(receivers.map(({ key, leaseMs }) => [key, leaseMs])),
);

/** When a receiver's lease ends, if it starts now. `leases` is a parameter of the type `LEASES`. */
export function leaseEnd(receiverKey: string, { leases, now }: { leases: string; now: string }): string {
  return `${now} + (${leases} ->> ${receiverKey})::float8 * interval '1 millisecond'`;
}

/**
 * Whether an open transaction has locked, updated or deleted the row. Each of those stores the transaction's id in
 * `xmax`, so this needs no lock or privilege of its own.
 */
export function isLockedByTransaction(row: string): string {
  const nextId = "pg_snapshot_xmax(pg_current_snapshot())";
  // `xmax` has 32 bits. `pg_xact_status` needs all 64, which follow from its distance to the next id.
  const fullId = `greatest(${nextId}::text::bigint + age(${nextId}::xid) - age(${row}.xmax), 0)::text::xid8`;
  return `case
    -- The transaction is newer than any that had ended when this statement began.
    when age(${row}.xmax) <= age(${nextId}::xid) then true
    -- The snapshot lists it as in progress.
    when ${row}.xmax = any(array(select pg_snapshot_xip(pg_current_snapshot())::xid)) then true
    -- The snapshot omits savepoints, which have ids of their own.
    else pg_xact_status(${fullId}) is not distinct from 'in progress'
  end`;
}

/** Whether an owed row is running: its lease is live, or its receiver's transaction locks it and so blocks renewals. */
export function isRunning(row: string, now: string): string {
  return `case
    when ${row}.leased_until is null then false
    when ${row}.leased_until > ${now} then true
    else ${isLockedByTransaction(row)}
  end`;
}
