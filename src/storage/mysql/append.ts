/**
 * Writes a fire in the caller's transaction. MySQL inserts into one table per statement, and leaves a transaction
 * usable after a statement fails. So this code must itself keep an event from committing without its deliveries.
 * The SQL is in `statements/fire.ts`.
 */
import type { Instant } from "../../util/instant.ts";
import type { Appended, NewDelivery, NewEvent } from "../contract/records.ts";
import { transactionEnded } from "./connection/joined_transaction.ts";
import type { MysqlTables } from "./identifiers.ts";
import { takeDedupeKeys } from "./key_locks.ts";
import type { MysqlSession } from "./session.ts";
import { clock, type SqlText } from "./escaped_sql.ts";
import { deliveryRow, eventRow, insertDeliveries, insertEvents, retract } from "./statements/fire.ts";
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
    const { duplicates, standbyServer } = await takeDedupeKeys(tx, session, tables, keyed);
    const fresh = events.filter(({ id }) => !duplicates.has(id));
    await insert(tx, session, tables, fresh, deliveries.filter(({ eventId }) => !duplicates.has(eventId)), now);
    return { duplicates, standbyServer };
  });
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
    await retract(session, tables, events.map(({ id }) => id)).catch(() => tx.markRollbackOnly());
  } else if (results.some(hasWritten)) await tx.markRollbackOnly();
  // If no insert failed, they wrote nothing because the joined transaction had ended.
  throw results.find((result) => result.status === "rejected")?.reason ?? transactionEnded("fire");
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
