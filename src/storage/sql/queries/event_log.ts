import type { Instant } from "../../../util/instant.ts";
import type { EventRecord } from "../../contract/records.ts";
import type { Runner } from "../runner.ts";
import { Reader } from "../reader.ts";
import type { EventRange } from "../dialect.ts";
import { raw, type Sql, sql, when } from "../template.ts";
import { flag, instant, integer, mapped, nullable, text } from "../columns.ts";

/** Filters for the events in a range. Only `ids` uses an index. */
export interface EventMatch {
  /** Only these events. */
  readonly ids?: readonly string[] | undefined;
  /** Only events with one of these names. */
  readonly names?: readonly string[] | undefined;
  /** Only events with this key. */
  readonly key?: string | undefined;
  /** Only events with this correlation id, or with this id and no correlation id. */
  readonly correlationId?: string | undefined;
  /** Only events that occurred at or after this time. */
  readonly occurredSince?: Instant | undefined;
  /** Only events that occurred before this time. */
  readonly occurredUntil?: Instant | undefined;
}

/** A stored event without its payload and attribution. */
export interface EventHeader extends Pick<EventRecord, "id" | "name" | "version" | "key" | "occurredAt"> {
  /** When it was written, by the database's clock. */
  readonly recordedAt: Instant;
  /** Increases with each event written, on a backend that numbers its rows. */
  readonly position?: bigint;
  /** Whether it was fired with its deliveries suppressed. */
  readonly isSuppressed: boolean;
}

/** Walks the stored events in the order of their ids. */
export function eventLogQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "find events");

  return {
    /**
     * Finds where a window of `size` events ends, so that a long search can be split into bounded queries. Returns the
     * ids at positions `size` and `size + 1` of the range, counted from 1, as far as they exist.
     *
     * The offset is hidden from the planner, which would sort the whole range whenever outdated statistics make it look
     * smaller than the offset.
     */
    async windowEnd(range: EventRange, size: number): Promise<string[]> {
      const events = await reader.rows({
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

    /** Returns the first `limit` matches. May read the whole range. */
    headers(
      range: EventRange,
      { ids, names, key, correlationId, occurredSince, occurredUntil }: EventMatch,
      limit: number,
    ): Promise<EventHeader[]> {
      // A single name is a constant, so that the planner can tell a rare one and scan the table for it.
      const hasName = (names: readonly string[]): Sql =>
        names.length === 1 ? sql`event.name = ${names[0]}` : db.isOneOf("event.name", names);
      // An event without a correlation id starts a chain of its own.
      const chainId = sql`coalesce(event.correlation_id, ${db.asText("event.id")})`;
      return reader.rows<EventHeader>({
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
  };
}

/** The events of one storage. */
export type EventLog = ReturnType<typeof eventLogQueries>;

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
