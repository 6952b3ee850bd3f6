import { EVENT_ROW, nowOr, type Tables } from "./fragments.ts";

/** The statements of `causedBy` and `inspect`. */
export function inspectStatements({ events, deliveries }: Tables) {
  return {
    // Uses the causation index, whose entries are in insertion order.
    causedBy: `select ${EVENT_ROW} from ${events} where causation_id = ?1 order by rowid limit ?2`,
    // Scans newest first. `name` is not indexed, so a rare name can scan the whole table.
    latestEvents: `select ${EVENT_ROW} from ${events} where ?1 is null or name = ?1 order by rowid desc limit ?2`,
    // One index probe per id.
    unknownEvents: `
    select value as row from json_each(?1)
    where not exists (select 1 from ${events} where id = value) order by key`,
    unknownDeliveries: `
    select value as row from json_each(?1)
    where not exists (select 1 from ${deliveries} where id = cast(value as integer)) order by key`,
    currentTime: `select cast(${nowOr(1)} as text) as row`,
    // Lists all schema objects. The caller ignores the application's.
    // Skips the columns of virtual tables, which cannot be read unless their extension is loaded.
    drawn: `
    select type || ' ' || name as row from sqlite_master where type in ('table', 'index', 'view')
    union all
    select 'column ' || m.name || '.' || c.name from sqlite_master m, pragma_table_xinfo(m.name) c
    where m.type = 'table' and m.rootpage > 0`,
  };
}
