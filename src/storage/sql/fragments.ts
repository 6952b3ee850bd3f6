/** SQL that several reads share. "It" is the delivery `d`. */
import type { DeliveryMatch } from "../event_log.ts";
import { validIds } from "../shared/keys.ts";
import type { Dialect } from "./dialect.ts";
import type { Now, Optional } from "./queries/query.ts";
import { raw, type Sql, sql, when } from "./template.ts";

/** When it became due. */
export const DUE_SINCE: Sql = raw("case when d.due_at > d.owed_since then d.due_at else d.owed_since end");

/** Whether its due time is in the future. */
export function isScheduled(db: Dialect, now: Now): Sql {
  return sql`coalesce(d.due_at > ${db.clock(now)}, false)`;
}

/** Whether it has no live lease. */
export function isFree(db: Dialect, now: Now): Sql {
  return sql`(d.leased_until is null or d.leased_until <= ${db.clock(now)})`;
}

/** Its status, which is `claimed` while it runs. */
export function statusOf(isRunning: Sql): Sql {
  return sql`case when d.completed_at is null and ${isRunning} then 'claimed' else d.status end`;
}

/** A column of its event; null if that was deleted by hand. */
export function ofEvent(db: Dialect, column: "name" | "key"): Sql {
  return sql`(select e.${raw(column)} from ${db.table("events")} e where e.id = d.event_id)`;
}

/** Whether it is for this receiver, if one is given. */
export function isOfReceiver(receiverKey: Optional<string>): Sql {
  return when(receiverKey, (key) => sql`d.receiver_key = ${key}`);
}

/** Whether it is for this target, if one is given. */
export function isOfTarget(target: Optional<string>): Sql {
  return when(target, (name) => sql`d.target = ${name}`);
}

/** The row source of the matching deliveries. Without either list of ids, only owed ones match. */
export function selected(db: Dialect, match: DeliveryMatch, named = db.deliveries): Sql {
  const { receiverKeys, target, eventIds, eventName, deliveryIds } = match;
  const ids = deliveryIds && validIds(deliveryIds);
  return sql`${ids || eventIds ? named({ ids, eventIds }) : db.owed} and ${isOfTarget(target)}
    and ${when(receiverKeys, (keys) => db.among("d.receiver_key", keys))} and ${when(eventName, db.hasEventName)}`;
}

/** Selects the distinct consumers of a table whose index starts with them, at one probe each. Ends with a null. */
export function consumersOf(table: Sql): Sql {
  return sql`with recursive c (consumer) as (
    select min(consumer) from ${table}
    union all
    select (select min(consumer) from ${table} where consumer > c.consumer) from c where c.consumer is not null)
  select consumer from c`;
}
