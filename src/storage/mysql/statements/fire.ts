/** The SQL that inserts a fire's events and deliveries, or deletes them again. `../append.ts` runs the inserts. */
import { targetDigest } from "../../contract/keys.ts";
import type { NewDelivery, NewEvent } from "../../contract/records.ts";
import { nullable, text } from "../../sql/columns.ts";
import type { MysqlTables } from "../identifiers.ts";
import { deleteKeys } from "../key_locks.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { escapedSql, micros, raw, type SqlText, type SqlValue, valuesTable } from "../escaped_sql.ts";
import type { MysqlTransaction } from "../transaction.ts";
import { dedupeDigestOf } from "./fragments/events.ts";

/** Inserts rows of `eventRow`. In a joined transaction, it inserts nothing if that has been rolled back meanwhile. */
export function insertEvents(
  tx: MysqlTransaction<unknown>,
  { events }: MysqlTables,
  rows: readonly SqlText[],
): SqlText {
  const newEvents = tx.isJoined
    ? escapedSql`select * from (values ${rows}) new_event where ${tx.isCurrent}`
    : escapedSql`values ${rows}`;
  return escapedSql`
    insert into ${events} (
      id, name, version, \`key\`, topic, payload, occurred_at, recorded_at, actor, actor_label, scope,
      correlation_id, causation_id, trace, dedupe_key, suppressed_reason, retention_seconds, delete_when
    )
    ${newEvents}`;
}

/** An event as a row for `insertEvents`. */
export function eventRow(event: NewEvent, recordedAt: SqlText): SqlText {
  const values = [
    event.id,
    event.name,
    event.version,
    event.key,
    event.topic,
    event.payload,
    event.occurredAt ?? recordedAt,
    recordedAt,
    event.actor,
    event.actorLabel,
    event.scope,
    event.correlationId,
    event.causationId,
    event.trace,
    event.dedupeKey,
    event.suppressedReason,
    event.retentionSeconds,
    event.deleteWhen,
  ];
  return escapedSql`row(${values})`;
}

/**
 * Inserts rows of `deliveryRow`. The join writes no delivery whose event was not written. It also makes `owed_since`
 * equal the event's `recorded_at`, by which `waitingSince` tells a fire's deliveries from those that are added later.
 * `available_at` is never in the past, where a claim's cursor could skip the row.
 */
export function insertDeliveries({ events, deliveries }: MysqlTables, rows: readonly SqlText[]): SqlText {
  // Without the casts, a column of nulls has no numeric type, and would turn the sum into a floating-point number.
  const dueAt = raw(
    "coalesce(cast(new_delivery.due_at as signed), event.recorded_at + cast(new_delivery.due_in_micros as signed))",
  );
  return escapedSql`
    insert into ${deliveries} (
      event_id, receiver_key, target, target_digest, max_attempts, order_key, due_at, available_at, owed_since
    )
    select event.id, new_delivery.receiver_key, new_delivery.target, new_delivery.target_digest,
      new_delivery.max_attempts, new_delivery.order_key,
      ${dueAt} as due_at,
      greatest(coalesce(${dueAt}, event.recorded_at), event.recorded_at) as available_at,
      event.recorded_at as owed_since
    from (values ${rows})
      new_delivery (event_id, receiver_key, target, target_digest, max_attempts, order_key, due_at, due_in_micros)
    straight_join ${events} event force index (primary) on event.id = new_delivery.event_id`;
}

/** A delivery as a row for `insertDeliveries`. */
export function deliveryRow(
  { eventId, receiverKey, target, maxAttempts, orderKey, dueAt, dueInMs }: NewDelivery,
): SqlText {
  const dueInMicros = dueInMs === null ? null : micros(dueInMs);
  return escapedSql`row(${[
    eventId,
    receiverKey,
    target,
    targetDigest(target),
    maxAttempts,
    orderKey,
    dueAt,
    dueInMicros,
  ]})`;
}

/**
 * Deletes events that this transaction wrote. Goes by primary keys, because deleting a range would block other fires.
 */
export async function retract(
  session: MysqlSession,
  { events, deliveries, dedupeKeys }: MysqlTables,
  eventIds: readonly string[],
): Promise<void> {
  if (eventIds.length === 0) return;
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${events} event
      left join ${deliveries} delivery on delivery.event_id = event.id
      where event.id in (${eventIds})`,
    columns: {
      eventId: text("event.id"),
      dedupeDigest: nullable(text(escapedSql`hex(${dedupeDigestOf("event")})`)),
      deliveryId: nullable(text("delivery.id")),
    },
  });
  const distinct = (
    field: keyof typeof rows[number],
  ): string[] => [...new Set(rows.flatMap((row) => row[field] ?? []))];
  await Promise.all([
    deleteInOneStatement(session, deliveries, distinct("deliveryId").map(BigInt)),
    deleteInOneStatement(session, events, distinct("eventId")),
    deleteKeys(session, dedupeKeys, distinct("dedupeDigest")),
  ]);
}

/** Unlike `deleteRows`, this has no batches between which the application could commit. */
async function deleteInOneStatement(session: MysqlSession, table: SqlText, ids: readonly SqlValue[]): Promise<void> {
  if (ids.length === 0) return;
  await session.execute(escapedSql`
    delete existing
    from ${valuesTable("listed (id)", ids.map((id) => [id]))}
    straight_join ${table} existing force index (primary) on existing.id = listed.id`);
}
