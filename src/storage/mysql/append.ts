/**
 * Writes a fire in the caller's transaction. MySQL inserts into one table per statement, and leaves a transaction
 * usable after a statement fails. So this code must itself keep an event from committing without its deliveries.
 */
import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, NewEvent } from "../contract/records.ts";
import { targetDigest } from "../contract/keys.ts";
import { nullable, text } from "../sql/columns.ts";
import type { Appended } from "../contract/storage.ts";
import { transactionEnded } from "./connection/joined_transaction.ts";
import type { MysqlTables } from "./identifiers.ts";
import { deleteKeys, takeDedupeKeys } from "./key_locks.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { clock, micros, raw, sql, type SqlText, type SqlValue, valuesTable } from "./sql.ts";
import { dedupeDigestOf } from "./statements/fragments/events.ts";
import type { MysqlTransaction } from "./transaction.ts";

/** Keeps a large batch within the server's `max_allowed_packet`. */
const MAX_STATEMENT_LENGTH = 2_000_000;

/**
 * Writes events and their deliveries, except for events whose dedupe keys are taken.
 *
 * @throws {TypeError} if a joined transaction has ended; nothing was written
 */
export async function append(
  tx: MysqlTransaction<unknown>,
  tables: MysqlTables,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<Appended> {
  requireDistinct(deliveries);
  const session = tx.sessionFor("fire");
  const keyed = events.filter(({ dedupeKey }) => dedupeKey !== null);
  if (keyed.length === 0) {
    await insert(tx, session, tables, events, deliveries, now);
    return { duplicates: new Map() };
  }
  // A concurrent fire in this transaction must not find these keys before their events exist.
  return await tx.oneAtATime(async () => {
    const duplicates = await takeDedupeKeys(tx, session, tables, keyed);
    const fresh = events.filter(({ id }) => !duplicates.has(id));
    await insert(tx, session, tables, fresh, deliveries.filter(({ eventId }) => !duplicates.has(eventId)), now);
    return { duplicates };
  });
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
      sql`
      select ${columns}
      from ${events} event
      left join ${deliveries} delivery on delivery.event_id = event.id
      where event.id in (${eventIds})`,
    columns: {
      eventId: text("event.id"),
      dedupeDigest: nullable(text(sql`hex(${dedupeDigestOf("event")})`)),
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
  await session.execute(sql`
    delete existing
    from ${valuesTable("listed (id)", ids.map((id) => [id]))}
    straight_join ${table} existing force index (primary) on existing.id = listed.id`);
}

/** Queues all inserts at once, so that no COMMIT of the application's can come between them. */
async function insert(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  tables: MysqlTables,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<void> {
  const eventRows = events.map((event) => eventRow(event, clock(now)));
  const eventInserts = inBatches(eventRows).map((rows) => insertEvents(tx, tables, rows));
  const deliveryInserts = inBatches(deliveries.map(deliveryRow)).map((rows) => insertDeliveries(tables, rows));
  const statements = [...eventInserts, ...deliveryInserts];
  const results = await Promise.allSettled(statements.map((statement) => session.execute(statement)));
  const hasWritten = (result: PromiseSettledResult<number>): boolean =>
    result.status === "fulfilled" && result.value > 0;
  if (results.every(hasWritten)) return;

  // The application may catch the error and commit, so no part of the fire may remain. If it cannot be deleted, the
  // transaction becomes rollback-only.
  if (results.slice(0, eventInserts.length).every(hasWritten)) {
    await retract(session, tables, events.map(({ id }) => id)).catch(() => tx.doom());
  } else if (results.some(hasWritten)) await tx.doom();
  // If no insert failed, they wrote nothing because the joined transaction had ended.
  throw results.find((result) => result.status === "rejected")?.reason ?? transactionEnded("fire");
}

/** Inserts rows of `eventRow`. In a joined transaction, it inserts nothing if that has been rolled back meanwhile. */
function insertEvents(tx: MysqlTransaction<unknown>, { events }: MysqlTables, rows: readonly SqlText[]): SqlText {
  const newEvents = tx.isJoined
    ? sql`select * from (values ${rows}) new_event where ${tx.isCurrent}`
    : sql`values ${rows}`;
  return sql`
    insert into ${events} (
      id, name, version, \`key\`, topic, payload, occurred_at, recorded_at, actor, actor_label, scope,
      correlation_id, causation_id, trace, dedupe_key, suppressed_reason, retention_seconds, delete_when
    )
    ${newEvents}`;
}

function eventRow(event: NewEvent, recordedAt: SqlText): SqlText {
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
  return sql`row(${values})`;
}

/**
 * Inserts rows of `deliveryRow`. The join writes no delivery whose event was not written. It also makes `owed_since`
 * equal the event's `recorded_at`, by which `waitingSince` tells a fire's deliveries from those that are added later.
 * `available_at` is never in the past, where a claim's cursor could skip the row.
 */
function insertDeliveries({ events, deliveries }: MysqlTables, rows: readonly SqlText[]): SqlText {
  // Without the casts, a column of nulls has no numeric type, and would turn the sum into a floating-point number.
  const dueAt = raw(
    "coalesce(cast(new_delivery.due_at as signed), event.recorded_at + cast(new_delivery.due_in_micros as signed))",
  );
  return sql`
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

function deliveryRow({ eventId, receiverKey, target, maxAttempts, orderKey, dueAt, dueInMs }: NewDelivery): SqlText {
  const dueInMicros = dueInMs === null ? null : micros(dueInMs);
  return sql`row(${[eventId, receiverKey, target, targetDigest(target), maxAttempts, orderKey, dueAt, dueInMicros]})`;
}

/** Splits rows into batches within `MAX_STATEMENT_LENGTH`. A longer row gets a batch of its own. */
function inBatches(rows: readonly SqlText[]): SqlText[][] {
  const batches: SqlText[][] = [];
  let length = 0;
  for (const row of rows) {
    if (batches.length === 0 || length + row.text.length > MAX_STATEMENT_LENGTH) {
      batches.push([]);
      length = 0;
    }
    batches.at(-1)!.push(row);
    length += row.text.length;
  }
  return batches;
}

/** Stands in for the unique index that the table does not have. */
function requireDistinct(deliveries: readonly NewDelivery[]): void {
  if (deliveries.length < 2) return;
  const distinct = new Set(
    deliveries.map(({ eventId, receiverKey, target }) => `${eventId}\0${receiverKey}\0${target}`),
  );
  if (distinct.size < deliveries.length) throw new TypeError("Cannot fire: a receiver or target is listed twice");
}
