import type { Statement } from "../drivers/client.ts";
import { encodeInstant } from "../rows.ts";
import { clock, isAbsent, isWhole, LOW_ROW_ESTIMATE, type Provided, resetToPending, type Schema } from "./shared.ts";

/** Statements that list unsuccessful deliveries and run them again. */
export interface RequeueStatements extends Provided<"ended" | "endedOf" | "endedNamed" | "retryable"> {
  readonly lockDead: Statement;
  readonly requeue: Statement;
  readonly retry: Statement;
}

/** Builds a schema's statements for `ended`, `requeue` and `retry`. */
export function requeueStatements({ owed, named }: Schema): RequeueStatements {
  // Sorts by every column of `deliveries_ended`, so that each page seeks directly to its start.
  const page = (of: string) => `
  select d.* from ${owed}.deliveries d
  where ${of}d.completed_at is not null and d.status = $1::text
    and (d.receiver_key, d.status, d.id) > ($2::text, $1::text, $3::text::bigint)
  order by d.receiver_key, d.status, d.id limit $4::int`;
  const records = (from: string) => `
select d.id::text, d.event_id::text, (select e.name from ${owed}.events e where e.id = d.event_id), d.receiver_key,
  d.target, d.attempts, ${encodeInstant("d.completed_at")}, d.last_error
from (${from}) d
order by d.receiver_key, d.status, d.id limit $4::int`;
  const ids = "any(array(select v::bigint from json_array_elements_text($1::text::json) v))";
  // The lease excludes rows that were claimed early, and rows parked with a task backend.
  const isWaiting = (now: string) => `d.available_at > ${now} and coalesce(d.leased_until <= ${now}, true)`;
  const micros = (at: string) => `(extract(epoch from ${at}) * 1000000)::bigint::text`;

  return {
    // $1 status, $2 receiver and $3 id of the previous page's last row (an empty key at first), $4 limit.
    ended: named("ended", records(page(""))),

    // For receiver $5. BETWEEN instead of equality: with a constant key the sort reduces to id, and the planner might
    // scan the primary key.
    endedOf: named("ended_of", records(page("d.receiver_key between $5::text and $5::text and "))),

    // For the ids in JSON $6, and receiver $5 unless null. Filters by status only, to avoid `deliveries_ended`.
    endedNamed: named(
      "ended_named",
      records(`
  select d.* from ${owed}.deliveries d
  where d.id = any(array(select v::bigint from json_array_elements_text($6::text::json) v))
    and d.status = $1::text and ($5::text is null or d.receiver_key = $5::text)
    and (d.receiver_key, d.id) > ($2::text, $3::text::bigint)`),
    ),

    // $1 JSON of delivery ids. Same lock order as `lockEvents`, so replay, requeue and prune cannot deadlock.
    lockDead: named(
      "lock_dead",
      `
select e.id::text from ${owed}.events e
where e.id = any(array(select d.event_id from ${owed}.deliveries d where d.id = ${ids} and d.status = 'dead'))
  and ${isWhole("e")}
order by e.id for no key update`,
    ),

    // $1 JSON of delivery ids, $2 now, $3 JSON of locked events. Runs after `lockDead` and rechecks each row under
    // lock. Skips rows that were reopened since, and newly dead rows whose event is not locked.
    requeue: named(
      "requeue",
      `
with d as materialized (
  select d.id from ${owed}.deliveries d
  where d.id = ${ids} and d.status = 'dead'
    and d.event_id = any(array(select v::uuid from json_array_elements_text($3::text::json) v))
  order by d.id for no key update)
update ${owed}.deliveries d set ${resetToPending(clock(2))}
where d.id = any(array(select id from d)) and d.status = 'dead' returning 1`,
    ),

    // $1 now, $2 receiver, $3 due time and $4 id of the previous page's last row, $5 limit, $6 receiver, $7 target,
    // $8 JSON of ids, $9 includes scheduled rows. Unprepared, so that the planner drops null filters. The owed index
    // is ruled out when ids are given.
    retryable: named(
      "retryable",
      `
select json_build_array(d.id::text, d.receiver_key, ${micros("d.available_at")},
  ${micros("greatest(d.claimed_at, d.owed_since)")}, d.last_error)::text
from ${owed}.deliveries d
where case when $8::text is null then d.completed_at is null else ${isAbsent("d.completed_at")}
    and d.id = any(array(select v::bigint from json_array_elements_text($8::text::json) v)) end
  and ${isWaiting(clock(1))} and ($9::text::boolean or coalesce(d.due_at <= ${clock(1)}, true))
  and ($6::text is null or d.receiver_key = $6::text) and ($7::text is null or d.target = $7::text)
  and (d.receiver_key, d.available_at, d.id) > ($2::text, $3::text::timestamptz, $4::text::bigint)
order by d.receiver_key, d.available_at, d.id limit $5::text::int`,
    ),

    // $1 JSON [{i: id, at: available at}], $2 now. Skips locked rows, which are running or being cancelled. The new
    // time is within the lookback of every claim cursor.
    retry: named(
      "retry",
      `
with r as materialized (
  select x.id
  from (select * from json_to_recordset($1::text::json) r(i bigint, at timestamptz) ${LOW_ROW_ESTIMATE}) r
  cross join lateral (
    select d.id from ${owed}.deliveries d
    where d.id = r.i and d.available_at = r.at and ${isAbsent("d.completed_at")} and ${isWaiting(clock(2))}
    limit 1 for no key update skip locked) x)
update ${owed}.deliveries d set available_at = ${clock(2)},
  due_at = case when d.due_at > ${clock(2)} then ${clock(2)} else d.due_at end
where d.id = any(array(select id from r)) returning 1`,
    ),
  };
}
