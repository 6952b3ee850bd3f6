/** The parts of the shared reads, as MySQL spells them. */
import type { Dialect, Named, Newest, Page, QueuePosition, SearchPath } from "../sql/dialect.ts";
import { isOfReceiver } from "../sql/fragments.ts";
import { raw, type Sql } from "../sql/template.ts";
import { owedToTarget } from "./statements/fragments.ts";
import { ownTable } from "./own_database.ts";
import { deliveriesOfEvents, listedDeliveries, listedEvents } from "./statements/lists.ts";
import { clock, integers, sql, when } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";

/** Takes the tables of a prefix. */
export function mysqlDialect(tables: MysqlTables): Dialect {
  const { events } = tables;
  const through = (index: string): Sql => sql`${tables.deliveries} d force index (${raw(index)})`;
  const table = (name: string): Sql => ownTable(tables.prefix + name);
  const owed = sql`${through("queue")} where d.phase = 'owed'`;

  function deliveries({ ids, eventIds }: Named): Sql {
    if (!ids) return sql`${eventIds ? deliveriesOfEvents(tables, eventIds) : sql`${tables.deliveries} d`} where true`;
    return sql`${listedDeliveries(tables, ids)} where ${when(eventIds, (list) => sql`d.event_id in (${list})`)}`;
  }

  function search(path: SearchPath, narrow: Sql, newest?: Newest): ReturnType<Dialect["search"]> {
    if (path.by === "ids" || path.by === "scan") {
      const isListed = path.by === "scan" || sql`d.id in (${integers(path.ids)})`;
      return { rows: sql`${through("primary")} where ${isListed}`, id: raw("d.id") };
    }
    const source = path.by === "event"
      ? sql`${through("event")} where d.event_id = ${path.eventId}`
      : path.by === "key"
      ? sql`${events} e straight_join ${through("event")} on d.event_id = e.id where e.key = ${path.key}`
      : sql`${through("queue")} where d.phase in (${path.phases})`;
    if (newest === undefined) return { rows: source, id: raw("d.id") };
    // The ids are sorted before any row is read, so that the search stops at its limit.
    const ids = sql`(select d.id from ${source} and ${narrow}) c`;
    return { rows: sql`${ids} straight_join ${through("primary")} on d.id = c.id where true`, id: raw("c.id") };
  }

  return {
    table,
    clock,
    uuid: (id) => sql`${id}`,
    rowId: (id) => sql`${BigInt(id)}`,
    opaque: (value) => sql`${value}`,
    asText: raw,
    hex: (bytes) => raw(`hex(${bytes})`),
    among: (text, list) => sql`${raw(text)} in (${list})`,
    bytewise: raw,
    // Grouping by a long text may compare only its start.
    grouped: (text) => ({ key: raw(`sha2(${text}, 256)`), value: raw(`any_value(${text})`) }),
    // Compares bytes, as Latin-1. In UTF-8, `lower` would turn other letters, such as `İ`, into ASCII ones.
    likeIgnoringCase: (text, pattern) =>
      sql`lower(convert(cast(${raw(text)} as binary) using latin1)) collate latin1_bin
        like convert(${pattern} using latin1) escape ${"\\"}`,
    // EXISTS would become a join, which could start with the events.
    hasEventName: (name) => sql`(select e.name from ${events} e where e.id = d.event_id) = ${name}`,
    isRunning: (now) => sql`d.leased_until > ${clock(now)}`,
    queueAt: raw("d.queue_at"),
    endedStatus: raw("d.phase"),
    keyInOrder: raw("if(d.target_digest = '', d.order_key, left(d.order_key, char_length(d.order_key) - 65))"),

    events: ({ above, below }, ids) =>
      sql`${ids ? listedEvents(tables, ids) : sql`${events} e force index (primary)`}
        where e.id > ${above} and e.id < ${below}`,
    correlatedEvents: (id) => sql`${events} e force index (correlation) where e.correlation_id = ${id}`,
    owed,
    perReceiver: (rows, select) =>
      select(rows === "owed" ? owed : sql`${through("queue")} where d.phase in ('dead', 'orphaned')`),
    failures: (receiverKey) =>
      sql`${through("queue")} where d.phase in ('owed', 'dead', 'orphaned') and ${isOfReceiver(receiverKey)}
        and d.status <> 'pending'`,
    blocking: sql`${through("ordered")} where d.order_phase = 'blocking'`,
    owedToTarget: (receiverKey, digest) => owedToTarget(tables, receiverKey, digest),
    deliveries,
    unsuccessful: deliveries,
    search,
    owedMessages: sql`${tables.inbox} d force index (queue) where d.phase = 'owed'`,
    inKeyOrder: (name) => sql`${table(name)} d force index (primary) where true`,
    ofEachConsumer: (name, condition) =>
      sql`${table(name)} d ${raw(name === "ranks" ? "" : "force index (message)")} where ${condition}`,

    queuePage,
    // The `queue_at` of a row that ended without success is 0.
    endedPage: (status, page) =>
      queuePage(sql`${through("queue")} where d.phase = ${status}`, {
        ...page,
        after: { ...page.after, availableAt: 0n },
      }),
  };
}

/** MySQL makes no index range of a comparison of row values. */
function queuePage(source: Sql, { only, after: { receiverKey, availableAt, id }, limit }: Page<QueuePosition>): Sql {
  return sql`${source} and ${isOfReceiver(only)} and (d.receiver_key > ${receiverKey} or d.receiver_key = ${receiverKey}
      and (d.queue_at > ${availableAt} or d.queue_at = ${availableAt} and d.id > ${BigInt(id)}))
    order by d.receiver_key, d.queue_at, d.id limit ${limit}`;
}
