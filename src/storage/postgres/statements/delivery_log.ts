import type { DeliveryLogQueries, SearchPath } from "../../sql/queries.ts";
import { lastOf } from "../../sql/runner.ts";
import { clock, type Provided, type Schema } from "./shared.ts";

/** Builds a schema's statements for `StorageDeliveryLog`. They run unprepared, so the planner drops null filters. */
export function deliveryLogStatements({ owed, named }: Schema): Provided<keyof DeliveryLogQueries> {
  const ms = (time: string): string => `floor(date_part('epoch', date_trunc('milliseconds', ${time})) * 1000 + 0.5)`;
  const list = (parameter: number, type = "text"): string =>
    `any(array(select v::${type} from json_array_elements_text($${parameter}::text::json) v))`;
  // The first condition is constant for `history`, so the planner decides once whether to read that table.
  const status = `case when d.stored_status = 'succeeded' or d.completed_at is not null then d.stored_status
    when d.leased_until > ${clock(2)} then 'claimed'
    when d.stored_status = 'pending' and d.due_at > ${clock(2)} then 'scheduled' else d.stored_status end`;

  // OFFSET keeps the planner from walking all ids in order, in the hope of reaching the limit early.
  const found = (condition: string): string => `(select * from ${owed}.every_delivery d where ${condition} offset 0) d`;
  const unsuccessful = (condition: string): string =>
    `(select *, status as stored_status from ${owed}.deliveries where ${condition}) d`;
  const sources: Record<SearchPath, string> = {
    ids: found(`d.id = ${list(8, "bigint")}`),
    event: found("d.event_id = $7::text::uuid"),
    key: found(`d.event_id = any(array(select id from ${owed}.events where key = $6::text))`),
    owed: unsuccessful("completed_at is null"),
    ended: unsuccessful("completed_at is not null"),
    unsuccessful: unsuccessful("true"),
    all: `${owed}.every_delivery d`,
  };
  const matches = (path: SearchPath, columns: string): string =>
    `(
  select ${columns} from ${sources[path]}
  where ($3::text is null or ${status} = ${list(3)} or d.stored_status = 'failed' and 'failed' = ${list(3)})
    and ($4::text is null or d.receiver_key = ${list(4)})
    and ($5::text is null or d.target = $5::text) and ($7::text is null or d.event_id = $7::text::uuid)
    and (${path === "key"} or $6::text is null
      or (select e.key from ${owed}.events e where e.id = d.event_id) = $6::text)
    and (${path === "ids"} or $8::text is null) and ($9::text is null or d.id < $9::text::bigint)
    and ($10::text is null or lower(d.last_error collate "C") like $10::text)
    and ($11::text is null or coalesce(d.completed_at, d.owed_since) >= (select $11::text::timestamptz))
    and ($12::text is null or coalesce(d.completed_at, d.owed_since) < (select $12::text::timestamptz))
  order by d.id desc limit $1::int) d`;

  return {
    listDeliveries: (...search) =>
      named(
        "list_deliveries",
        `
select json_build_array(json_build_object('id', d.id::text, 'eventId', d.event_id, 'eventName', e.name, 'key', e.key,
    'receiverKey', d.receiver_key, 'target', d.target, 'status', ${status}, 'attempts', d.attempts,
    'maxAttempts', d.max_attempts, 'lastError', d.last_error),
  ${ms("d.owed_since")}, ${ms("d.available_at")}, ${ms("d.completed_at")})::text
from ${matches(lastOf(search), "d.*")}
left join lateral (select name, key from ${owed}.events e where e.id = d.event_id limit 1) e on true
order by d.id desc`,
      ),

    listErrors: (...search) =>
      named(
        "list_errors",
        `
select coalesce(json_agg(array[d.id::text, d.last_error]), '[]')::text
from ${matches(lastOf(search), "d.id, d.last_error")}`,
      ),

    countByTarget: named(
      "count_by_target",
      `
select coalesce(json_agg(counts), '[]')::text from (
select json_build_array(receiver_key, target, count(*) filter (where not later), count(*) filter (where status = 'failed'),
  count(*) filter (where later), count(*) filter (where status = 'dead'), count(*) filter (where status = 'orphaned'),
  count(*) filter (where status = 'cancelled'), ${ms("min(greatest(owed_since, due_at)) filter (where not later)")},
  coalesce(max(id) filter (where status = 'failed'), max(id) filter (where status in ('dead', 'orphaned')))::text) counts
from (
  select d.id, d.receiver_key collate "C", d.target collate "C", d.status, d.owed_since, d.due_at,
    case when d.completed_at is null then coalesce(d.due_at > ${clock(1)}, false) end as later
  from ${owed}.deliveries d
  where d.target <> '' and ($2::text is null or d.receiver_key = ${list(2)})
    and ($3::text is null or d.target = $3::text)) d
group by receiver_key, target) t`,
    ),
  };
}
