import type { Instant } from "../../util/instant.ts";
import type { StorageTransaction } from "./transaction.ts";

/** A receiver, or one of its fan-out targets. */
export interface Destination {
  readonly receiverKey: string;
  /** Empty if the receiver has no targets. */
  readonly target: string;
}

/** The status of a delivery that awaits a retry, or has succeeded. */
export type StoredOutcome = "failed" | "succeeded";

/** The reads of the option `circuitBreaker`. They run only after a destination has failed. */
export interface StorageDestinations {
  /**
   * Lists the ids of a few due deliveries: untried ones first, and then the newest first. It reads only the last 1,000
   * due rows of the queue, and omits those that wait for their ordering key. They may be claimed already.
   */
  newestDue(destination: Destination, now?: Instant, within?: StorageTransaction): Promise<string[]>;
  /** Counts the owed deliveries whose last attempt failed, up to `limit`, among the last 1,000 of the queue. */
  countFailing(destination: Destination, limit: number, within?: StorageTransaction): Promise<number>;
  /**
   * Lists the outcomes of the newest deliveries that are failing or have succeeded, newest first. It finds failures
   * among the last 1,000 rows of the queue, and successes among the outbox's newest 10,000 deliveries.
   */
  newestOutcomes(destination: Destination, limit: number, within?: StorageTransaction): Promise<StoredOutcome[]>;
}
