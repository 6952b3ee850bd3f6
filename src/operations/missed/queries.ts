import type { Instant } from "../../util/instant.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { EventRange } from "../../storage/sql/dialect.ts";
import { type Sql, sql } from "../../storage/sql/template.ts";
import { isIntact } from "../../storage/sql/fragments.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { integer, nullable, text } from "../../storage/sql/columns.ts";

/** The events that a receiver should have a delivery for. */
export interface ExpectedEvents {
  readonly receiverKey: string;
  readonly eventName: string;
  /** Only events that were recorded after this time. */
  readonly listedAt: Instant;
}

/** How many events of one name a receiver has a delivery for. Deliveries to fan-out targets are not counted. */
export interface Coverage {
  readonly eventName: string;
  /** Null in the row that counts the events themselves. */
  readonly receiverKey: string | null;
  readonly events: number;
}

/**
 * Compares events with their deliveries, ignoring suppressed, erased and partly pruned events. Each method reads its
 * whole range, so the caller must keep that short.
 */
export function missedEventQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "look for missed events", "byIndexes");

  const deliverable = (range: EventRange): Sql =>
    sql`(
      select event.id, event.name, event.recorded_at
      from ${db.events(range)}
        and event.suppressed_reason is null
        and ${isIntact("event")}
    )`;

  const isRouted = sql`(
    select 1
    from ${db.table("deliveries")} routing
    where routing.event_id = fired.id and routing.receiver_key = ${ROUTER_KEY} and routing.status <> 'succeeded'
    limit 1
  ) is null`;

  const missed = (range: EventRange, { receiverKey, eventName, listedAt }: ExpectedEvents): Sql =>
    sql`(
      select fired.id
      from ${deliverable(range)} fired
        ${db.leftJoinDeliveries("fired")} and delivery.receiver_key = ${receiverKey}
      where fired.name = ${eventName} and fired.recorded_at > ${listedAt} and delivery.receiver_key is null
        and ${isRouted}
    )`;

  return {
    /** Counts for all events and receivers in one query. */
    coverage(range: EventRange): Promise<Coverage[]> {
      return reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select fired.name as event_name, delivery.receiver_key, count(*) as event_count
              from ${deliverable(range)} fired
                ${db.leftJoinDeliveries("fired")} and delivery.target = ''
              group by fired.name, delivery.receiver_key
              having count(delivery.receiver_key) > 0
              union all
              select fired.name, null, count(*)
              from ${deliverable(range)} fired
              group by fired.name
            ) counted`,
        columns: {
          eventName: text("counted.event_name"),
          receiverKey: nullable(text("counted.receiver_key")),
          events: integer("counted.event_count"),
        },
      });
    },

    /** Returns the ids of the expected events that have no delivery for the receiver, in ascending order. */
    async find(range: EventRange, expected: ExpectedEvents): Promise<string[]> {
      const events = await reader.manyRows({
        sql: (columns) => sql`select ${columns} from ${missed(range, expected)} missed`,
        columns: { id: text("missed.id") },
      });
      return events.map(({ id }) => id).sort();
    },
  };
}
