import type { Instant } from "../../util/instant.ts";
import { oneEvent } from "../sql/one_event.ts";
import type { Appended, NewDelivery, NewEvent } from "../contract/records.ts";
import { awaitStandby } from "./confirm.ts";
import type { Prepare } from "./drivers/client.ts";
import { appendOneArguments } from "./statements/append_one.ts";
import { query, runOn } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";
import type { PostgresTransaction } from "./transaction.ts";

const NO_DUPLICATES: ReadonlyMap<string, string> = new Map();

/**
 * Writes events and deliveries in one statement, plus a lookup if a dedupe key conflicts. Without dedupe keys, in a
 * transaction of ours, no result is needed, so the statement is pipelined with the next one (often COMMIT).
 *
 * @throws {TypeError} when the joined transaction has ended; nothing was written
 */
export async function append<Tx>(
  tx: PostgresTransaction<Tx>,
  statements: Statements,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | undefined,
  prepare: Prepare,
): Promise<Appended> {
  if (events.length === 0) return { duplicates: NO_DUPLICATES };
  const mark = tx.mark(prepare);
  // Only the result can show that the application's transaction had ended, or that a dedupe key exists.
  const needsResult = mark !== null || events.some(({ dedupeKey }) => dedupeKey !== null);

  const [event] = events;
  if (events.length === 1 && event?.dedupeKey === null) {
    const shape = oneEvent(event, deliveries, {
      hasNow: now !== undefined && now !== null,
      hasMark: mark !== null,
    });
    const statement = statements.appendOne(shape);
    const parameters = statement.bind(appendOneArguments(shape, event, { deliveries, now, mark }));
    if (!needsResult) await tx.send(statement, parameters, prepare);
    else if ((await tx.joined.run(statement, parameters, prepare)).length > 0) throw transactionEndedError();
    return { duplicates: NO_DUPLICATES };
  }

  const args = { events: sortByDedupeKey(events), deliveries, now, mark };
  if (!needsResult) {
    await tx.send(statements.append, statements.append.bind(args), prepare);
    return { duplicates: NO_DUPLICATES };
  }
  const skipped = await query(runOn(tx.joined, prepare), statements.append, args);
  if (skipped.length === 0) return { duplicates: NO_DUPLICATES };
  if (skipped.some(({ isTransactionOpen }) => !isTransactionOpen)) throw transactionEndedError();
  const found = await query(runOn(tx.joined, prepare), statements.duplicates, { skipped });
  const duplicates = new Map(found.map(({ skippedId, existingId }) => [skippedId, existingId]));
  const standbyServer = found[0]?.standbyServer ?? undefined;
  if (standbyServer !== undefined) await tx.send(awaitStandby(), [], false);

  // The event that held a dedupe key may have been pruned between the two statements. Then the key is free again.
  const retryIds = new Set(skipped.map(({ id }) => id).filter((id) => !duplicates.has(id)));
  if (retryIds.size === 0) return { duplicates, standbyServer };
  const retryEvents = events.filter(({ id }) => retryIds.has(id));
  const retryDeliveries = deliveries.filter(({ eventId }) => retryIds.has(eventId));
  const retried = await append(tx, statements, retryEvents, retryDeliveries, now, prepare);
  return {
    duplicates: new Map([...duplicates, ...retried.duplicates]),
    standbyServer: standbyServer ?? retried.standbyServer,
  };
}

function transactionEndedError(): TypeError {
  return new TypeError(
    "Cannot fire: the transaction has ended; await the fire before it commits, and run no inner COMMIT or ROLLBACK on its client",
  );
}

/** Sorts stably by dedupe key: transactions that insert the same keys in different orders would deadlock. */
function sortByDedupeKey(events: readonly NewEvent[]): NewEvent[] {
  const rank = ({ name, dedupeKey }: NewEvent): string => dedupeKey === null ? "" : JSON.stringify([name, dedupeKey]);
  return events.map((event) => ({ event, rank: rank(event) }))
    .sort((a, b) => a.rank < b.rank ? -1 : a.rank > b.rank ? 1 : 0)
    .map(({ event }) => event);
}
