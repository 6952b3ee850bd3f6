import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { sql, when } from "../../storage/sql/template.ts";
import { eventColumns, mapped, text } from "../../storage/sql/columns.ts";
import type { EventRecord } from "../../storage/contract/records.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { isDeliveryId, validIds } from "../../storage/contract/keys.ts";

/** Looks up events and ids for an operator. */
export function lookupQueries(runner: Runner) {
  const db = runner.dialect;
  const eventReader = new Reader(runner, "find events");
  const idReader = new Reader(runner, "look up ids", "byIndexes");

  return {
    /** Returns the ids of up to `limit` events with this correlation id, in any order. */
    async correlatedIds(correlationId: string, limit: number): Promise<string[]> {
      const events = await eventReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.correlatedEvents(correlationId)}
            limit ${limit}`,
        columns: { id: text("event.id") },
      });
      return events.map(({ id }) => id);
    },

    /** Returns the ids of this actor's newest `limit` events. */
    async idsOfActor(actor: string, limit: number): Promise<string[]> {
      const events = await eventReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.inKeyOrder("events", "event")} and event.actor = ${actor}
            order by event.id desc
            limit ${limit}`,
        columns: { id: text("event.id") },
      });
      return events.map(({ id }) => id);
    },

    /** Returns up to `limit` events caused by this one, in firing order. */
    async causedBy(eventId: string, limit: number): Promise<EventRecord[]> {
      // Only the ids are sorted, because a sort would copy the payloads.
      const earliest = await eventReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.causedEvents(sql`${eventId}`)}
            order by ${db.writePosition?.("event") ?? sql`event.recorded_at, event.id`}
            limit ${limit}`,
        columns: { id: text("event.id") },
      });
      if (earliest.length === 0) return [];
      return await runner.on("find events").run("findEvents", { name: null, ids: earliest.map(({ id }) => id) });
    },

    /** Returns up to `limit` events, newest first. Names are not indexed, so a rare name may scan the whole table. */
    latestEvents(limit: number, name?: string): Promise<EventRecord[]> {
      return eventReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.inKeyOrder("events", "event")}
              and ${when(name, (wanted) => sql`event.name = ${wanted}`)}
            order by ${db.writePosition?.("event") ?? sql`event.id`} desc
            limit ${limit}`,
        columns: eventColumns("event"),
      });
    },

    /** Returns the ids that match no event, in the order given. */
    async unknownEvents(eventIds: readonly string[]): Promise<string[]> {
      if (eventIds.length === 0) return [];
      const found = await idReader.rows({
        sql: (columns) => sql`select ${columns} from ${db.events(ALL_EVENTS, eventIds)}`,
        columns: { id: text("event.id") },
      });
      const knownIds = new Set(found.map(({ id }) => id));
      // Postgres finds a UUID in either case, and returns it in lowercase.
      return eventIds.filter((id) => !knownIds.has(id.toLowerCase()));
    },

    /** Returns the ids that match no delivery, owed or settled. */
    async unknownDeliveries(deliveryIds: readonly string[]): Promise<string[]> {
      const ids = deliveryIds.filter(isDeliveryId);
      const found = ids.length === 0 ? [] : await idReader.rows({
        sql: (columns) => sql`select ${columns} from ${db.deliveries({ ids: validIds(ids) })}`,
        columns: { id: mapped(text("delivery.id"), BigInt) },
      });
      const knownIds = new Set(found.map(({ id }) => id));
      return [...ids.filter((id) => !knownIds.has(BigInt(id))), ...deliveryIds.filter((id) => !isDeliveryId(id))];
    },
  };
}
