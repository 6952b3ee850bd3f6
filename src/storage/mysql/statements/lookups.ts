/** The queries with which an operator looks up events and ids. They lock nothing. */
import { eventColumns, text } from "../../sql/columns.ts";
import type { OperationQueries } from "../../sql/backend_queries/operations.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { escapedSql, when } from "../escaped_sql.ts";
import { listedDeliveries, listedEvents } from "./fragments/lists.ts";
import { idsOf } from "./fragments/rows.ts";
import { selectInFiringOrder } from "./queries.ts";

/** Builds the lookups. */
export function lookupQueries(
  tables: MysqlTables,
): MysqlQueries<Pick<OperationQueries, "causedBy" | "latestEvents" | "unknownEvents" | "unknownDeliveries">> {
  return {
    /** The events that an event caused, in firing order. The server sorts only ids, so that it copies no payloads. */
    causedBy: (session, { eventId, limit }) =>
      selectInFiringOrder(session, "event", (columns) =>
        escapedSql`
          select ${columns}
          from (
            select caused.id
            from ${tables.events} caused force index (causation)
            where caused.causation_id = ${eventId}
            order by caused.recorded_at, caused.id
            limit ${limit}
          ) earliest
          straight_join ${tables.events} event force index (primary) on event.id = earliest.id`),

    /** The newest events, by their time-ordered ids. Names are not indexed, so a rare name may scan the whole table. */
    latestEvents: (session, { name, limit }) =>
      select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${tables.events} event force index (primary)
          where ${when(name, (name) => escapedSql`event.name = ${name}`)}
          order by event.id desc
          limit ${limit}`,
        columns: eventColumns("event"),
      }),

    /** The ids that match no event. */
    async unknownEvents(session, { ids }) {
      const found = await select(session, {
        sql: (columns) => escapedSql`select ${columns} from ${listedEvents(tables, "event", ids)}`,
        columns: { id: text("event.id") },
      });
      const knownIds = new Set(idsOf(found));
      return ids.filter((id) => !knownIds.has(id)).map((id) => ({ id }));
    },

    /** The ids that match no delivery. */
    async unknownDeliveries(session, { ids }) {
      const found = await select(session, {
        sql: (columns) => escapedSql`select ${columns} from ${listedDeliveries(tables, "delivery", ids)}`,
        columns: { id: text("delivery.id") },
      });
      const knownIds = new Set(idsOf(found).map(BigInt));
      return ids.filter((id) => !knownIds.has(BigInt(id))).map((id) => ({ id }));
    },
  };
}
