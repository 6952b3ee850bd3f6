import type { EventHeader, EventRange, StorageEventLog } from "../contract/event_log.ts";
import type { Status } from "../contract/states.ts";
import { flag, instant, integer, mapped, nullable, text } from "./columns.ts";
import { matchingDeliveries, statusOf } from "./fragments.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { raw, type Sql, sql, when } from "./template.ts";

/** The range of all events, oldest first. */
export const ALL_EVENTS: EventRange = {
  above: "00000000-0000-0000-0000-000000000000",
  below: "ffffffff-ffff-ffff-ffff-ffffffffffff",
  order: "asc",
};

/** Implements the reads of `StorageEventLog`. */
export function eventLogOn(runner: Runner): Omit<StorageEventLog, "addMissing"> {
  const db = runner.dialect;
  const eventReader = new Reader(runner, "find events");
  const deliveryReader = new Reader(runner, "count deliveries");

  return {
    /**
     * Reads the id of the range's `size`th event, and of the one after it. The offset is hidden from the planner, which
     * would sort the whole range whenever outdated statistics make it look smaller than the offset.
     */
    async windowEnd(range, size) {
      const events = await eventReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.events(range)}
            order by event.id ${orderOf(range)}
            limit 2 offset ${db.opaque(size - 1)}`,
        columns: { id: text("event.id") },
      });
      return events.map(({ id }) => id);
    },

    /** Reads the ids of events that store this correlation id, in any order. */
    async correlatedIds(correlationId, limit) {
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

    /** Reads the first matching events of a range, without their payloads. */
    headers(range, { ids, names, key, correlationId, occurredSince, occurredUntil }, limit) {
      // A single name is a constant, so that the planner can tell a rare one and scan the table for it.
      const hasName = (names: readonly string[]): Sql =>
        names.length === 1 ? sql`event.name = ${names[0]}` : db.isOneOf("event.name", names);
      // An event without a correlation id starts a chain of its own.
      const chainId = sql`coalesce(event.correlation_id, ${db.asText("event.id")})`;
      return eventReader.rows<EventHeader>({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.events(range, ids)}
              and ${when(names, hasName)}
              and ${when(key, (key) => sql`event.key = ${key}`)}
              and ${when(correlationId, (id) => sql`${chainId} = ${id}`)}
              and ${when(occurredSince, (since) => sql`event.occurred_at >= ${since}`)}
              and ${when(occurredUntil, (until) => sql`event.occurred_at < ${until}`)}
            order by event.id ${orderOf(range)}
            limit ${limit}`,
        columns: {
          id: text("event.id"),
          name: text("event.name"),
          version: integer("event.version"),
          key: nullable(text("event.key")),
          occurredAt: instant("event.occurred_at"),
          recordedAt: instant("event.recorded_at"),
          isSuppressed: flag("event.suppressed_reason is not null"),
          ...db.writePosition && { position: mapped(text(db.writePosition("event")), BigInt) },
        },
      });
    },

    /** Counts a receiver's due deliveries, up to `limit`. The order and hidden limit keep the planner on the index. */
    async backlog(receiverKey, limit, now) {
      const [due] = await deliveryReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select 1
              from ${db.owed}
                and delivery.receiver_key = ${receiverKey}
                and ${db.queueAt("delivery")} <= ${db.clock(now)}
              order by ${db.queueAt("delivery")} desc
              limit ${db.opaque(limit)}
            ) counted`,
        columns: { count: integer("count(*)") },
      });
      return due!.count;
    },

    /** Counts the matching deliveries in each status. Running ones count as `claimed`. */
    async countByStatus(match, now) {
      const source = matchingDeliveries(db, match);
      const groups = await deliveryReader.withRunning({
        source,
        now,
        read: (isRunning) =>
          deliveryReader.rows({
            sql: (columns) =>
              sql`
                select ${columns}
                from (select ${statusOf("delivery", isRunning)} as status from ${source}) matching
                group by matching.status
                order by matching.status`,
            columns: { status: text<Status>("matching.status"), count: integer("count(*)") },
          }),
      });
      return groups.map(({ status, count }) => [status, count]);
    },
  };
}

function orderOf({ order }: EventRange): Sql {
  return raw(order === "desc" ? "desc" : "asc");
}

/**
 * Compares events by when they were written, which is commit order for writers that share a lock. Ids only break ties
 * within a statement: they come from the firing process's clock, and are made before `serialize` takes its lock.
 */
export function byWriteOrder(a: EventHeader, b: EventHeader): number {
  return Number((a.position ?? a.recordedAt) - (b.position ?? b.recordedAt)) ||
    (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
}
