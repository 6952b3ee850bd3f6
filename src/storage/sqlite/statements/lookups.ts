/** The reads with which an operator looks up events and ids. */
import { eventColumns, text } from "../../sql/columns.ts";
import { optional } from "../../sql/statement.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Builds the lookups. An event's `rowid` gives its firing order. */
export function lookupStatements(tables: Tables) {
  return {
    /** The events that an event caused, in firing order. The causation index already has them in that order. */
    causedBy: statement({
      parameters: { eventId: parameter.text, limit: parameter.integer },
      sql: ({ eventId, limit }, columns) => `
        select ${columns}
        from ${tables.events} event
        where event.causation_id = ${eventId}
        order by event.rowid
        limit ${limit}`,
      columns: eventColumns("event"),
    }),

    /** The newest events. Names are not indexed, so a rare name may scan the whole table. */
    latestEvents: statement({
      parameters: { name: optional(parameter.text), limit: parameter.integer },
      sql: ({ name, limit }, columns) => `
        select ${columns}
        from ${tables.events} event
        where ${name} is null or event.name = ${name}
        order by event.rowid desc
        limit ${limit}`,
      columns: eventColumns("event"),
    }),

    /** The ids that match no event, with one index lookup for each. `listed.key` is the position in the list. */
    unknownEvents: statement({
      parameters: { ids: parameter.list },
      sql: ({ ids }, columns) => `
        select ${columns}
        from json_each(${ids}) listed
        where not exists (select 1 from ${tables.events} event where event.id = listed.value)
        order by listed.key`,
      columns: { id: text("listed.value") },
    }),

    /** Like `unknownEvents`, for deliveries. */
    unknownDeliveries: statement({
      parameters: { ids: parameter.list },
      sql: ({ ids }, columns) => `
        select ${columns}
        from json_each(${ids}) listed
        where not exists (select 1 from ${tables.deliveries} delivery where delivery.id = cast(listed.value as integer))
        order by listed.key`,
      columns: { id: text("listed.value") },
    }),
  } satisfies SomeStatements;
}
