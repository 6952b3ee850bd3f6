/**
 * Helpers for claimed rows. Backends return class instances, not object literals, so that rows are garbage-collected
 * promptly; see "Memory" in docs/contributing/delivery.md.
 */
import { Buffer } from "node:buffer";
import type { Instant } from "../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../contract/records.ts";
import type { Fence } from "../contract/settlement.ts";
import type { Renewal } from "../contract/backend.ts";

/** A claimed row. */
export class ClaimedRow implements ClaimedDelivery {
  readonly fence: Fence;
  readonly receiverKey: string;
  readonly target: string;
  readonly attempts: number;
  readonly maxAttempts: number;
  readonly lapses: number;
  readonly availableAt: Instant;
  readonly dueAt: Instant | null;
  readonly owedSince: Instant;
  readonly claimedNow: Instant;
  readonly cancelReason: string | null;
  readonly event: EventRecord;

  constructor(row: ClaimedDelivery) {
    this.fence = row.fence;
    this.receiverKey = row.receiverKey;
    this.target = row.target;
    this.attempts = row.attempts;
    this.maxAttempts = row.maxAttempts;
    this.lapses = row.lapses;
    this.availableAt = row.availableAt;
    this.dueAt = row.dueAt;
    this.owedSince = row.owedSince;
    this.claimedNow = row.claimedNow;
    this.cancelReason = row.cancelReason ?? null;
    this.event = row.event;
  }
}

/** The event of a claimed row. */
export class ClaimedEvent implements EventRecord {
  readonly id: string;
  readonly name: string;
  readonly version: number;
  readonly key: string | null;
  readonly topic: string | null;
  readonly payload: string;
  readonly occurredAt: Instant;
  readonly actor: string | null;
  readonly actorLabel: string | null;
  readonly scope: string | null;
  readonly correlationId: string | null;
  readonly causationId: string | null;
  readonly trace: string | null;
  readonly #recordedAt: Instant | null;

  /** @param recordedAt null if it equals `occurredAt`, which saves most claims from decoding it */
  constructor(event: EventRecord, recordedAt: Instant | null) {
    this.#recordedAt = recordedAt;
    this.id = event.id;
    this.name = event.name;
    this.version = event.version;
    this.key = event.key;
    this.topic = event.topic;
    this.payload = event.payload;
    this.occurredAt = event.occurredAt;
    this.actor = event.actor;
    this.actorLabel = event.actorLabel;
    this.scope = event.scope;
    this.correlationId = event.correlationId;
    this.causationId = event.causationId;
    this.trace = event.trace;
  }

  /** When the event and the deliveries of its fire were written. */
  get recordedAt(): Instant {
    return this.#recordedAt ?? this.occurredAt;
  }
}

/** Placeholder for a manually deleted event. Its delivery is still claimed, so it ends in a state operators can see. */
export function deletedEvent(id: string): EventRecord {
  const none = { key: null, topic: null, actor: null, actorLabel: null, scope: null, trace: null };
  return { id, name: "", version: 0, payload: "", occurredAt: 0n, correlationId: null, causationId: null, ...none };
}

/** Compares by due time, then id. Needed because RETURNING does not preserve order. */
export function byClaimOrder(a: ClaimedDelivery, b: ClaimedDelivery): number {
  if (a.availableAt !== b.availableAt) return a.availableAt < b.availableAt ? -1 : 1;
  return byId(a.fence.id, b.fence.id);
}

/** Compares ids without the cost of parsing them. They have no leading zeros, so the longer one is greater. */
export function byId(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : a > b ? 1 : 0);
}

/** Long enough to outlast the statement that follows the renewal. */
const OWN_LEASE_MS = 60_000;

/**
 * Returns the lease renewals to apply before searching for unclaimed rows inside a receiver's transaction.
 *
 * That transaction locks the rows that it is delivering, so the relay cannot renew their leases, and they may lapse.
 * The locks keep other sessions away, but not the transaction's own statements. Without these renewals, a slow receiver
 * that delivers pending rows would select its own row on every attempt. Other sessions never see the
 * renewals, because the acknowledgement overwrites them.
 */
export function ownClaims(acknowledged: readonly Fence[]): Renewal[] {
  return acknowledged.map((fence) => ({ fence, leaseMs: OWN_LEASE_MS }));
}

/**
 * When `giveUpAfter` starts to count: at the due time, even if a fire chose one in the past. A delivery that is added
 * after its event, as by a backfill, does not count the time before it existed.
 */
export function waitingSince({ dueAt, owedSince, event }: ClaimedDelivery): Instant {
  if (dueAt === null) return owedSince;
  const isAddedLater = event instanceof ClaimedEvent && owedSince > event.recordedAt;
  return isAddedLater && dueAt < owedSince ? owedSince : dueAt;
}

/** How much a claim may take; see `ClaimRequest`. */
export interface ClaimSize {
  readonly limit: number;
  readonly maxBytes: number;
}

/**
 * What is left of `size` after claiming `rows`. A shared event counts once per row, because each decodes its own copy.
 */
export function remainingAfter({ limit, maxBytes }: ClaimSize, rows: readonly ClaimedDelivery[]): ClaimSize {
  let bytes = 0;
  for (const { event } of rows) bytes += Buffer.byteLength(event.payload);
  return { limit: limit - rows.length, maxBytes: maxBytes - bytes };
}

/** Whether `rows` reached either bound, so that more rows may be due. */
export function isFilled(size: ClaimSize, rows: readonly ClaimedDelivery[]): boolean {
  return rows.length >= size.limit || remainingAfter(size, rows).maxBytes <= 0;
}

/**
 * Divides a claim's size into `parts` equal shares, rounded up. A share admits at least one row unless `limit` is 0.
 */
export function shareOf({ limit, maxBytes }: ClaimSize, parts: number): ClaimSize {
  return { limit: Math.ceil(limit / parts), maxBytes: Math.max(1, Math.ceil(maxBytes / parts)) };
}
