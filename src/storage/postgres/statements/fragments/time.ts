/** SQL for times. */
import type { Now } from "../../../sql/backend_queries/query.ts";
import { raw, type Sql, sql } from "../../../sql/template.ts";

/** Unlike `clock_timestamp()`, this is constant within a statement, so index conditions can use it. */
export function clock(now: Now): Sql {
  return now === null || now === undefined ? raw("statement_timestamp()") : sql`${now}`;
}

/** A time as microseconds since 1970. */
export function micros(time: string | Sql): Sql {
  return sql`(extract(epoch from ${raw(time)}) * 1000000)::bigint`;
}

/** When an event's own retention ends, in microseconds. Must match the expression of `events_own_retention`. */
export function expiryOf(event: string): string {
  const recordedAt = `(extract(epoch from ${event}.recorded_at at time zone 'UTC') * 1000000)::bigint`;
  return `(${recordedAt} + ${event}.retention_seconds * 1000000)`;
}
