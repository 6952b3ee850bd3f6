/** SQL for creating and reopening deliveries. A delivery is owed while its `completed_at` is null. */
import type { NewDelivery } from "../../../contract/records.ts";
import { targetDigest } from "../../../contract/keys.ts";
import { shapeOf } from "../shapes.ts";
import { microseconds } from "./time.ts";

/** A list of new deliveries. `targetDigest` is hexadecimal, so statements `unhex` it. */
export const NEW_DELIVERIES = shapeOf<NewDelivery>()({
  eventId: (delivery) => delivery.eventId,
  receiverKey: (delivery) => delivery.receiverKey,
  target: (delivery) => delivery.target,
  targetDigest: (delivery) => targetDigest(delivery.target),
  maxAttempts: (delivery) => delivery.maxAttempts,
  orderKey: (delivery) => delivery.orderKey,
  dueAt: (delivery) => delivery.dueAt,
  dueIn: (delivery) => delivery.dueInMs === null ? null : microseconds(delivery.dueInMs),
});

/** When a new delivery is due, given its `NEW_DELIVERIES.fieldsOf`. Null means immediately. */
export function dueTimeOf({ dueAt, dueIn }: { dueAt: string; dueIn: string }, now: string): string {
  return `coalesce(${dueAt}, ${now} + (${dueIn}))`;
}

/**
 * Assignments that make an ended row owed again. Keeps `claimed_at`: the next claim must exceed it, or a late
 * settlement of the previous claim could pass the fence.
 */
export function resetToPending(now: string, due = "null"): string {
  return `status = 'pending', attempts = 0, lapses = 0, last_error = null, due_at = ${due},
    available_at = max(coalesce(${due}, 0), ${now}), owed_since = ${now}, claimed_by = null, leased_until = null,
    passed_at = null, completed_at = null`;
}

/** The predicate of the index of rows that ended without success. A query must repeat it to use that index. */
export const HAS_ENDED = "status <> 'succeeded' and status <> 'pending' and status <> 'failed'";

/** Whether an event may get deliveries. Pruning and erasure mark an event with a negative retention when they begin. */
export function isIntact(event: string): string {
  return `coalesce(${event}.retention_seconds, 0) >= 0`;
}
