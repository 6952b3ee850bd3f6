/** Time columns hold microseconds since 1970, as integers. */
import type { Now } from "../../../sql/backend_queries/query.ts";
import { raw, type Sql, sql } from "../../../sql/template.ts";

/** The database clock in microseconds, at millisecond resolution. Rounded before scaling to avoid float error. */
export const CLOCK = "cast(round(unixepoch('subsec') * 1000) as integer) * 1000";

/** Converts milliseconds to the unit of the time columns. */
export function microseconds(ms: number): bigint {
  return BigInt(Math.round(ms * 1000));
}

/** A test's time, or else the database's. */
export function clock(now: Now): Sql {
  return now === null || now === undefined ? raw(CLOCK) : sql`${now}`;
}

/** When an event's own retention ends. Must match the expression of the index `events_own_retention`. */
export function expiryOf(event: string): string {
  return `${event}.recorded_at + ${event}.retention_seconds * 1000000`;
}
