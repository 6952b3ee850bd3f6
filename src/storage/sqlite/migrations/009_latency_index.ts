import type { Names } from "../identifiers.ts";

/**
 * Migration 9: lets the charts read latencies from the index of successes alone. Widens that index instead of adding
 * one, which would slow every delivery, and keeps its name, which earlier releases use. Safe to repeat.
 */
export function latencyIndex(names: Names): string {
  return `drop index if exists ${names("deliveries_succeeded")};
create index if not exists ${names("deliveries_succeeded")} on ${names("deliveries")}
  (receiver_key, completed_at, owed_since, due_at) where status = 'succeeded';
`;
}
