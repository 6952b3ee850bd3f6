import type { Instant } from "../../util/instant.ts";
import type { EventRange } from "./event_log.ts";

/** The events that a receiver should have a delivery for. */
export interface ExpectedEvents {
  readonly receiverKey: string;
  readonly eventName: string;
  /** Only events that were recorded after this time. */
  readonly listedAt: Instant;
}

/** A receiver that has a delivery for some event. */
export interface Recipient {
  readonly key: string;
  /** Whether that delivery is for a fan-out target. */
  readonly hasTargets: boolean;
}

/** How many events of one name a receiver has a delivery for. Deliveries to fan-out targets are not counted. */
export interface Coverage {
  readonly eventName: string;
  /** Null in the row that counts the events themselves. */
  readonly receiverKey: string | null;
  readonly events: number;
}

/**
 * Compares events with their deliveries, ignoring suppressed, erased and partly pruned events. Each method reads its
 * whole range, so the caller must keep that short.
 */
export interface StorageMissedEvents {
  /** Counts for all events and receivers in one query. */
  coverage(range: EventRange): Promise<Coverage[]>;
  /** Returns the ids of the expected events that have no delivery for the receiver, in ascending order. */
  find(range: EventRange, expected: ExpectedEvents): Promise<string[]>;
  /** Returns the receivers that have a delivery for any of the events that `find` returns. */
  otherRecipients(range: EventRange, expected: ExpectedEvents): Promise<Recipient[]>;
}
