import type { Instant } from "../../util/instant.ts";
import type { EventRecord, NewDelivery } from "./records.ts";
import type { Status } from "./states.ts";

/** A range of the events' primary key. Both bounds are exclusive UUIDs. */
export interface EventRange {
  /** The lower bound. */
  readonly above: string;
  /** The upper bound. */
  readonly below: string;
  /** The order of ids. */
  readonly order: "asc" | "desc";
}

/** Filters for the events in a range. Only `ids` uses an index. */
export interface EventMatch {
  /** Only these events. */
  readonly ids?: readonly string[] | undefined;
  /** Only events with one of these names. */
  readonly names?: readonly string[] | undefined;
  /** Only events with this key. */
  readonly key?: string | undefined;
  /** Only events with this correlation id, or with this id and no correlation id. */
  readonly correlationId?: string | undefined;
  /** Only events that occurred at or after this time. */
  readonly occurredSince?: Instant | undefined;
  /** Only events that occurred before this time. */
  readonly occurredUntil?: Instant | undefined;
}

/** A stored event without its payload and attribution. */
export interface EventHeader extends Pick<EventRecord, "id" | "name" | "version" | "key" | "occurredAt"> {
  /** When it was written, by the database's clock. */
  readonly recordedAt: Instant;
  /** Increases with each event written, on a backend that numbers its rows. */
  readonly position?: bigint;
  /** Whether it was fired with its deliveries suppressed. */
  readonly isSuppressed: boolean;
}

/** Selects deliveries to count. Without either list of ids, only owed deliveries match. */
export interface DeliveryMatch {
  /** Only these receivers. */
  readonly receiverKeys?: readonly string[] | undefined;
  /** Only this fan-out target. */
  readonly target?: string | undefined;
  /** Only these events. */
  readonly eventIds?: readonly string[] | undefined;
  /** Only events with this name. */
  readonly eventName?: string | undefined;
  /** Only events with this key. */
  readonly eventKey?: string | undefined;
  /** Only these deliveries. */
  readonly deliveryIds?: readonly string[] | undefined;
}

/** Searches stored events, counts their deliveries, and adds missing ones. */
export interface StorageEventLog {
  /**
   * Finds where a window of `size` events ends, so that a long search can be split into bounded queries. Returns the
   * ids at positions `size` and `size + 1` of the range, counted from 1, as far as they exist.
   */
  windowEnd(range: EventRange, size: number): Promise<string[]>;
  /** Returns the ids of up to `limit` events with this correlation id, in any order. */
  correlatedIds(correlationId: string, limit: number): Promise<string[]>;
  /** Returns the first `limit` matches. May read the whole range. */
  headers(range: EventRange, match: EventMatch, limit: number): Promise<EventHeader[]>;
  /** Counts a receiver's due and running deliveries, up to `limit`. */
  backlog(receiverKey: string, limit: number, now?: Instant): Promise<number>;
  /** Counts deliveries by status, omitting statuses with none. */
  countByStatus(match: DeliveryMatch, now?: Instant): Promise<[Status, number][]>;
  /** Like `reopen`, but leaves settled deliveries unchanged. Returns the number added. */
  addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number>;
}
