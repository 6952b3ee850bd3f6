import type { Instant } from "../../util/instant.ts";
import { JSON_DELIVERIES, type OneEvent, oneEvent } from "../shared/one_event.ts";
import type { NewDelivery, NewEvent } from "../records.ts";
import type { Appended } from "../storage.ts";
import type { Parameter, Prepare } from "./drivers/client.ts";
import { stampOrNull } from "./rows.ts";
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
  const at = stampOrNull(now);
  const mark = tx.mark(prepare);
  const [only] = events;
  if (events.length === 1 && only !== undefined && only.dedupeKey === null) {
    const { shape, values } = oneEvent(only, deliveries, { hasNow: at !== null, hasMark: mark !== null });
    const parameters = parametersOf(only, values, deliveries, at, mark, shape);
    const statement = statements.appendOne(shape);
    if (mark === null) await tx.send(statement, parameters, prepare);
    else if ((await tx.joined.run(statement, parameters, prepare)).length > 0) throw transactionEndedError();
    return { duplicates: NO_DUPLICATES };
  }
  const parameters = [JSON.stringify(sortByDedupeKey(events).map(rowOf)), deliveriesJson(deliveries), at, mark];
  if (mark === null && events.every(({ dedupeKey }) => dedupeKey === null)) {
    await tx.send(statements.append, parameters, prepare);
    return { duplicates: NO_DUPLICATES };
  }
  const taken = await tx.joined.run(statements.append, parameters, prepare);
  if (taken.length === 0) return { duplicates: NO_DUPLICATES };
  if (taken[0]?.[3] === "false") throw transactionEndedError();
  const wanted = JSON.stringify(taken.map(([id, name, key]) => ({ id, name, key })));
  const found = await tx.joined.run(statements.duplicates, [wanted], prepare);
  const duplicates = new Map(found.map(([id, existing]) => [String(id), String(existing)]));
  // The conflicting event may have been pruned between the two statements; insert those again.
  const neither = new Set(taken.map(([id]) => String(id)).filter((id) => !duplicates.has(id)));
  if (neither.size === 0) return { duplicates };
  const again = events.filter(({ id }) => neither.has(id));
  const owed = deliveries.filter(({ eventId }) => neither.has(eventId));
  const { duplicates: more } = await append(tx, statements, again, owed, now, prepare);
  return { duplicates: new Map([...duplicates, ...more]) };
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

function parametersOf(
  { id, name, version, payload }: NewEvent,
  values: ReturnType<typeof oneEvent>["values"],
  deliveries: readonly NewDelivery[],
  at: string | null,
  mark: string | null,
  { deliveryCount, isOrdered }: OneEvent,
): Parameter[] {
  const parameters: Parameter[] = [id, name, version, payload];
  for (const value of values) parameters.push(typeof value === "bigint" ? stampOrNull(value) : value);
  if (at !== null) parameters.push(at);
  if (mark !== null) parameters.push(mark);
  if (deliveryCount === JSON_DELIVERIES) return [...parameters, deliveriesJson(deliveries)];
  for (const { receiverKey, maxAttempts, orderKey } of deliveries) {
    parameters.push(receiverKey, maxAttempts);
    if (isOrdered) parameters.push(orderKey);
  }
  return parameters;
}

function rowOf(event: NewEvent): Record<string, Parameter> {
  return {
    id: event.id,
    name: event.name,
    version: event.version,
    key: event.key,
    topic: event.topic,
    payload: event.payload,
    occurred_at: stampOrNull(event.occurredAt),
    actor: event.actor,
    actor_label: event.actorLabel,
    scope: event.scope,
    correlation_id: event.correlationId,
    causation_id: event.causationId,
    trace: event.trace,
    dedupe_key: event.dedupeKey,
    suppressed_reason: event.suppressedReason,
    retention_seconds: event.retentionSeconds,
    delete_when: event.deleteWhen,
  };
}

/** Encodes deliveries for `append` and `reopen`. Omits nulls, since most have no due time or ordering key. */
export function deliveriesJson(deliveries: readonly NewDelivery[]): string {
  return JSON.stringify(deliveries.map((delivery) => ({
    e: delivery.eventId,
    k: delivery.receiverKey,
    t: delivery.target,
    m: delivery.maxAttempts,
    o: delivery.orderKey ?? undefined,
    d: stampOrNull(delivery.dueAt) ?? undefined,
    w: delivery.dueInMs ?? undefined,
  })));
}
