import { encodeInstant } from "../rows.ts";
import { clock, type Schema } from "./fragments.ts";

/**
 * Saves each receiver's newest success among rows being discarded. Writes in key order to avoid deadlocks, and never
 * moves a time backwards.
 */
export function rememberFrom(owed: string, rows: string): string {
  return `
  insert into ${owed}.receiver_successes as s (receiver_key, last_succeeded_at)
  select receiver_key, max(succeeded_at) from ${rows} group by receiver_key order by receiver_key
  on conflict (receiver_key) do update set
    last_succeeded_at = greatest(s.last_succeeded_at, excluded.last_succeeded_at)`;
}

/** Upper bound on the time between a success's timestamp and its commit. */
const MAX_COMMIT_LAG = "interval '5 minutes'";

/**
 * The statements of the last successes over a schema.
 *
 * An index on `history` by receiver would slow every delivery, while its BRIN index by time is nearly free. So
 * successes are checkpointed periodically, and queries scan only newer rows. The row with an empty key holds the
 * checkpoint time.
 */
export function successStatements({ owed, named }: Schema) {
  const mark =
    `select coalesce((select s.last_succeeded_at from ${owed}.receiver_successes s where s.receiver_key = ''), '-infinity') as at`;
  return {
    // Transaction-local. Without statistics the planner would scan all of `history`.
    byRanges: named("by_ranges", `select set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)`),

    // $1 JSON of keys, $2 now.
    lastSuccesses: named(
      "last_successes",
      `
with mark as materialized (${mark}),
keys as materialized (select array(select json_array_elements_text($1::text::json)) as k),
found as (
  select s.receiver_key, s.last_succeeded_at as at from ${owed}.receiver_successes s
  where s.receiver_key = any((select k from keys)::text[])
  union all
  select h.receiver_key, h.succeeded_at from ${owed}.history h
  where h.succeeded_at >= (select at from mark) and h.receiver_key = any((select k from keys)::text[]))
select null, ${encodeInstant(clock(2))}
union all
(select receiver_key, ${encodeInstant("max(at)")} from found group by receiver_key)`,
    ),

    // $1 key, $2 now.
    rememberSuccess: named(
      "remember_success",
      rememberFrom(owed, `(select $1::text as receiver_key, ${clock(2)} as succeeded_at) one`),
    ),

    // $1 now. Does nothing if the checkpoint is recent.
    rememberSuccesses: named(
      "remember_successes",
      `
with mark as materialized (${mark}),
due as materialized (select at from mark where at < ${clock(1)} - 2 * ${MAX_COMMIT_LAG}),
fresh as (
  select h.receiver_key, max(h.succeeded_at) as at from ${owed}.history h
  where h.succeeded_at >= (select at from due) group by h.receiver_key)
insert into ${owed}.receiver_successes as s (receiver_key, last_succeeded_at)
select x.k, x.at from (
  select receiver_key as k, at from fresh union all select '', ${clock(1)} - ${MAX_COMMIT_LAG} from due) x order by x.k
on conflict (receiver_key) do update set
  last_succeeded_at = greatest(s.last_succeeded_at, excluded.last_succeeded_at)`,
    ),
  };
}
