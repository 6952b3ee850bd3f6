/** The conditions that decide whether an event may be pruned. `event` is the alias of a row of the events table. */
import type { PruneRule } from "../../../contract/operations.ts";
import { ERASURE_MARKS } from "../../../contract/erased.ts";
import { ROUTER_KEY } from "../../../contract/routing.ts";
import { REPAIR_SECONDS } from "../../../sql/prune.ts";
import { isIntact } from "./deliveries.ts";
import { isNullWithoutIndex } from "./planner.ts";

/** The SQL of the current time, and of the default retention in milliseconds. */
export interface RetentionSql {
  readonly now: string;
  readonly retentionMs: string;
}

/** The SQL of `PruneSettings`. */
export interface PruneSql extends RetentionSql {
  readonly blockingReceivers: string;
  readonly expiringReceivers: string;
  readonly awaitedEvents: string;
}

/** When an event's own retention ends, in microseconds. Must match the expression of `events_own_retention`. */
export function expiryOf(event: string): string {
  const recordedAt = `(extract(epoch from ${event}.recorded_at at time zone 'UTC') * 1000000)::bigint`;
  return `(${recordedAt} + ${event}.retention_seconds * 1000000)`;
}

/**
 * Whether an event has a retention of its own, which has ended.
 *
 * An erased event's retention is only a mark of the erasure's progress, so the default retention applies. While the
 * erasure is unfinished, an event that caused others is kept, because the erasure can find those only through it.
 */
export function isPastOwnRetention(owed: string, event: string, retention: RetentionSql): string {
  return `${event}.retention_seconds is not null
    and ${expiryOf(event)} < (extract(epoch from ${retention.now}) * 1000000)::bigint
    and (
      ${event}.retention_seconds not in (${Object.values(ERASURE_MARKS)})
      or ${event}.recorded_at < ${cutoffOf(retention)} and (
        ${event}.retention_seconds = ${ERASURE_MARKS.finished}
        or not exists (select from ${owed}.events caused where caused.causation_id = ${event}.id::text offset 0)
      )
    )`;
}

/**
 * Whether the default retention applies to an event, and has ended.
 *
 * An id begins with its time, so a bound on the id finds old events without an index on `recorded_at`. The primary key
 * includes the other two columns, which allows an index-only scan. Ids use the firing process's clock, so the bound
 * allows a minute of skew. A clock that is further ahead only delays pruning.
 */
export function isPastDefaultRetention(event: string, retention: RetentionSql): string {
  return `${hasOldId(event, retention)}
    and ${event}.recorded_at < ${cutoffOf(retention)}
    and ${event}.retention_seconds is null`;
}

/** The range of the primary key that `isPastDefaultRetention` reads. */
export function hasOldId(event: string, retention: RetentionSql): string {
  return `${event}.id < ${smallestUuidAt(`${cutoffOf(retention)} + interval '1 minute'`)}`;
}

function cutoffOf({ now, retentionMs }: RetentionSql): string {
  return `(${now} - ${retentionMs} * interval '1 millisecond')`;
}

/** A lower bound for the UUIDv7s of a time, whose first 12 digits are its milliseconds since 1970. */
function smallestUuidAt(time: string): string {
  const epochMs = `greatest(0, (extract(epoch from ${time}) * 1000)::bigint)`;
  return `(lpad(to_hex(${epochMs}), 12, '0') || repeat('0', 20))::uuid`;
}

/** Whether an event's deliveries allow a retention rule to delete it. Does not check the event's age. */
export function isPrunable(owed: string, rule: PruneRule, eventId: string, settings: PruneSql): string {
  if (rule === "succeeded") return hasOnlySuccesses(owed, eventId);
  const isSettled = `${hasNothingOwed(owed, eventId, rule === "settled" ? undefined : settings.awaitedEvents)}
    and not ${blocksKey(owed, eventId, settings.blockingReceivers)}`;
  if (rule === "settled") return isSettled;
  const hasHadTime = `${isSettled} and not ${awaitsRepair(owed, eventId, settings)}`;
  if (rule === "own") return hasHadTime;
  return `not ${keepsUndelivered(owed, eventId, settings.expiringReceivers)} and ${hasHadTime}`;
}

/**
 * Whether an event has a dead or orphaned delivery that must stay until someone requeues or dismisses it.
 *
 * @param expiringReceivers a JSON list of the receivers whose deliveries need not, or null for all
 */
function keepsUndelivered(owed: string, eventId: string, expiringReceivers: string): string {
  return `exists (
    select from ${owed}.deliveries undelivered
    where undelivered.event_id = ${eventId}
      and undelivered.status in ('dead', 'orphaned')
      and ${expiringReceivers} is not null
      and undelivered.receiver_key <> all(array(select json_array_elements_text(${expiringReceivers})))
    offset 0
  )`;
}

/**
 * Whether an event has a delivery that became dead, orphaned or dismissed (which sets `passed_at`) too recently; see
 * `REPAIR_SECONDS`. Never true of an erased or partly pruned event, whose retention is negative.
 */
function awaitsRepair(owed: string, eventId: string, { now, retentionMs }: RetentionSql): string {
  return `exists (
    select from ${owed}.deliveries delivery
    where delivery.event_id = ${eventId}
      and (delivery.status in ('dead', 'orphaned') or delivery.passed_at is not null)
      -- Without coalesce, this would imply the predicate of deliveries_ended, which the planner could then read whole.
      and extract(epoch from ${now} - coalesce(delivery.completed_at, ${now})) < (
        select least(${REPAIR_SECONDS}, coalesce(its_event.retention_seconds, ${retentionMs} / 1000))
        from ${owed}.events its_event
        where its_event.id = delivery.event_id and ${isIntact("its_event")}
      )
    offset 0
  )`;
}

/**
 * Whether all of an event's deliveries are settled. `offset 0` forces a lookup per event, here and below.
 *
 * @param awaitedEvents a JSON list, or null for all; see `PruneRequest`
 */
function hasNothingOwed(owed: string, eventId: string, awaitedEvents?: string): string {
  const isForNobody = awaitedEvents === undefined ? "false" : `delivery.receiver_key = '${ROUTER_KEY}'
    and delivery.claimed_at is null
    and ${awaitedEvents} is not null
    and delivery.target <> all(array(select json_array_elements_text(${awaitedEvents})))`;
  return `not exists (
    select from ${owed}.deliveries delivery
    where delivery.event_id = ${eventId} and ${isNullWithoutIndex("delivery.completed_at")}
      and (${isForNobody}) is not true
    offset 0
  )`;
}

/** Whether all of an event's deliveries have succeeded, and have therefore left `deliveries`. */
function hasOnlySuccesses(owed: string, eventId: string): string {
  return `not exists (select from ${owed}.deliveries delivery where delivery.event_id = ${eventId} offset 0)`;
}

/**
 * Whether an event has a dead delivery that blocks its ordering key. Deleting it would let the key's later ones run.
 *
 * @param blockingReceivers a JSON list of the receivers whose dead deliveries block, or null if any receiver's may
 */
function blocksKey(owed: string, eventId: string, blockingReceivers: string): string {
  return `exists (
    select from ${owed}.deliveries delivery
    where delivery.event_id = ${eventId}
      and delivery.status = 'dead'
      and ${isNullWithoutIndex("delivery.passed_at")}
      and delivery.order_key is not null
      and (
        ${blockingReceivers} is null
        or delivery.receiver_key = any(array(select json_array_elements_text(${blockingReceivers})))
      )
    offset 0
  )`;
}
