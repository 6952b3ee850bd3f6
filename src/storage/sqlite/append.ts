import type { Instant } from "../../util/instant.ts";
import { JSON_DELIVERIES, oneEvent } from "../shared/one_event.ts";
import type { NewDelivery, NewEvent } from "../records.ts";
import type { Appended } from "../storage.ts";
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
  const [event] = events;
  if (events.length === 1 && event?.dedupeKey === null) {
    const shape = oneEvent(event, deliveries, { hasNow: now !== null, hasMark: false });
    if (shape.deliveryCount !== JSON_DELIVERIES) {
      const inserts = sql.appendOne(shape);
      const statements = [inserts.event.bind({ now, ...event })];
      if (inserts.deliveries) statements.push(inserts.deliveries.bind(deliveryArguments(event.id, deliveries, now)));
      await tx.run(statements);
      return { duplicates: new Map() };
    }
  }

  const hasDedupeKeys = events.some(({ dedupeKey }) => dedupeKey !== null);
  const statements = [(hasDedupeKeys ? sql.appendOnce : sql.append).bind({ events, now })];
  if (deliveries.length > 0) {
    const isScheduled = deliveries.some(({ dueAt, dueInMs }) => dueAt !== null || dueInMs !== null);
    statements.push((isScheduled ? sql.appendScheduled : sql.appendDeliveries).bind({ deliveries, now }));
  }
  const [stored] = await tx.run(statements);
  return { duplicates: hasDedupeKeys ? duplicatesOf(events, sql.appendOnce.decode(stored!)) : new Map() };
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
