import type { EventLogQueries } from "../../sql/queries.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, raw, sql, type SqlText, when } from "../sql.ts";
import type { MysqlTables } from "../tables.ts";
import { listedEvents, selected } from "./lists.ts";

const HEADER_COLUMNS = columns(
  ...["e.id", "e.name", "e.version", "e.key", "e.occurred_at", "e.recorded_at", "e.suppressed_reason is not null"],
);

/** The queries of `StorageEventLog`. */
export function eventLogQueries(tables: MysqlTables): MysqlQueries<EventLogQueries> {
  const { events, deliveries } = tables;
  const byId = sql`${events} e force index (primary)`;
  const inOrder = (order: "asc" | "desc"): SqlText => raw(order === "desc" ? "order by e.id desc" : "order by e.id");

  return {
    windowEnd: (session, above, below, offset, order) =>
      session.query(sql`select ${columns("e.id")} from ${byId}
        where e.id > ${above} and e.id < ${below} ${inOrder(order)} limit 2 offset ${offset}`),

    correlatedIds: (session, correlationId, limit) =>
      session.query(sql`select ${columns("e.id")} from ${events} e force index (correlation)
        where e.correlation_id = ${correlationId} limit ${limit}`),

    eventHeaders: (session, above, below, ids, names, key, correlationId, since, until, limit, order) =>
      session.query(sql`select ${HEADER_COLUMNS} from ${ids ? listedEvents(tables, ids) : byId}
        where e.id > ${above} and e.id < ${below}
          and ${when(names, (names) => sql`e.name in (${names})`)} and ${when(key, (key) => sql`e.key = ${key}`)}
          and ${when(correlationId, (id) => sql`coalesce(e.correlation_id, e.id) = ${id}`)}
          and ${when(since, (at) => sql`e.occurred_at >= ${at}`)} and ${when(until, (at) => sql`e.occurred_at < ${at}`)}
        ${inOrder(order)} limit ${limit}`),

    countBacklog: (session, receiver, limit, now) =>
      session.query(sql`select ${columns("count(*)")} from (
        select d.id from ${deliveries} d force index (queue)
        where d.phase = 'owed' and d.receiver_key = ${receiver} and d.queue_at <= ${clock(now)} limit ${limit}) q`),

    countByStatus: (session, receivers, eventIds, eventName, ids, now, target) =>
      session.query(sql`select ${columns("q.state", "q.deliveries")} from (
        select if(d.completed_at is null and d.leased_until > ${clock(now)}, 'claimed', d.status) as state,
          count(*) as deliveries
        from ${selected(tables, { receivers, eventIds, eventName, ids, target })} group by state) q order by q.state`),
  };
}
