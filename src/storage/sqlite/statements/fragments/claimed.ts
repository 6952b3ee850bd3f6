/** The results of a claim's steps: the candidates that it finds, the deliveries that it leases, and their events. */
import type { Instant } from "../../../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../../../contract/records.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent } from "../../../sql/claimed.ts";
import { type ColumnsOf, eventColumns, instant, integer, nullable, text } from "../../../sql/columns.ts";
import type { Tables } from "../tables.ts";
import { packedRows } from "./packed.ts";
import { cancelReasonOf } from "../../../sql/cancellation.ts";

/** A delivery that was claimable when a search read it. */
export interface Candidate {
  readonly id: string;
  readonly eventId: string;
  /** The position of its receiver in the request. */
  readonly receiverIndex: number;
  /** The payload's size; 0 if the search does not measure it. */
  readonly bytes: number;
}

/** The single row that a search returns. */
export interface SearchResult {
  /** The database's time during the search. */
  readonly foundAt: Instant;
  readonly candidates: readonly Candidate[];
}

/** The result columns of a search. `row` is the alias of the rows found, which have an `id` and an `event_id`. */
export function searchColumns(
  row: string,
  { now, receiverIndex, bytes = "0" }: { now: string; receiverIndex: string; bytes?: string },
): ColumnsOf<SearchResult> {
  return {
    foundAt: instant(now),
    candidates: packedRows({
      id: text(`cast(${row}.id as text)`),
      eventId: text(`${row}.event_id`),
      receiverIndex: integer(receiverIndex),
      bytes: integer(bytes),
    }),
  };
}

/** The size of an event's payload in bytes. Unlike `length`, `octet_length` does not read the payload. */
export function payloadBytes({ events }: Tables, eventId: string): string {
  return `coalesce((select octet_length(event.payload) from ${events} event where event.id = ${eventId}), 0)`;
}

/** A delivery with its new claim, but without its event. */
export interface LeasedDelivery extends Omit<ClaimedDelivery, "fence" | "event"> {
  readonly id: string;
  readonly eventId: string;
  readonly claimedAt: Instant;
  readonly cancelReason: string | null;
}

/** The result columns of a leased delivery. They have no alias, because SQLite's RETURNING accepts none. */
export function leasedColumns({ cancellations }: Tables, now: string): ColumnsOf<LeasedDelivery> {
  return {
    id: text("cast(id as text)"),
    eventId: text("event_id"),
    receiverKey: text("receiver_key"),
    target: text("target"),
    attempts: integer("attempts"),
    maxAttempts: integer("max_attempts"),
    lapses: integer("lapses"),
    claimedAt: instant("claimed_at"),
    availableAt: instant("available_at"),
    dueAt: nullable(instant("due_at")),
    owedSince: instant("owed_since"),
    claimedNow: instant(now),
    cancelReason: nullable(text(cancelReasonOf(cancellations, "id"))),
  };
}

/** The event of a leased delivery. */
export interface LeasedEvent extends EventRecord {
  /** Null if it equals `occurredAt`. */
  readonly recordedAt: Instant | null;
}

/** The result columns of a leased delivery's event, given the event's alias. */
export function leasedEventColumns(event: string): ColumnsOf<LeasedEvent> {
  return {
    ...eventColumns(event),
    recordedAt: nullable(instant(`nullif(${event}.recorded_at, ${event}.occurred_at)`)),
  };
}

/** Joins leased deliveries with their events, in claim order. One whose event was deleted must still be settled. */
export function claimedDeliveries(
  leased: readonly LeasedDelivery[],
  events: readonly LeasedEvent[],
  worker: string,
): ClaimedDelivery[] {
  const eventsById = new Map(events.map((event) => [event.id, new ClaimedEvent(event, event.recordedAt)]));
  return leased.map((row): ClaimedDelivery =>
    new ClaimedRow({
      fence: { id: row.id, claimedBy: worker, claimedAt: row.claimedAt },
      receiverKey: row.receiverKey,
      target: row.target,
      attempts: row.attempts,
      maxAttempts: row.maxAttempts,
      lapses: row.lapses,
      availableAt: row.availableAt,
      dueAt: row.dueAt,
      owedSince: row.owedSince,
      claimedNow: row.claimedNow,
      cancelReason: row.cancelReason,
      event: eventsById.get(row.eventId) ?? deletedEvent(row.eventId),
    })
  ).sort(byClaimOrder);
}
