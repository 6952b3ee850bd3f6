/** SQL for creating, reopening and archiving deliveries. A delivery is owed while its `completed_at` is null. */
import type { NewDelivery } from "../../../contract/records.ts";
import { stampOrNull } from "../../timestamps.ts";
import * as parameter from "../parameter.ts";

/** New deliveries as JSON records. Nulls are omitted, since most have no ordering key or due time. */
export const NEW_DELIVERIES: parameter.Type<readonly NewDelivery[]> = parameter.json((deliveries) =>
  deliveries.map((delivery) => ({
    event_id: delivery.eventId,
    receiver_key: delivery.receiverKey,
    target: delivery.target,
    max_attempts: delivery.maxAttempts,
    order_key: delivery.orderKey ?? undefined,
    due_at: stampOrNull(delivery.dueAt) ?? undefined,
    due_in_ms: delivery.dueInMs ?? undefined,
  }))
);

/** The records of a `NEW_DELIVERIES` parameter as a table. `with ordinality` may follow it. */
export function newDeliveriesIn(deliveries: string): string {
  return `rows from (json_to_recordset(${deliveries}) as (
    event_id uuid, receiver_key text, target text, max_attempts int, order_key text, due_at timestamptz, due_in_ms float8
  ))`;
}

/** When a row of `newDeliveriesIn` is due. Null means immediately. */
export function dueTimeOf(newDelivery: string, now: string): string {
  return `coalesce(${newDelivery}.due_at, ${now} + ${newDelivery}.due_in_ms * interval '1 millisecond')`;
}

/** The digest that indexes hold in place of a fan-out target, which may be long. Null if there is no target. */
export function digestOf(target: string): string {
  return `case when ${target} <> '' then sha256(convert_to(${target}, 'UTF8')) end`;
}

/**
 * Assignments that make an ended row owed again. Keeps `claimed_at`: the next claim must exceed it, or a late
 * settlement of the previous claim could pass the fence.
 */
export function resetToPending(now: string, due = "null::timestamptz"): string {
  return `status = 'pending', attempts = 0, lapses = 0, last_error = null, due_at = ${due},
    available_at = greatest(${due}, ${now}), owed_since = ${now}, claimed_by = null, leased_until = null,
    passed_at = null, completed_at = null`;
}

/** Whether an event may get deliveries. Pruning and erasure mark an event with a negative retention when they begin. */
export function isIntact(event: string): string {
  return `coalesce(${event}.retention_seconds, 0) >= 0`;
}

/** The columns that a successful delivery takes unchanged from `deliveries` to `history`. */
export const HISTORY_COLUMNS = `id, event_id, available_at, owed_since, claimed_at, due_at, max_attempts, lapses,
  receiver_key, target, target_digest, order_key, claimed_by, last_error, failures`;

/**
 * A recursive CTE that lists the `receiver_key` of each receiver with a matching delivery. It is a skip scan: one index
 * lookup per receiver, however many rows there are.
 *
 * @param indexPredicate the predicate of a partial index that starts with the receiver, such as `completed_at is null`
 */
export function receiversWith(owed: string, cteName: string, indexPredicate: string): string {
  return `${cteName} as (
    (select receiver_key from ${owed}.deliveries where ${indexPredicate} order by receiver_key limit 1)
    union all
    select following.receiver_key
    from ${cteName} previous
    cross join lateral (
      select receiver_key
      from ${owed}.deliveries
      where ${indexPredicate} and receiver_key > previous.receiver_key
      order by receiver_key
      limit 1
    ) following
  )`;
}
