import type { EventLogQueries } from "../../sql/queries.ts";
import { lastOf } from "../../sql/runner.ts";
import { encodeInstant } from "../rows.ts";
import { clock, type Provided, type Schema } from "./shared.ts";

/** Builds a schema's statements for `StorageEventLog`. They run unprepared, so the planner drops null filters. */
export function eventLogStatements({ owed, named }: Schema): Provided<keyof EventLogQueries> {
  const inRange = "e.id > $1::text::uuid and e.id < $2::text::uuid";
  const listed = (column: string, parameter: number, type: string) =>
    `($${parameter}::text is null
    or ${column} = any(array(select v::${type} from json_array_elements_text($${parameter}::text::json) v)))`;

  return {
    // $1 and $2 bounds, $3 offset. The subquery hides the offset from the planner, which would sort the whole range
    // whenever outdated statistics make it look smaller than the offset.
    windowEnd: (_above, _below, _offset, order) =>
      named(
        "window_end",
        `
select e.id::text from ${owed}.events e where ${inRange}
order by e.id ${order} limit 2 offset (select $3::int)`,
      ),

    // $1 correlation id, $2 limit. Materialized, because a limit makes a sequential scan look cheap to the planner.
    correlatedIds: named(
      "correlated_ids",
      `
with c as materialized (select e.id from ${owed}.events e where e.correlation_id = $1::text)
select id::text from c limit $2::int`,
    ),

    // $1 and $2 bounds, $3 JSON of ids, $4 JSON of names, $5 key, $6 correlation id, $7 since, $8 until, $9 limit.
    // A single name is repeated as a constant, so that the planner can tell a rare one and scan the table for it.
    eventHeaders: (...args) =>
      named(
        "event_headers",
        `
select e.id::text, e.name, e.version, e.key, ${encodeInstant("e.occurred_at")}, ${encodeInstant("e.recorded_at")},
  (e.suppressed_reason is not null)::int
from ${owed}.events e
where ${inRange} and ${listed("e.id", 3, "uuid")} and ${listed("e.name", 4, "text")}
  and (coalesce(json_array_length($4::text::json), 0) <> 1 or e.name = $4::text::json ->> 0)
  and ($5::text is null or e.key = $5::text)
  and ($6::text is null or coalesce(e.correlation_id, e.id::text) = $6::text)
  and ($7::text is null or e.occurred_at >= $7::text::timestamptz)
  and ($8::text is null or e.occurred_at < $8::text::timestamptz)
order by e.id ${lastOf(args)} limit $9::int`,
      ),

    // $1 receiver, $2 limit, $3 now.
    countBacklog: named(
      "count_backlog",
      `
select count(*)::int from (
  select from ${owed}.deliveries d
  where d.receiver_key = $1::text and d.completed_at is null and d.available_at <= ${clock(3)}
  order by d.available_at desc limit (select $2::int)) due`,
    ),

    // $1 JSON of receivers, $2 JSON of events, $3 event name, $4 JSON of ids, $5 now, $6 target. The condition on the
    // status lets the planner leave out the history table.
    countByStatus: named(
      "count_by_status",
      `
select case when d.completed_at is null and d.leased_until > ${clock(5)} then 'claimed' else d.stored_status end,
  count(*)::int
from ${owed}.every_delivery d
where ($2::text is not null or $4::text is not null or d.completed_at is null and d.stored_status <> 'succeeded')
  and ${listed("d.receiver_key", 1, "text")} and ${listed("d.event_id", 2, "uuid")} and ${listed("d.id", 4, "bigint")}
  and ($3::text is null or exists (select from ${owed}.events e where e.id = d.event_id and e.name = $3::text))
  and ($6::text is null or d.target = $6::text)
group by 1 order by 1`,
    ),
  };
}
