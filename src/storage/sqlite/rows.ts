/** Converts rows to records. Statements return one JSON text per row, with 64-bit integers as strings. */
import type { Instant } from "../../util/instant.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent } from "../shared/claimed.ts";
import type { ClaimedDelivery, EventRecord } from "../records.ts";
import { eventAt } from "../sql/rows.ts";
import type { Row } from "./drivers/client.ts";

/** The columns of a row, by position. */
export function arrayOf(row: Row): unknown[] {
  return JSON.parse(String(row.row));
}

/** Like `arrayOf`, with an event's payload in its place among the event's fields. */
export function columnsOf(row: Row): unknown[] {
  const columns = arrayOf(row);
  if (row.payload !== undefined) columns.splice(5, 0, row.payload);
  return columns;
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

/** Joins leased rows with their events and sorts them in claim order. */
export function claimedOf(rows: readonly Row[], events: readonly Row[], worker: string): ClaimedDelivery[] {
  const eventIn = (row: Row): EventRecord =>
    new ClaimedEvent(eventAt(columnsOf(row), 0, instant), instantOrNull(row.recorded));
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

/** Decodes a time. */
export function instant(column: unknown): Instant {
  return BigInt(column as string);
}

function instantOrNull(column: unknown): Instant | null {
  return column === null ? null : instant(column);
}
