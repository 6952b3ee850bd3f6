import type { EventLogQueries } from "../../sql/queries.ts";
import { lastOf } from "../../sql/runner.ts";
import { nowOr, type Provided, type Tables } from "./shared.ts";

/** The statements of `StorageEventLog`. Indexed filters are omitted when unused: `? is null or` prevents index use. */
export function eventLogStatements({ events, deliveries, owedIndex }: Tables): Provided<keyof EventLogQueries> {
  const listed = (column: string, parameter: number) => `${column} in (select value from json_each(?${parameter}))`;

  return {
    windowEnd: (_above, _below, _offset, order) => `
    select id as row from ${events} where id > ?1 and id < ?2 order by id ${order} limit 2 offset ?3`,
    correlatedIds: `select id as row from ${events} where correlation_id = ?1 limit ?2`,
    // ?1 and ?2 bounds, ?3 JSON of ids, ?4 JSON of names, ?5 key, ?6 correlation id, ?7 since, ?8 until, ?9 limit. The
    // unary plus rules out a range scan when ids are given. The rowid gives the write order, for which the clock's
    // milliseconds are too coarse.
    eventHeaders: (_above, _below, ids, ...rest) => `
    select json_array(id, name, version, key, cast(occurred_at as text), cast(recorded_at as text),
      suppressed_reason is not null, cast(rowid as text)) as row
    from ${events}
    where ${ids ? `+id > ?1 and +id < ?2 and ${listed("id", 3)}` : "id > ?1 and id < ?2 and ?3 is null"}
      and (?4 is null or ${listed("name", 4)}) and (?5 is null or key = ?5)
      and (?6 is null or coalesce(correlation_id, id) = ?6)
      and (?7 is null or occurred_at >= ?7) and (?8 is null or occurred_at < ?8)
    order by id ${lastOf(rest)} limit ?9`,
    countBacklog: `
    select cast(count(*) as text) as row from (
      select 1 from ${deliveries} indexed by ${owedIndex}
      where completed_at is null and receiver_key = ?1 and available_at <= ${nowOr(3)} limit ?2)`,
    // ?1 JSON of receivers, ?2 JSON of events, ?3 event name, ?4 JSON of ids, ?5 now, ?6 target.
    countByStatus: (_receivers, eventIds, _eventName, ids) => `
    select json_array(state, count(*)) as row from (
      select iif(completed_at is null and leased_until > ${nowOr(5)}, 'claimed', status) as state from ${deliveries} d
      ${eventIds || ids ? "where true" : `indexed by ${owedIndex} where completed_at is null`}
        and (?1 is null or ${listed("receiver_key", 1)}) and (?6 is null or target = ?6)
        and ${eventIds ? listed("event_id", 2) : "?2 is null"}
        and (?3 is null or exists (select 1 from ${events} e where e.id = d.event_id and e.name = ?3))
        and ${ids ? listed("id", 4) : "?4 is null"})
    group by state order by state`,
  };
}
