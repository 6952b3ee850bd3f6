/** The parts of the shared reads, as SQLite spells them. */
import type { Column } from "../sql/columns.ts";
import type { Dialect, Named, Page, Phase, SearchPath } from "../sql/dialect.ts";
import { consumersOf } from "../sql/fragments.ts";
import type { List, Now } from "../sql/queries/query.ts";
import { joined, raw, type Sql, sql, when } from "../sql/template.ts";
import type { Names } from "./identifiers.ts";
import { receiversIn } from "./statements/samples.ts";
import { CLOCK, HAS_ENDED, tablesOf } from "./statements/fragments.ts";

/** Each row is one JSON array of texts; see `statementsFor`. */
export function selectOf(columns: readonly Column<unknown>[], rest: Sql, isPacked: boolean): Sql {
  const list = joined(columns.map(({ expression }) => sql`cast(${expression} as text)`), ", ");
  const rows = sql`select json_array(${list}) as row ${rest}`;
  return isPacked ? sql`select '[' || coalesce(group_concat(row), '') || ']' as row from (${rows})` : rows;
}

/** Takes the names of a prefix. */
export function sqliteDialect(names: Names): Dialect {
  const tables = tablesOf(names);
  const table = (name: string): Sql => raw(names(name));
  const events = table("events");
  const through = (index: string): Sql => raw(`${tables.deliveries} d indexed by ${index}`);
  const byId = raw(`${tables.deliveries} d not indexed`);
  const owed = sql`${through(tables.owedIndex)} where d.completed_at is null`;
  const ended = sql`${through(tables.endedIndex)} where ${raw(HAS_ENDED)}`;
  const deadOrOrphaned = sql`${ended} and d.status in ('dead', 'orphaned')`;

  function deliveries({ ids, eventIds }: Named): Sql {
    const isOfEvents = when(eventIds, (list) => among("d.event_id", list));
    if (!ids) return sql`${eventIds ? through(tables.eventIndex) : raw(`${tables.deliveries} d`)} where ${isOfEvents}`;
    return sql`${byId} where d.id in (select cast(value as integer) from json_each(${JSON.stringify(ids)}))
      and ${isOfEvents}`;
  }

  function inPhases(phases: readonly Phase[]): Sql[] {
    const statuses = phases.filter((phase) => phase !== "owed");
    const asAsked = sql`${ended} and ${among("d.status", statuses)}`;
    return !phases.includes("owed") ? [asAsked] : statuses.length === 0 ? [owed] : [owed, asAsked];
  }

  /** SQLite keeps the ids sorted, so this loads each page once, and a search visits no row beyond its limit. */
  function inIdOrder(sources: readonly Sql[], narrow: Sql): Sql {
    const ids = sources.map((source) => sql`select d.id from ${source} and ${narrow}`);
    return sql`${byId} where d.id in (${joined(ids, " union all ")})`;
  }

  function searched(path: SearchPath, narrow: Sql): Sql {
    if (path.by === "ids") return deliveries(path);
    if (path.by === "scan") return sql`${byId} where true`;
    if (path.by === "phase") return inIdOrder(inPhases(path.phases), narrow);
    const eventIds = path.by === "event" ? path.eventId : sql`select id from ${events} where key = ${path.key}`;
    return inIdOrder([sql`${through(tables.eventIndex)} where d.event_id in (${eventIds})`], narrow);
  }

  /**
   * Reads the rest of the position's receiver, then later ones; one comparison of row values would rescan the receiver
   * for each page.
   */
  function page(rest: Sql, later: Sql, order: string, { only, after, limit }: Page<{ receiverKey: string }>): Sql {
    const ids = (source: Sql): Sql =>
      sql`select id from (select d.id from ${source} order by ${raw(order)} limit ${limit})`;
    const { receiverKey } = after;
    const isLater = only === undefined
      ? sql`d.receiver_key > ${receiverKey}`
      : sql`d.receiver_key = ${only} and ${only} > ${receiverKey}`;
    return sql`(
      ${ids(sql`${rest} and d.receiver_key = ${receiverKey} and ${when(only, (key) => sql`${key} = ${receiverKey}`)}`)}
      union all ${ids(sql`${later} and ${isLater}`)} limit ${limit}) p
      cross join ${byId} on d.id = p.id order by ${raw(order)}`;
  }

  return {
    table,
    clock,
    uuid: (id) => sql`${id}`,
    rowId,
    opaque: (value) => sql`${value}`,
    asText: raw,
    hex: (bytes) => raw(`hex(${bytes})`),
    among,
    bytewise: raw,
    grouped: (text) => ({ key: raw(text), value: raw(text) }),
    likeIgnoringCase: (text, pattern) =>
      sql`${raw(`${text} is not null and lower(${text})`)} like ${pattern} escape '\\'`,
    hasEventName: (name) => sql`exists (select 1 from ${events} e where e.id = d.event_id and e.name = ${name})`,
    isRunning: (now) => sql`d.leased_until > ${clock(now)}`,
    queueAt: raw("d.available_at"),
    endedStatus: raw("d.status"),
    keyInOrder: raw("iif(d.target = '', d.order_key, substr(d.order_key, 1, length(d.order_key) - 65))"),
    position: raw("e.rowid"),

    // The unary plus rules out a range scan.
    events: ({ above, below }, ids) =>
      ids
        ? sql`${events} e where +e.id > ${above} and +e.id < ${below} and ${among("e.id", ids)}`
        : sql`${events} e where e.id > ${above} and e.id < ${below}`,
    correlatedEvents: (id) => sql`${events} e where e.correlation_id = ${id}`,
    owed,
    perReceiver: (rows, select) => select(rows === "owed" ? owed : deadOrOrphaned),
    failures(receiverKey) {
      const isSelected = when(receiverKey, (key) => sql`key = ${key}`);
      const keys = sql`${raw(receiversIn(tables, "owed", "ended"))} select key from k where ${isSelected}`;
      return sql`${inIdOrder([owed, deadOrOrphaned], sql`d.receiver_key in (${keys})`)} and d.status <> 'pending'`;
    },
    blocking: sql`${
      through(tables.blockingIndex)
    } where d.status = 'dead' and d.order_key is not null and d.passed_at is null`,
    owedToTarget: (receiverKey, digest) =>
      sql`${through(tables.targetIndex)} where d.receiver_key = ${receiverKey} and d.completed_at is null
        and d.target_digest <> x'' and d.target_digest = unhex(${digest})`,
    deliveries,
    unsuccessful: deliveries,
    search: (path, narrow) => ({ rows: searched(path, narrow), id: raw("d.id") }),
    owedMessages: raw(`${tables.inbox} d indexed by ${tables.inboxOwedIndex} where d.completed_at is null`),
    inKeyOrder: (name) => sql`${table(name)} d not indexed where true`,
    ofEachConsumer: (name, condition) =>
      sql`${table(name)} d where d.consumer in (${consumersOf(table(name))}) and ${condition}`,

    queuePage(source, from) {
      const rest = sql`${source} and (d.available_at, d.id) > (${from.after.availableAt}, ${rowId(from.after.id)})`;
      return page(rest, source, "d.receiver_key, d.available_at, d.id", from);
    },
    endedPage(status, from) {
      const rest = sql`${ended} and d.status = ${status} and d.id > ${rowId(from.after.id)}`;
      // With `=`, the planner would drop the status from ORDER BY, which then no longer matches the index.
      return page(
        rest,
        sql`${ended} and d.status between ${status} and ${status}`,
        "d.receiver_key, d.status, d.id",
        from,
      );
    },
  };
}

function clock(now: Now): Sql {
  return now === null || now === undefined ? raw(CLOCK) : sql`${now}`;
}

function rowId(id: string): Sql {
  return sql`cast(${id} as integer)`;
}

function among(text: string | Sql, list: List): Sql {
  return sql`${raw(text)} in (select value from json_each(${JSON.stringify(list)}))`;
}
