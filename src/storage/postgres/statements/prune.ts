import type { PruneArm } from "../../operations.ts";
import type { SomeQuerySql } from "../../sql/runner.ts";
import type { Statement } from "../drivers/client.ts";
import { ERASURE_MARKS } from "../../shared/erased.ts";
import { PARTLY_PRUNED_SECONDS } from "../../sql/prune.ts";
import { clock, isAbsent, isWhole, type Schema } from "./fragments.ts";
import { rememberFrom } from "./successes.ts";

/** When the own retention of event `e` ends, in microseconds. As in the index `events_own_retention`. */
export const EXPIRY =
  `((extract(epoch from e.recorded_at at time zone 'UTC') * 1000000)::bigint + e.retention_seconds * 1000000)`;

/** Builds a schema's statements for `prune`. */
export function pruneStatements({ owed, named }: Schema) {
  // OFFSET forces a lookup per event instead of a join over all deliveries.
  const nothingOwed = (id: string): string =>
    `not exists (
    select from ${owed}.deliveries d where d.event_id = ${id} and ${isAbsent("d.completed_at")} offset 0)`;
  // Successes are in history: whatever is left here has not succeeded.
  const allSucceeded = (id: string): string =>
    `not exists (select from ${owed}.deliveries d where d.event_id = ${id} offset 0)`;
  const isOver = { succeeded: allSucceeded, settled: nothingOwed, own: nothingOwed, ordinary: nothingOwed };
  // Deleting a dead row would unblock its ordering key. A null list means that any receiver may block.
  const blocksKey = (id: string, stopping: number): string =>
    `exists (
    select from ${owed}.deliveries d where d.event_id = ${id} and d.status = 'dead' and ${isAbsent("d.passed_at")}
      and d.order_key is not null and ($${stopping}::text is null
        or d.receiver_key = any(array(select json_array_elements_text($${stopping}::text::json)))) offset 0)`;
  const isPrunable = (arm: PruneArm, id: string, stopping: number): string =>
    `${isOver[arm](id)} and not ${blocksKey(id, stopping)}`;
  const deliveriesOf = (id: string, most: string): string =>
    `(select count(*) from (select from ${owed}.history h where h.event_id = ${id} ${most}) h)
      + (select count(*) from (select from ${owed}.deliveries d where d.event_id = ${id} ${most}) d)`;

  const micros = (at: string): string => `(extract(epoch from ${at}) * 1000000)::bigint`;
  const cutoff = (now: number, retention: number): string =>
    `(${clock(now)} - $${retention}::text::float8 * interval '1 millisecond')`;
  // The smallest UUIDv7 of that millisecond, which finds old events without an index on `recorded_at`. Ids use the
  // firing process's clock, so a minute of skew is allowed; a clock further ahead only delays pruning.
  const floor = (at: string): string => {
    const ms = `greatest(0, (extract(epoch from ${at}) * 1000)::bigint)`;
    return `(lpad(to_hex(${ms}), 12, '0') || repeat('0', 20))::uuid`;
  };
  const policy = (which: string): string => `e.delete_when = '${which}'`;
  // An erased event's retention is only a mark, so the default applies. Until its erasure is finished, the events that
  // it caused are found only through it.
  const own = (now: number, retention: number): string =>
    `e.retention_seconds is not null and ${EXPIRY} < ${micros(clock(now))}
    and (e.retention_seconds not in (${Object.values(ERASURE_MARKS)}) or e.recorded_at < ${cutoff(now, retention)}
      and (e.retention_seconds = ${ERASURE_MARKS.finished}
        or not exists (select from ${owed}.events c where c.causation_id = e.id::text offset 0)))`;
  // `events_pkey` covers these columns, which allows an index-only scan.
  const ordinary = (now: number, retention: number): string =>
    `e.id < ${floor(`${cutoff(now, retention)} + interval '1 minute'`)} and e.recorded_at < ${
      cutoff(now, retention)
    } and e.retention_seconds is null`;

  const behindId = `e.id > coalesce(nullif($1::text, ''), '00000000-0000-0000-0000-000000000000')::uuid`;
  const behindExpiry =
    `(${EXPIRY}, e.id) > (coalesce(nullif(split_part($1::text, ' ', 1), '')::bigint, -9223372036854775808),
      coalesce(nullif(split_part($1::text, ' ', 2), ''), '00000000-0000-0000-0000-000000000000')::uuid)`;
  const inOrderOfIds = (where: string): string =>
    `select e.id, e.id::text as place, 0 as at from ${owed}.events e where ${where} and ${behindId} order by e.id`;
  const windows = {
    succeeded: inOrderOfIds(policy("succeeded")),
    settled: inOrderOfIds(policy("settled")),
    own: `select e.id, ${EXPIRY} || ' ' || e.id as place, ${EXPIRY} as at from ${owed}.events e
  where ${own(5, 6)} and ${behindExpiry} order by ${EXPIRY}, e.id`,
    ordinary: inOrderOfIds(ordinary(5, 6)),
  };
  const each = (made: (arm: PruneArm) => Statement): Record<PruneArm, Statement> => ({
    succeeded: made("succeeded"),
    settled: made("settled"),
    own: made("own"),
    ordinary: made("ordinary"),
  });

  return {
    // Transaction-local. Stale statistics after a bulk import would cause full table scans.
    byIndexes: named(
      "by_indexes",
      `select set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
  set_config('jit', 'off', true)`,
    ),

    // $1 cursor, $2 max events, $3 max rows, $4 JSON of receivers whose dead rows block their keys; for time-based arms
    // also $5 now, $6 retention in ms. Scans a bounded number of events, eligible or not, and stops counting an event's
    // deliveries at the batch size.
    prunable: (_after, _maxEvents, _maxRows, _stopping, _now, _retentionMs, arm) =>
      named(
        `prunable_${arm}`,
        `
with w as materialized (
  ${windows[arm]} limit $2::int)
select w.id::text, w.place,
  (case when ${isPrunable(arm, "w.id", 4)} then ${deliveriesOf("w.id", "limit $3::int")} end)::text
from w order by w.at, w.id`,
      ),

    // $1 now, $2 retention in ms, $3 max events, $4 as above. An event that matches several arms counts once.
    countPrunable: named(
      "count_prunable",
      `
select count(*)::text, coalesce(sum(${deliveriesOf("g.id", "")}), 0)::text
from (select a.id from (
  select e.id from ${owed}.events e where ${policy("succeeded")} and ${allSucceeded("e.id")}
  union select e.id from ${owed}.events e where ${policy("settled")} and ${nothingOwed("e.id")}
  union select e.id from ${owed}.events e where ${own(1, 2)} and ${nothingOwed("e.id")}
  union select e.id from ${owed}.events e where ${ordinary(1, 2)} and ${nothingOwed("e.id")}) a
  where not ${blocksKey("a.id", 4)} limit $3::bigint) g`,
    ),

    // $1 JSON of ids. Reopening a delivery locks its event until commit. So that event is either skipped here, or seen
    // as owed by the next statement's newer snapshot.
    lockPrunable: named(
      "lock_prunable",
      `
select e.id::text from ${owed}.events e
where e.id = any(array(select v::uuid from json_array_elements_text($1::text::json) v))
order by e.id for update skip locked`,
    ),

    // $1 JSON of locked ids, $2 max rows, $3 blocking receivers. Deletes the still eligible events that fit the batch.
    prune: each((arm) =>
      named(
        `prune_${arm}`,
        `
with l as materialized (select v::uuid as id from json_array_elements_text($1::text::json) v),
due as materialized (select l.id, ${deliveriesOf("l.id", "")} as n from l where ${isPrunable(arm, "l.id", 3)}),
whole as materialized (
  select id from (select due.id, sum(due.n + 1) over (order by due.id) as total from due) t where t.total <= $2::int),
past as (
  delete from ${owed}.history h where h.event_id = any(array(select id from whole)) returning h.receiver_key, h.succeeded_at),
ended as (delete from ${owed}.deliveries d where d.event_id = any(array(select id from whole)) returning 1),
gone as (delete from ${owed}.events e where e.id = any(array(select id from whole)) returning 1),
remembered as (${rememberFrom(owed, "past")})
select (select count(*) from gone)::text, ((select count(*) from past) + (select count(*) from ended))::text`,
      )
    ),

    // $1 locked id, $2 max rows, $3 blocking receivers. Deletes part of a large event's deliveries and marks the event
    // as partly pruned. The ctids are stable while the event is locked.
    prunePart: each((arm) =>
      named(
        `prune_part_${arm}`,
        `
with due as materialized (select l.id from (select $1::text::uuid as id) l where ${isPrunable(arm, "l.id", 3)}),
p as materialized (
  select h.ctid as at from ${owed}.history h where h.event_id = any(array(select id from due)) limit $2::int),
q as materialized (
  select d.ctid as at from ${owed}.deliveries d where d.event_id = any(array(select id from due))
  limit $2::int - (select count(*) from p)),
past as (
  delete from ${owed}.history h where h.ctid = any(array(select at from p)) returning h.receiver_key, h.succeeded_at),
ended as (delete from ${owed}.deliveries d where d.ctid = any(array(select at from q)) returning 1),
begun as (
  update ${owed}.events e set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
  where e.id = any(array(select id from due)) and ${isWhole("e")}),
remembered as (${rememberFrom(owed, "past")})
select '0', ((select count(*) from past) + (select count(*) from ended))::text`,
      )
    ),
  } satisfies SomeQuerySql<Statement>;
}
