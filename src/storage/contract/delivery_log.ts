import type { Instant } from "../../util/instant.ts";
import type { Status } from "./states.ts";

/** A delivery's status in a list. `scheduled` is a pending delivery whose due time is in the future. */
export type ListedStatus = Status | "scheduled";

/** A delivery without its event's payload. */
export interface ListedDelivery {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** Its event's UUID. */
  readonly eventId: string;
  /** The event's name; null if the event was deleted. */
  readonly eventName: string | null;
  /** The event's key; null if it has none or was deleted. */
  readonly key: string | null;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** `claimed` while it runs, and `failed` while it awaits a retry. */
  readonly status: ListedStatus;
  /** Attempts recorded so far. */
  readonly attempts: number;
  /** Attempts before it is dead. */
  readonly maxAttempts: number;
  /** When it became owed: written, replayed or requeued. */
  readonly owedSince: Date;
  /** When it can next be claimed. Meaningless once settled. */
  readonly availableAt: Date;
  /** When it was settled; null while it is owed. */
  readonly completedAt: Date | null;
  /** `Type: message` of the last failure, or null. A later success keeps it. */
  readonly lastError: string | null;
}

/** Filters on deliveries. All must match. */
export interface DeliverySearch {
  /** Only these statuses. `failed` also matches a retry that is running. */
  readonly statuses?: readonly ListedStatus[] | undefined;
  /** Only these receivers. */
  readonly receiverKeys?: readonly string[] | undefined;
  /** Only this target. */
  readonly target?: string | undefined;
  /** Only deliveries of events with this key. */
  readonly key?: string | undefined;
  /** Only deliveries of this event. */
  readonly eventId?: string | undefined;
  /** Only these deliveries. */
  readonly ids?: readonly string[] | undefined;
  /** Only ids below this one. */
  readonly below?: string | undefined;
  /** A LIKE pattern in lowercase ASCII for the last error, whose case is ignored. A backslash escapes. */
  readonly errorLike?: string | undefined;
  /** Only deliveries that were settled at or after this time, or that are owed and became so at or after it. */
  readonly since?: Instant | undefined;
  /** Like `since`, but before this time. */
  readonly until?: Instant | undefined;
}

/** A delivery's id and last error. */
export type DeliveryError = readonly [id: string, error: string | null];

/** The number of one target's deliveries that have not succeeded. */
export interface TargetCounts {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target's name. */
  readonly target: string;
  /** Unfinished deliveries, except scheduled ones. */
  readonly owed: number;
  /** Unfinished deliveries whose last attempt failed or was deferred, including those being retried. */
  readonly failing: number;
  /** Deliveries whose due time is in the future. */
  readonly scheduled: number;
  /** Dead deliveries. */
  readonly dead: number;
  /** Orphaned deliveries. */
  readonly orphaned: number;
  /** Cancelled deliveries. */
  readonly cancelled: number;
}

/** A target's counts, the age of its backlog, and the delivery whose error to show. */
export interface TargetRecord extends TargetCounts {
  /** Since when its oldest owed delivery has been due, in milliseconds since 1970. */
  readonly oldestMs: number | null;
  /** The id of its newest failing delivery, or else of its newest dead or orphaned one. */
  readonly failureId: string | null;
  /** The id of the newest delivery that was counted. */
  readonly newestId: string | null;
}

/** How many deliveries in one status match a search. */
export interface StatusCount {
  readonly count: number;
  /** Whether there may be more, among rows that were not read. */
  readonly isPartial: boolean;
}

/** Searches deliveries in any status. */
export interface StorageDeliveryLog {
  /** Returns the matches with the highest ids, in descending order, from one snapshot. */
  list(match: DeliverySearch, limit: number, now?: Instant): Promise<ListedDelivery[]>;
  /** Yields the errors of all matches in batches, each with lower ids than the one before. */
  errors(match: DeliverySearch, now?: Instant): AsyncIterable<readonly DeliveryError[]>;
  /** Counts by target, in any order. Reads neither successes nor deliveries without a target. */
  targets(match: Pick<DeliverySearch, "receiverKeys" | "target">, now?: Instant): Promise<TargetRecord[]>;
  /** Counts what `list` would find in each status. Its cost is bounded: no query reads more than `maxRows` rows. */
  count(
    match: Omit<DeliverySearch, "statuses">,
    maxRows: number,
    now?: Instant,
  ): Promise<Record<ListedStatus, StatusCount>>;
  /** Like `list`, but returns only the fields that identify each delivery, and the rows in any order. */
  identify(
    match: Omit<DeliverySearch, "statuses">,
    limit: number,
  ): Promise<[id: string, eventId: string, receiverKey: string, target: string][]>;
}
