/** The conditions that decide whether an event may be pruned. `event` is the alias of a row of the events table. */
import type { PruneRule } from "../../../contract/operations.ts";
import { ERASURE_MARKS } from "../../../contract/erased.ts";
import { ROUTER_KEY } from "../../../contract/routing.ts";
import { REPAIR_SECONDS } from "../../../sql/prune.ts";
import type { Tables } from "../tables.ts";
import { isIntact } from "./deliveries.ts";

/** The SQL of `PruneSettings`. In SQL, the time and the retention are both microseconds. */
export interface PruneSql {
  readonly now: string;
  readonly retentionMs: string;
  readonly blockingReceivers: string;
  readonly expiringReceivers: string;
  readonly awaitedEvents: string;
}

/** The part of `PruneSql` that decides whether a retention has ended. */
export type RetentionSql = Pick<PruneSql, "now" | "retentionMs">;

/** When an event's own retention ends. Must match the expression of the index `events_own_retention`. */
export function expiryOf(event: string): string {
  return `${event}.recorded_at + ${event}.retention_seconds * 1000000`;
}

/**
 * Whether an event has a retention of its own, which has ended.
 *
 * An erased event's retention is only a mark of the erasure's progress, so the default retention applies. While the
 * erasure is unfinished, an event that caused others is kept, because the erasure can find those only through it.
 */
export function isPastOwnRetention(
  tables: Tables,
  event: string,
  { now, retentionMs: retention }: RetentionSql,
): string {
  return `${event}.retention_seconds is not null
    and ${expiryOf(event)} < ${now}
    and (
      ${event}.retention_seconds not in (${Object.values(ERASURE_MARKS)})
      or ${event}.recorded_at < ${now} - ${retention} and (
        ${event}.retention_seconds = ${ERASURE_MARKS.finished}
        or not exists (select 1 from ${tables.events} caused where caused.causation_id = ${event}.id)
      )
    )`;
}

/** Whether the default retention applies to an event, and has ended. */
export function isPastDefaultRetention(event: string, { now, retentionMs: retention }: RetentionSql): string {
  return `${event}.retention_seconds is null and ${event}.recorded_at < ${now} - ${retention}`;
}

/** Whether an event's deliveries allow a retention rule to delete it. Does not check the event's age. */
export function isPrunable(tables: Tables, rule: PruneRule, eventId: string, settings: PruneSql): string {
  if (rule === "succeeded") return hasOnlySuccesses(tables, eventId);
  const isSettled = `${hasNothingOwed(tables, eventId, rule === "settled" ? undefined : settings.awaitedEvents)}
    and not ${blocksKey(tables, eventId, settings.blockingReceivers)}`;
  if (rule === "settled") return isSettled;
  const hasHadTime = `${isSettled} and not ${awaitsRepair(tables, eventId, settings)}`;
  if (rule === "own") return hasHadTime;
  return `not ${keepsUndelivered(tables, eventId, settings.expiringReceivers)} and ${hasHadTime}`;
}

/**
 * Whether an event has a dead or orphaned delivery that must stay until someone requeues or dismisses it.
 *
 * @param expiringReceivers a JSON list of the receivers whose deliveries need not, or null for all
 */
function keepsUndelivered(tables: Tables, eventId: string, expiringReceivers: string): string {
  return `exists (
    select 1 from ${tables.deliveries} undelivered indexed by ${tables.eventIndex}
    where undelivered.event_id = ${eventId}
      and undelivered.status in ('dead', 'orphaned')
      and ${expiringReceivers} is not null
      and undelivered.receiver_key not in (select receiver.value from json_each(${expiringReceivers}) receiver)
  )`;
}

/**
 * Whether an event has a delivery that became dead, orphaned or dismissed (which sets `passed_at`) too recently; see
 * `REPAIR_SECONDS`. Never true of an erased or partly pruned event, whose retention is negative.
 */
function awaitsRepair(tables: Tables, eventId: string, { now, retentionMs: retention }: PruneSql): string {
  return `exists (
    select 1 from ${tables.deliveries} ended indexed by ${tables.eventIndex}
    where ended.event_id = ${eventId}
      and (ended.status in ('dead', 'orphaned') or ended.passed_at is not null)
      and ${now} - ended.completed_at < (
        select min(${REPAIR_SECONDS} * 1000000, coalesce(its_event.retention_seconds * 1000000, ${retention}))
        from ${tables.events} its_event
        where its_event.id = ended.event_id and ${isIntact("its_event")}
      )
  )`;
}

/**
 * Whether all of an event's deliveries are settled.
 *
 * @param awaitedEvents a JSON list, or null for all; see `PruneRequest`
 */
function hasNothingOwed(tables: Tables, eventId: string, awaitedEvents?: string): string {
  const isForNobody = awaitedEvents === undefined ? "false" : `owed.receiver_key = '${ROUTER_KEY}'
    and owed.claimed_at is null
    and ${awaitedEvents} is not null
    and owed.target not in (select awaited.value from json_each(${awaitedEvents}) awaited)`;
  return `not exists (
    select 1 from ${tables.deliveries} owed indexed by ${tables.eventIndex}
    where owed.event_id = ${eventId} and owed.completed_at is null and not (${isForNobody})
  )`;
}

/** Whether all of an event's deliveries have succeeded. */
function hasOnlySuccesses(tables: Tables, eventId: string): string {
  return `not exists (
    select 1 from ${tables.deliveries} unsuccessful indexed by ${tables.eventIndex}
    where unsuccessful.event_id = ${eventId} and unsuccessful.status <> 'succeeded'
  )`;
}

/**
 * Whether an event has a dead delivery that blocks its ordering key. Deleting it would let the key's later ones run.
 *
 * @param blockingReceivers a JSON list of the receivers whose dead deliveries block, or null if any receiver's may
 */
function blocksKey(tables: Tables, eventId: string, blockingReceivers: string): string {
  return `exists (
    select 1 from ${tables.deliveries} dead indexed by ${tables.eventIndex}
    where dead.event_id = ${eventId}
      and dead.status = 'dead'
      and dead.passed_at is null
      and dead.order_key is not null
      and (
        ${blockingReceivers} is null
        or dead.receiver_key in (select receiver.value from json_each(${blockingReceivers}) receiver)
      )
  )`;
}
