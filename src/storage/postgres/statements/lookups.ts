/** The statements with which an operator looks up events and ids. They lock nothing. */
import { eventColumns, text } from "../../sql/columns.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the lookups. `owed` is the schema's quoted name. */
export function lookupStatements(owed: string) {
  return {
    /** The events that an event caused, in firing order. Uses `events_causation`. */
    causedBy: statement({
      name: "caused_by",
      parameters: { eventId: parameter.text, limit: parameter.integer },
      sql: ({ eventId, limit }, columns) => `
        select ${columns}
        from ${owed}.events event
        where event.causation_id = ${eventId}
        order by event.recorded_at, event.id
        limit ${limit}`,
      columns: eventColumns("event"),
    }),

    /**
     * The newest events. Ids are time-ordered, so this scans the primary key backwards. Names are not indexed, so a
     * rare name may scan the whole table.
     */
    latestEvents: statement({
      name: "latest_events",
      parameters: { name: optional(parameter.text), limit: parameter.integer },
      sql: ({ name, limit }, columns) => `
        select ${columns}
        from ${owed}.events event
        where ${name} is null or event.name = ${name}
        order by event.id desc
        limit ${limit}`,
      columns: eventColumns("event"),
    }),

    /**
     * The ids that match no event. `limit 1` forces an index lookup per id, where a plain join could scan the table.
     */
    unknownEvents: statement({
      name: "unknown_events",
      parameters: { ids: parameter.json<List>() },
      sql: ({ ids }, columns) => `
        select ${columns}
        from json_array_elements_text(${ids}) with ordinality listed(id, position)
        left join lateral (
          select true as found from ${owed}.events event where event.id = listed.id::uuid limit 1
        ) in_events on true
        where in_events.found is null
        order by listed.position`,
      columns: { id: text("listed.id") },
    }),

    /** Like `unknownEvents`, for deliveries. Those that succeeded are in `history`. */
    unknownDeliveries: statement({
      name: "unknown_deliveries",
      parameters: { ids: parameter.json<List>() },
      sql: ({ ids }, columns) => `
        select ${columns}
        from json_array_elements_text(${ids}) with ordinality listed(id, position)
        left join lateral (
          select true as found from ${owed}.deliveries delivery where delivery.id = listed.id::bigint limit 1
        ) in_deliveries on true
        left join lateral (
          select true as found from ${owed}.history success where success.id = listed.id::bigint limit 1
        ) in_history on in_deliveries.found is null
        where in_deliveries.found is null and in_history.found is null
        order by listed.position`,
      columns: { id: text("listed.id") },
    }),
  } satisfies SomeStatements;
}
