/**
 * Writes a fire in the caller's transaction. SQLite inserts into one table per statement, and leaves a transaction
 * usable after a statement fails. The application may catch that error and commit, so the events of a failed fire are
 * deleted again. If that fails too, the transaction is rolled back. A savepoint would add two statements to every
 * fire.
 */
import type { Instant } from "../../util/instant.ts";
import { JSON_DELIVERIES, oneEvent } from "../sql/one_event.ts";
import type { Appended, NewDelivery, NewEvent } from "../contract/records.ts";
import type { Row, Statement } from "./drivers/client.ts";
import { isBusy, messageOf } from "./drivers/errors.ts";
import { deliveryArguments } from "./statements/append_one.ts";
import type { Statements } from "./statements/statements.ts";
import type { SqliteTransaction } from "./transaction.ts";

/** Inserts any number of events and their deliveries in one batch of at most two statements. */
export async function append(
  sql: Statements,
  tx: SqliteTransaction<unknown>,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | null,
): Promise<Appended> {
  if (events.length === 0) return { duplicates: new Map() };
  // A synchronous transaction commits at the first `await`, which would be too early to undo a failure.
  if (tx.isSynchronous) return appendSync(sql, tx, events, deliveries, now);
  return await tx.beforeCommit(insertOrUndo(sql, tx, events, insertsOf(sql, events, deliveries, now)));
}

async function insertOrUndo(
  sql: Statements,
  tx: SqliteTransaction<unknown>,
  events: readonly NewEvent[],
  inserts: readonly Statement[],
): Promise<Appended> {
  try {
    return appendedBy(sql, events, await tx.run(inserts));
  } catch (error) {
    // Only the first insert waits for the lock, so nothing was written if that was busy.
    if (inserts.length > 1 && tx.isOpen && !isBusy(error)) {
      await deleteIfWritten(sql, tx, events).catch(() => tx.markRollbackOnly());
    }
    throw error;
  }
}

/** Like `append`, for at least one event on a synchronous driver. */
export function appendSync(
  sql: Statements,
  tx: SqliteTransaction<unknown>,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | null,
): Appended {
  const [eventInsert, deliveryInsert] = insertsOf(sql, events, deliveries, now);
  const results = tx.runSync([eventInsert!]);
  try {
    if (deliveryInsert) tx.runSync([deliveryInsert]);
  } catch (error) {
    try {
      if (tx.isOpen) tx.runSync(deletesOf(sql, events.map(({ id }) => id)));
    } catch {
      // The driver rolls back before this call returns its promise.
      tx.markRollbackOnly().catch(() => {});
    }
    throw error;
  }
  return appendedBy(sql, events, results);
}

/** The statements that delete events of this transaction, and their deliveries. */
export function deletesOf(sql: Statements, eventIds: readonly string[]): Statement[] {
  return [sql.retractDeliveries.bind({ eventIds }), sql.retract.bind({ eventIds })];
}

/** The insert of the events and, if there are any deliveries, the insert of those. */
function insertsOf(
  sql: Statements,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | null,
): Statement[] {
  const [event] = events;
  if (events.length === 1 && event?.dedupeKey === null) {
    const shape = oneEvent(event, deliveries, { hasNow: now !== null, hasMark: false });
    if (shape.deliveryCount !== JSON_DELIVERIES) {
      const inserts = sql.appendOne(shape);
      const statements = [inserts.event.bind({ now, ...event })];
      if (inserts.deliveries) statements.push(inserts.deliveries.bind(deliveryArguments(event.id, deliveries, now)));
      return statements;
    }
  }

  const statements = [(hasDedupeKeys(events) ? sql.appendOnce : sql.append).bind({ events, now })];
  if (deliveries.length > 0) {
    const isScheduled = deliveries.some(({ dueAt, dueInMs }) => dueAt !== null || dueInMs !== null);
    statements.push((isScheduled ? sql.appendScheduled : sql.appendDeliveries).bind({ deliveries, now }));
  }
  return statements;
}

/** Reads the results of `insertsOf`. */
function appendedBy(sql: Statements, events: readonly NewEvent[], [stored]: readonly Row[][]): Appended {
  return { duplicates: hasDedupeKeys(events) ? duplicatesOf(events, sql.appendOnce.decode(stored!)) : new Map() };
}

function hasDedupeKeys(events: readonly NewEvent[]): boolean {
  return events.some(({ dedupeKey }) => dedupeKey !== null);
}

/**
 * Undoes a batch, whose error does not say which insert failed. It looks first, because whatever stopped the first
 * insert would also stop a delete, and the application's transaction would be rolled back for nothing.
 */
async function deleteIfWritten(
  sql: Statements,
  tx: SqliteTransaction<unknown>,
  events: readonly NewEvent[],
): Promise<void> {
  const eventIds = events.map(({ id }) => id);
  const [written] = await tx.run([sql.findAnyEvent.bind({ eventIds })]).catch((error) => {
    if (messageOf(error).includes("no such table")) return [];
    throw error;
  });
  if (written?.length) await tx.run(deletesOf(sql, eventIds));
}

interface StoredEvent {
  readonly id: string;
  readonly name: string;
  readonly dedupeKey: string | null;
}

/** Maps the id of each event that was not inserted to the id of the stored event with its name and dedupe key. */
function duplicatesOf(events: readonly NewEvent[], stored: readonly StoredEvent[]): Map<string, string> {
  const ids = new Map<string, string>();
  for (const { id, name, dedupeKey } of stored) {
    if (dedupeKey !== null) ids.set(JSON.stringify([name, dedupeKey]), id);
  }
  const duplicates = new Map<string, string>();
  for (const { id, name, dedupeKey } of events) {
    const existingId = dedupeKey === null ? undefined : ids.get(JSON.stringify([name, dedupeKey]));
    if (existingId !== undefined && existingId !== id) duplicates.set(id, existingId);
  }
  return duplicates;
}
