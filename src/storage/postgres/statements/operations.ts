import { clock, isAbsent, isMarked, isWhole, LOW_ROW_ESTIMATE, resetToPending, type Schema } from "./fragments.ts";

/** Builds a schema's statements for `requeue`, `retry` and `cancel`. */
export function operationStatements({ owed, named }: Schema) {
  const ids = "any(array(select v::bigint from json_array_elements_text($1::text::json) v))";
  const isFree = (now: string) => `(d.leased_until is null or d.leased_until <= ${now})`;
  // The lease excludes rows that were claimed early, and rows parked with a task backend.
  const isWaiting = (now: string) => `d.available_at > ${now} and coalesce(d.leased_until <= ${now}, true)`;

  return {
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

    // $1 JSON of ids, $2 now, $3 reason, $4 mark. Filters by status, since `completed_at is null` could scan the owed
    // index. Skips locked rows, which are running or being settled. Clears the claim so that a late settlement is
    // classified as lost, but keeps `claimed_at` for a later claim to exceed. A null id means the mark did not match.
    cancelOwed: named(
      "cancel_owed",
      `
with c as materialized (
  select d.id from ${owed}.deliveries d
  where d.id = any(array(select v::bigint from json_array_elements_text($1::text::json) v))
    and d.status in ('pending', 'failed') and ${isFree(clock(2))} and ${isMarked(4)}
  order by d.id for no key update skip locked),
done as (
  update ${owed}.deliveries d set status = 'cancelled', completed_at = ${clock(2)}, last_error = $3::text,
    claimed_by = null, leased_until = null
  where d.id = any(array(select id from c)) returning d.id)
select id::text from done union all select null where not ${isMarked(4)}`,
    ),
  };
}
