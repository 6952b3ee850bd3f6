import type { EventHeader, EventRange, StorageEventLog } from "../event_log.ts";
import type { Status } from "../states.ts";
import { flag, instant, integer, mapped, nullable, text } from "./columns.ts";
import { selected, statusOf } from "./fragments.ts";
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
  const [find, count] = [new Reader(runner, "find events"), new Reader(runner, "count deliveries")];
  const header = {
    id: text("e.id"),
    name: text("e.name"),
    version: integer("e.version"),
    key: nullable(text("e.key")),
    occurredAt: instant("e.occurred_at"),
    recordedAt: instant("e.recorded_at"),
    isSuppressed: flag("e.suppressed_reason is not null"),
    ...db.position && { position: mapped(text(db.position), BigInt) },
  };
  // A single name is a constant, so that the planner can tell a rare one and scan the table for it.
  const hasName = (names: readonly string[]) =>
    names.length === 1 ? sql`e.name = ${names[0]}` : db.among("e.name", names);

  return {
    // The planner would sort the whole range whenever outdated statistics make it look smaller than the offset.
    windowEnd: (range, size) =>
      find.values(
        header.id,
        sql`from ${db.events(range)} order by e.id ${orderOf(range)} limit 2 offset ${db.opaque(size - 1)}`,
      ),

    correlatedIds: (id, limit) => find.values(header.id, sql`from ${db.correlatedEvents(id)} limit ${limit}`),

    headers: (range, { ids, names, key, correlationId, occurredSince, occurredUntil }, limit) =>
      find.rows<EventHeader>(
        header,
        sql`from ${db.events(range, ids)} and ${when(names, hasName)} and ${when(key, (key) => sql`e.key = ${key}`)}
          and ${when(correlationId, (id) => sql`coalesce(e.correlation_id, ${db.asText("e.id")}) = ${id}`)}
          and ${when(occurredSince, (at) => sql`e.occurred_at >= ${at}`)}
          and ${when(occurredUntil, (at) => sql`e.occurred_at < ${at}`)}
        order by e.id ${orderOf(range)} limit ${limit}`,
      ),

    async backlog(receiverKey, limit, now) {
      const due = sql`select 1 from ${db.owed} and d.receiver_key = ${receiverKey} and ${db.queueAt} <= ${db.clock(now)}
        order by ${db.queueAt} desc limit ${db.opaque(limit)}`;
      return (await count.values(integer("count(*)"), sql`from (${due}) counted`))[0]!;
    },

    countByStatus(match, now) {
      const among = selected(db, match);
      return count.withRunning({ among, now }, (isRunning) =>
        count.rows(
          [text<Status>("s.status"), integer("count(*)")],
          sql`from (select ${statusOf(isRunning)} as status from ${among}) s group by s.status order by s.status`,
        ));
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
