/** Converts rows to records. Statements return one JSON text per row, with 64-bit integers as strings. */
import type { Instant } from "../../util/instant.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent } from "../shared/claimed.ts";
import type { ClaimedDelivery, DeliveryRecord, EventRecord, ReceiverHealthRecord } from "../records.ts";
import type { Status } from "../states.ts";
import type { Row } from "./drivers/client.ts";

type Columns = Readonly<Record<string, unknown>>;

/** The columns of a row, by position. */
export function arrayOf(row: Row): unknown[] {
  return JSON.parse(String(row.row));
}

/** The columns of a row, by name. */
export function jsonOf(row: Row): Columns {
  return JSON.parse(String(row.row));
}

/** Collects rows that each consist of one `claimKey`. */
export function claimKeysOf(rows: readonly Row[]): Set<string> {
  return new Set(rows.map((row) => String(row.row)));
}

/** The result of a candidate query such as `claim`. */
export interface Candidates {
  /** The database time of the query. */
  readonly at: Instant;
  readonly rows: readonly {
    readonly id: string;
    readonly eventId: string;
    /** Index into the request's receivers. */
    readonly receiver: number;
    /** The payload's size; 0 if the query does not measure it. */
    readonly bytes: number;
  }[];
}

/** Parses the single row of a candidate query. */
export function candidatesOf([row]: readonly Row[]): Candidates {
  const [at, found] = arrayOf(row!) as [string, [string, string, number, number][]];
  return { at: instant(at), rows: found.map(([id, eventId, receiver, bytes]) => ({ id, eventId, receiver, bytes })) };
}

/** Parses a row of `eventsById` or `findEvents`. */
export function eventOf(row: Row): EventRecord {
  const columns = arrayOf(row);
  const [id, name, version, key, topic, occurredAt, actor, actorLabel, scope, correlationId, causationId, trace] =
    columns;
  return {
    id: String(id),
    name: String(name),
    version: Number(version),
    key: textOrNull(key),
    topic: textOrNull(topic),
    payload: String(row.payload),
    occurredAt: instant(occurredAt),
    actor: textOrNull(actor),
    actorLabel: textOrNull(actorLabel),
    scope: textOrNull(scope),
    correlationId: textOrNull(correlationId),
    causationId: textOrNull(causationId),
    trace: textOrNull(trace),
  };
}

/** Joins leased rows with their events and sorts them in claim order. */
export function claimedOf(rows: readonly Row[], events: readonly Row[], worker: string): ClaimedDelivery[] {
  const eventIn = (row: Row): EventRecord => new ClaimedEvent(eventOf(row), instantOrNull(row.recorded));
  const byId = new Map(events.map(eventIn).map((event) => [event.id, event]));
  const claimed = (rows.flatMap(arrayOf) as unknown[][]).map((columns): ClaimedDelivery => {
    const [id, eventId, receiverKey, target, attempts, maxAttempts, lapses, claimedAt, ...times] = columns;
    const [availableAt, dueAt, owedSince, now] = times;
    return new ClaimedRow({
      fence: { id: String(id), claimedBy: worker, claimedAt: instant(claimedAt) },
      receiverKey: String(receiverKey),
      target: String(target),
      attempts: Number(attempts),
      maxAttempts: Number(maxAttempts),
      lapses: Number(lapses),
      availableAt: instant(availableAt),
      dueAt: instantOrNull(dueAt),
      owedSince: instant(owedSince),
      claimedNow: instant(now),
      event: byId.get(String(eventId)) ?? deletedEvent(String(eventId)),
    });
  });
  return claimed.sort(byClaimOrder);
}

/** Parses a row of `findDeliveries`. */
export function deliveryOf(row: Row): DeliveryRecord {
  const columns = jsonOf(row);
  return {
    id: String(columns.id),
    eventId: String(columns.eventId),
    receiverKey: String(columns.receiverKey),
    target: String(columns.target),
    status: columns.status as Status,
    attempts: Number(columns.attempts),
    maxAttempts: Number(columns.maxAttempts),
    lapses: Number(columns.lapses),
    availableAt: instant(columns.availableAt),
    dueAt: instantOrNull(columns.dueAt),
    owedSince: instant(columns.owedSince),
    claimedBy: textOrNull(columns.claimedBy),
    claimedAt: instantOrNull(columns.claimedAt),
    leasedUntil: instantOrNull(columns.leasedUntil),
    completedAt: instantOrNull(columns.completedAt),
    lastError: textOrNull(columns.lastError),
  };
}

/** Parses a row of `health`. */
export function receiverHealthOf(row: Row): ReceiverHealthRecord {
  const columns = jsonOf(row);
  return { ...columns as unknown as ReceiverHealthRecord, oldestOwedSince: instantOrNull(columns.oldestOwedSince) };
}

function instant(column: unknown): Instant {
  return BigInt(column as string);
}

function instantOrNull(column: unknown): Instant | null {
  return column === null ? null : instant(column);
}

function textOrNull(column: unknown): string | null {
  return column === null ? null : String(column);
}
