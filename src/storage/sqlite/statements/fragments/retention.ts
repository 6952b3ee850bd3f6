/** The conditions that decide whether an event may be pruned. `event` is the alias of a row of the events table. */
import type { PruneArm } from "../../../operations.ts";
import { ERASURE_MARKS } from "../../../shared/erased.ts";
import type { Tables } from "../tables.ts";

/** The SQL of the current time and of the default retention, both in microseconds. */
export interface RetentionSql {
  readonly now: string;
  readonly retention: string;
}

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
export function isPastOwnRetention(tables: Tables, event: string, { now, retention }: RetentionSql): string {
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
export function isPastDefaultRetention(event: string, { now, retention }: RetentionSql): string {
  return `${event}.retention_seconds is null and ${event}.recorded_at < ${now} - ${retention}`;
}

/** Whether an event's deliveries allow a retention rule to delete it. Does not check the event's age. */
export function isPrunable(tables: Tables, rule: PruneArm, eventId: string, blockingReceivers: string): string {
  const isFinished = rule === "succeeded" ? hasOnlySuccesses(tables, eventId) : hasNothingOwed(tables, eventId);
  return `${isFinished} and not ${blocksKey(tables, eventId, blockingReceivers)}`;
}

/** Whether all of an event's deliveries are settled. */
export function hasNothingOwed(tables: Tables, eventId: string): string {
  return `not exists (
    select 1 from ${tables.deliveries} owed indexed by ${tables.eventIndex}
    where owed.event_id = ${eventId} and owed.completed_at is null
  )`;
}

/** Whether all of an event's deliveries have succeeded. */
export function hasOnlySuccesses(tables: Tables, eventId: string): string {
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
export function blocksKey(tables: Tables, eventId: string, blockingReceivers: string): string {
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
