/** The result of every claim: the claimed deliveries, joined with their events. */
import type { Instant } from "../../../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../../../contract/records.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent } from "../../../sql/claimed.ts";
import { type ColumnsOf, eventColumns, instant, nullable, text } from "../../../sql/columns.ts";
import { packed } from "./packed.ts";
import { cancelReasonOf } from "../../../sql/cancellation.ts";

/** A claimed delivery. The fields of `EventRecord` other than `id` are valid only if `name` is not null. */
export interface ClaimResult extends Omit<EventRecord, "name"> {
  /** Null if the event was deleted, or if another row of the result carries it. */
  readonly name: string | null;
  /** Null if it equals `occurredAt`. */
  readonly recordedAt: Instant | null;
  readonly deliveryId: string;
  readonly receiverKey: string;
  readonly target: string;
  readonly dueAt: Instant | null;
  readonly cancelReason: string | null;
  readonly state:
    & Readonly<Record<"claimedNow" | "claimedAt" | "availableAt" | "owedSince", Instant>>
    & Readonly<Record<"attempts" | "maxAttempts" | "lapses", number>>;
}

/** The result columns of a claim, given the aliases of the claimed delivery and its event. */
export function claimColumns(owed: string, delivery: string, event: string, now: string): ColumnsOf<ClaimResult> {
  return {
    deliveryId: text(`${delivery}.id`),
    state: packed({
      instants: {
        claimedNow: now,
        claimedAt: `${delivery}.claimed_at`,
        availableAt: `${delivery}.available_at`,
        owedSince: `${delivery}.owed_since`,
      },
      integers: {
        attempts: `${delivery}.attempts`,
        maxAttempts: `${delivery}.max_attempts`,
        lapses: `${delivery}.lapses`,
      },
    }),
    receiverKey: text(`${delivery}.receiver_key`),
    target: text(`${delivery}.target`),
    dueAt: nullable(instant(`${delivery}.due_at`)),
    // There is usually no request at all. That is tested once, and saves a lookup for each row.
    cancelReason: nullable(text(`case
      when exists (select from ${owed}.cancellations) then ${cancelReasonOf(`${owed}.cancellations`, `${delivery}.id`)}
    end`)),
    ...eventColumns(event),
    id: text(`${delivery}.event_id`),
    recordedAt: nullable(instant(`nullif(${event}.recorded_at, ${event}.occurred_at)`)),
  };
}

/** Selects a delivery's event. Use a left join: a delivery whose event was deleted by hand must still be settled. */
export function eventOf(owed: string, delivery: string): string {
  return `select * from ${owed}.events where id = ${delivery}.event_id limit 1`;
}

/**
 * Like `eventOf`, but selects each event for only one of a CTE's deliveries, so that a payload with several receivers
 * is sent once. The outer query must read the CTE under its own name.
 */
export function eventOncePerClaim(owed: string, cte: string): string {
  return `
    select *
    from ${owed}.events
    where id = ${cte}.event_id
      and ${cte}.id in (select min(sibling.id) from ${cte} sibling group by sibling.event_id)
    limit 1`;
}

/** Turns a claim's result into deliveries, in claim order. */
export function claimedDeliveries(rows: readonly ClaimResult[], worker: string): ClaimedDelivery[] {
  if (rows.every(hasEvent)) return rows.map((row) => deliveryIn(row, eventIn(row), worker)).sort(byClaimOrder);
  const events = new Map(rows.filter(hasEvent).map((row) => [row.id, eventIn(row)]));
  return rows.map((row) => deliveryIn(row, events.get(row.id) ?? deletedEvent(row.id), worker)).sort(byClaimOrder);
}

function hasEvent(row: ClaimResult): row is ClaimResult & EventRecord {
  return row.name !== null;
}

function eventIn(row: ClaimResult & EventRecord): EventRecord {
  return new ClaimedEvent(row, row.recordedAt);
}

function deliveryIn(row: ClaimResult, event: EventRecord, worker: string): ClaimedDelivery {
  const { claimedNow, claimedAt, availableAt, owedSince, attempts, maxAttempts, lapses } = row.state;
  return new ClaimedRow({
    fence: { id: row.deliveryId, claimedBy: worker, claimedAt },
    receiverKey: row.receiverKey,
    target: row.target,
    attempts,
    maxAttempts,
    lapses,
    availableAt,
    dueAt: row.dueAt,
    owedSince,
    claimedNow,
    cancelReason: row.cancelReason,
    event,
  });
}
