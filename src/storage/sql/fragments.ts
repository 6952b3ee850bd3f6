/** SQL that several reads share. An argument called `delivery` or `row` is the alias of a row. */
import { validIds } from "../contract/keys.ts";
import type { Dialect, EventRange } from "./dialect.ts";
import type { Now, Optional } from "./backend_queries/query.ts";
import { raw, type Sql, sql, when } from "./template.ts";
import type { Instant } from "../../util/instant.ts";

/** When a delivery became due: when it became owed, or at its due time if that is later. */
export function dueSince(delivery: string): Sql {
  return raw(`case
    when ${delivery}.due_at > ${delivery}.owed_since then ${delivery}.due_at
    else ${delivery}.owed_since
  end`);
}

/** Whether a delivery's due time is in the future. Never null, so it can be negated. */
export function isScheduled(db: Dialect, delivery: string, now: Now): Sql {
  return sql`coalesce(${raw(delivery)}.due_at > ${db.clock(now)}, false)`;
}

/** Whether a delivery or message is unclaimed, or its lease has expired. */
export function hasNoLiveLease(db: Dialect, row: string, now: Now): Sql {
  return sql`(${raw(row)}.leased_until is null or ${raw(row)}.leased_until <= ${db.clock(now)})`;
}

/** A delivery's status as users see it. A claim does not change the stored status, so `claimed` is derived here. */
export function statusOf(delivery: string, isRunning: Sql): Sql {
  return sql`case
    when ${raw(delivery)}.completed_at is null and ${isRunning} then 'claimed'
    else ${raw(delivery)}.status
  end`;
}

/** A column of a delivery's event; null if the event was deleted by hand. */
export function eventColumnOf(db: Dialect, delivery: string, column: "name" | "key" | "version"): Sql {
  return sql`(
    select event.${raw(column)}
    from ${db.table("events")} event
    where event.id = ${raw(delivery)}.event_id
  )`;
}

/** Whether a row is for this receiver. True if none is given. */
export function isOfReceiver(row: string, receiverKey: Optional<string>): Sql {
  return when(receiverKey, (key) => sql`${raw(row)}.receiver_key = ${key}`);
}

/** Whether a delivery is for this fan-out target. True if none is given. */
export function isOfTarget(delivery: string, target: Optional<string>): Sql {
  return when(target, (name) => sql`${raw(delivery)}.target = ${name}`);
}

/**
 * A row source of each matching `delivery`. Unless the match lists delivery ids or event ids, only owed ones match.
 *
 * @param findByIds the row source to use if it does list ids
 * @param owed the row source to use otherwise
 */
export function matchingDeliveries(
  db: Dialect,
  match: DeliveryMatch,
  findByIds: Dialect["deliveries"] = db.deliveries,
  owed: Sql = db.owed,
): Sql {
  const { receiverKeys, target, eventIds, eventName, eventKey, deliveryIds } = match;
  const ids = deliveryIds && validIds(deliveryIds);
  return sql`${ids || eventIds ? findByIds({ ids, eventIds }) : owed}
    and ${isOfTarget("delivery", target)}
    and ${when(receiverKeys, (keys) => db.isOneOf("delivery.receiver_key", keys))}
    and ${when(eventName, (name) => db.hasEventName("delivery", name))}
    and ${when(eventKey, (key) => sql`${eventColumnOf(db, "delivery", "key")} = ${key}`)}`;
}

/**
 * Selects each distinct `consumer` of a table, followed by a null. It is a skip scan: one lookup per consumer, however
 * many rows there are. The table needs an index that starts with the consumer.
 */
export function consumersOf(table: Sql): Sql {
  return sql`
    with recursive consumers (consumer) as (
      select min(lowest.consumer) from ${table} lowest
      union all
      select (select min(later.consumer) from ${table} later where later.consumer > consumers.consumer)
      from consumers
      where consumers.consumer is not null
    )
    select consumers.consumer from consumers`;
}

/** Whether an owed message is a gap: its claim expired without an outcome, so its work may or may not have run. */
export function isGap(db: Dialect, message: string, now?: Instant): Sql {
  return sql`${raw(message)}.status = 'claimed' and ${hasNoLiveLease(db, message, now)}`;
}

/** Whether an event may get deliveries. Pruning and erasure mark an event with a negative retention when they begin. */
export function isIntact(event: string): Sql {
  return raw(`coalesce(${event}.retention_seconds, 0) >= 0`);
}

/** Selects deliveries to count. Without either list of ids, only owed deliveries match. */
export interface DeliveryMatch {
  /** Only these receivers. */
  readonly receiverKeys?: readonly string[] | undefined;
  /** Only this fan-out target. */
  readonly target?: string | undefined;
  /** Only these events. */
  readonly eventIds?: readonly string[] | undefined;
  /** Only events with this name. */
  readonly eventName?: string | undefined;
  /** Only events with this key. */
  readonly eventKey?: string | undefined;
  /** Only these deliveries. */
  readonly deliveryIds?: readonly string[] | undefined;
}

/** The range of all events, oldest first. */
export const ALL_EVENTS: EventRange = {
  above: "00000000-0000-0000-0000-000000000000",
  below: "ffffffff-ffff-ffff-ffff-ffffffffffff",
  order: "asc",
};
