/** The events, deliveries and counts that pass between the library and a storage. */
import type { Instant } from "../../util/instant.ts";
import type { Status } from "./states.ts";
import type { Fence } from "./settlement.ts";

/** When an event's rows may be deleted; stored on the row at fire. */
export type DeleteWhen = "succeeded" | "settled";

/** An event about to be written. Absent values are null, so that a row's shape never varies. */
export interface NewEvent {
  /** UUID v7, the message id everywhere. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** The version of its declaration, 1 to 32767. */
  readonly version: number;
  /** The aggregate id, or null where the event has none. */
  readonly key: string | null;
  /** The topic to publish under, or null for an internal event. */
  readonly topic: string | null;
  /** JSON text, stored as it is. */
  readonly payload: string;
  /** When it happened, or null for the time of writing. */
  readonly occurredAt: Instant | null;
  /** Who caused it, such as `user:42`, or null. */
  readonly actor: string | null;
  /** The actor as shown to people, or null. */
  readonly actorLabel: string | null;
  /** JSON text of the attribution facts, or null for none. */
  readonly scope: string | null;
  /** The correlation id, or null if this event starts a chain. */
  readonly correlationId: string | null;
  /** Id of the event that caused it, or null. */
  readonly causationId: string | null;
  /** JSON text of the trace context, or null. */
  readonly trace: string | null;
  /** Unique per event name; null for an event that may be repeated. */
  readonly dedupeKey: string | null;
  /** Why its deliveries were suppressed, or null. */
  readonly suppressedReason: string | null;
  /** Seconds to keep it for, or null for the outbox's own retention. Null when `deleteWhen` is set. */
  readonly retentionSeconds: number | null;
  /** The state of its deliveries that allows deletion, or null. Null when `retentionSeconds` is set. */
  readonly deleteWhen: DeleteWhen | null;
}

/** A delivery about to be written. */
export interface NewDelivery {
  /** UUID of the event that it is owed for; the event is in the same `append`. */
  readonly eventId: string;
  /** The receiver that it is owed to. */
  readonly receiverKey: string;
  /** Empty unless the receiver fans out. */
  readonly target: string;
  /** The attempt limit, 1 to 32767, stored on the row. */
  readonly maxAttempts: number;
  /** The order key, or null for an unordered receiver. */
  readonly orderKey: string | null;
  /** When it is scheduled for; null for now. */
  readonly dueAt: Instant | null;
  /** The delay from the time of writing, in milliseconds. Mutually exclusive with `dueAt`. */
  readonly dueInMs: number | null;
}

/** An event as it was stored. */
export interface EventRecord {
  /** UUID v7. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** The version of the declaration under which it was written. */
  readonly version: number;
  /** The aggregate id, or null. */
  readonly key: string | null;
  /** The topic, or null. */
  readonly topic: string | null;
  /** JSON text, as it was written. */
  readonly payload: string;
  /** When it happened. */
  readonly occurredAt: Instant;
  /** Who caused it, or null. */
  readonly actor: string | null;
  /** The actor as shown to people, or null. */
  readonly actorLabel: string | null;
  /** JSON text of the attribution facts, or null. */
  readonly scope: string | null;
  /** The correlation id, or null. */
  readonly correlationId: string | null;
  /** Id of the event that caused it, or null. */
  readonly causationId: string | null;
  /** JSON text of the trace context, or null. */
  readonly trace: string | null;
}

/** A claimed row with the event that it is owed for. */
export interface ClaimedDelivery {
  /** Identifies the claim. Required to record the outcome. */
  readonly fence: Fence;
  /** The receiver that it is owed to. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** Attempts recorded so far, excluding the one about to run. */
  readonly attempts: number;
  /** The attempt limit, fixed when the event was fired. */
  readonly maxAttempts: number;
  /** Claims that lapsed without an outcome, including any that this claim replaces. */
  readonly lapses: number;
  /** When it became claimable, which determines its queue position. */
  readonly availableAt: Instant;
  /** The scheduled time, or null if it was not scheduled. */
  readonly dueAt: Instant | null;
  /** When it became owed: written, replayed or requeued. */
  readonly owedSince: Instant;
  /** The database's clock at the claim (or the test's). */
  readonly claimedNow: Instant;
  /** Set if the delivery was cancelled under an earlier claim. It must then end as cancelled, without an attempt. */
  readonly cancelReason?: string | null;
  /** The event that it is owed for. */
  readonly event: EventRecord;
}

/** A stored delivery, owed or settled. */
export interface DeliveryRecord {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** UUID of its event. */
  readonly eventId: string;
  /** The receiver that it is owed to. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** The stored status, or `claimed` while a live lease or its receiver's transaction holds the delivery. */
  readonly status: Status;
  /** Attempts recorded so far. */
  readonly attempts: number;
  /** The attempt limit. */
  readonly maxAttempts: number;
  /** Claims that lapsed without an outcome. */
  readonly lapses: number;
  /** When it can be claimed. */
  readonly availableAt: Instant;
  /** The scheduled time, or null if it was not scheduled. */
  readonly dueAt: Instant | null;
  /** When it became owed: written, replayed or requeued. */
  readonly owedSince: Instant;
  /** Worker of the last claim, or null when there was none. */
  readonly claimedBy: string | null;
  /** Time of the last claim, or null when there was none. */
  readonly claimedAt: Instant | null;
  /** When the lease expires or expired; null if unclaimed. */
  readonly leasedUntil: Instant | null;
  /** When it was settled; null while it is owed. */
  readonly completedAt: Instant | null;
  /** `Type: message` of the last failure, or null. */
  readonly lastError: string | null;
}

/** One receiver's backlog and failure counts. */
export interface ReceiverHealthRecord {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** Due now or running. */
  readonly owed: number;
  /** Owed, but scheduled for later. */
  readonly scheduled: number;
  /** Running: held by a live lease, or by a receiver's transaction. */
  readonly claimed: number;
  /** Owed under a lease that has lapsed. */
  readonly lapsed: number;
  /** Out of attempts, undecodable, or lapsed too often. */
  readonly dead: number;
  /** Given up because no process registered this receiver. */
  readonly orphaned: number;
  /** When its oldest owed row became owed, or null when nothing is owed. */
  readonly oldestOwedSince: Instant | null;
}

/** The deliveries that replaying an event should make owed. */
export interface Reopening {
  /** UUID of the event. */
  readonly eventId: string;
  /** The deliveries to reopen or add. */
  readonly deliveries: readonly NewDelivery[];
}

/** What `reopen` did. */
export interface Reopened {
  /** Settled deliveries that are owed again. */
  readonly reopened: number;
  /** Deliveries that were not there before. */
  readonly added: number;
}

/** What `append` did. */
export interface Appended {
  /** Maps the id of each event skipped as a duplicate to the id of the existing event. */
  readonly duplicates: ReadonlyMap<string, string>;
  /**
   * Identifies the server, if there are duplicates and its commits need a synchronous standby. The transaction's commit
   * then waits for that standby, even if it writes nothing else.
   */
  readonly standbyServer?: string | undefined;
}
