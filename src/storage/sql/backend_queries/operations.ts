import type { Instant } from "../../../util/instant.ts";
import type { CleanupSearch } from "../../contract/cleanup.ts";
import type { Prunable, PruneCandidate, PruneRule } from "../../contract/operations.ts";
import type { BlockedKeys } from "../../contract/ordered.ts";
import type { EventRecord, NewDelivery, Reopened } from "../../contract/records.ts";
import type { List, Now, Optional, Query } from "./query.ts";

/** Queries of `StorageOperations`. */
export interface OperationQueries {
  /** Counts, in one row, the deliveries that a replay would reopen and add. */
  countReopen: Query<{ deliveries: readonly NewDelivery[] }, Reopened>;
  /** Makes those of the deliveries that are orphaned owed again, and returns a row for each. */
  reopenOrphans: Query<{ deliveryIds: List; now: Now }>;

  /**
   * Finds when each receiver last succeeded. One that never has is left out, or has a null time. One more row, whose
   * receiver is null, has the current time.
   */
  lastSuccesses: Query<{ receiverKeys: List; now: Now }, { receiverKey: string | null; at: Instant | null }>;
  /** Records that a receiver has succeeded now, unless a later success is recorded. */
  rememberSuccess: Query<{ receiverKey: string; now: Now }>;

  /** Counts each receiver's keys on which a delivery waits behind a dead one, and names up to `maxNamed` of them. */
  blocked: Query<{ receiverKeys: List; maxNamed: number }, BlockedKeys>;
  /** Lists the dead deliveries that block a key, for any target. */
  blocking: Query<{ receiverKey: string; eventKey: string }, { id: string; completedAt: Instant }>;
  /** Stops those deliveries, or only the listed ones among them, from blocking the key. Returns a row for each. */
  unblock: Query<{ receiverKey: string; eventKey: string; now: Now; deliveryIds: Optional<List> }>;

  /** Lists the events that an event caused, in firing order. */
  causedBy: Query<{ eventId: string; limit: number }, EventRecord>;
  /** Lists events, newest first. */
  latestEvents: Query<{ name: Optional<string>; limit: number }, EventRecord>;
  /** Returns the ids that match no event, in the order given. */
  unknownEvents: Query<{ ids: List }, { id: string }>;
  /** Returns the ids that match no delivery, in the order given. */
  unknownDeliveries: Query<{ ids: List }, { id: string }>;
}

/** What decides whether an event may be pruned, apart from its own rows. */
export interface PruneSettings {
  now: Now;
  /** The default retention. */
  retentionMs: number;
  /** The receivers whose dead deliveries block their keys, and so must be kept. Null means every ordered receiver. */
  blockingReceivers: Optional<List>;
  /** The receivers whose dead and orphaned deliveries expire by the default retention. Null means all. */
  expiringReceivers: Optional<List>;
  /** The events that stay beyond their retention while they wait to be routed. Null means all. */
  awaitedEvents: Optional<List>;
}

/** The query of `Backend.stepsWithWork`. */
export interface CleanupQueries {
  /** Lists those of the steps whose probes find work; see `sql/cleanup.ts`. */
  stepsWithWork: Query<CleanupSearch, { step: string }>;
}

/** Queries that find events to prune. */
export interface PruneQueries {
  /**
   * Lists the next `maxEvents` events that a retention rule applies to, including those that must be kept. `after` is
   * empty, or a candidate's cursor, whose format each backend chooses.
   */
  prunable: Query<
    PruneSettings & { rule: PruneRule; after: string; maxEvents: number; maxRows: number },
    PruneCandidate
  >;
  /** Counts, in one row, what all rules together would delete. */
  countPrunable: Query<PruneSettings & { maxEvents: Optional<number> }, Prunable>;
}
