import type { EventRange } from "../contract/event_log.ts";
import type { ExpectedEvents, StorageMissedEvents } from "../contract/missed_events.ts";
import { CANCEL_REQUEST_KEY, ROUTER_KEY } from "../contract/routing.ts";
import { flag, integer, nullable, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { type Sql, sql } from "./template.ts";

/** Implements `StorageMissedEvents`. */
export function missedEventsOn(runner: Runner): StorageMissedEvents {
  const db = runner.dialect;
  const reader = new Reader(runner, "look for missed events", "byIndexes");

  /** A negative retention marks an event that is erased or partly pruned. */
  const deliverable = (range: EventRange): Sql =>
    sql`(
      select event.id, event.name, event.recorded_at
      from ${db.events(range)}
        and event.suppressed_reason is null
        and coalesce(event.retention_seconds, 0) >= 0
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
    coverage: (range) =>
      reader.rows({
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
      }),

    async find(range, expected) {
      const events = await reader.manyRows({
        sql: (columns) => sql`select ${columns} from ${missed(range, expected)} missed`,
        columns: { id: text("missed.id") },
      });
      return events.map(({ id }) => id).sort();
    },

    otherRecipients: (range, expected) =>
      reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select distinct delivery.receiver_key, delivery.target <> '' as has_targets
              from ${missed(range, expected)} missed
                ${db.leftJoinDeliveries("missed")}
              where delivery.receiver_key not in (${ROUTER_KEY}, ${CANCEL_REQUEST_KEY})
            ) recipient`,
        columns: { key: text("recipient.receiver_key"), hasTargets: flag("recipient.has_targets") },
      }),
  };
}
