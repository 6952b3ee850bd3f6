import type { ErasureCounts, MessageReference } from "../../contract/erasure.ts";
import type { List, Now, Query } from "./query.ts";

/** The queries of `StorageErasure`. */
export interface ErasureQueries extends PersonalDataQueries, StrandedDeliveryQueries {}

/** The queries that erase personal data. A `mark` is one of the `ERASURE_MARKS` in `contract/erased.ts`. */
export interface PersonalDataQueries {
  /** A page of the events that have this mark, oldest first. `afterId` is the last event of the previous page. */
  erasedEvents: Query<{ mark: number; afterId: string; limit: number; now: Now }, { id: string }>;
  /** The events that these events caused, and that are not erased. */
  effectsOfErased: Query<{ eventIds: List }, { id: string }>;
  /** Counts what remains of these events, in one row. */
  countErasure: Query<{ eventIds: List; now: Now }, ErasureCounts>;
  /**
   * Marks and clears the events, and clears a batch of their deliveries. Returns a row for each of those deliveries, so
   * `ERASURE_ROWS` rows or more mean that others may remain.
   */
  eraseEvents: Query<{ eventIds: List; mark: number; now: Now }, { isNewlyCancelled: boolean }>;
  /**
   * Replaces the mark, key and actor of those events that have an earlier mark and whose deliveries are all erased.
   * `key` and `actor` are null for the mark `finished`. For `unlisted` they are digests, by which a later erasure
   * finds these events.
   */
  finishErasure: Query<{ eventIds: List; mark: number; key: string | null; actor: string | null }>;
  /** Clears the messages' inbox rows, and deletes their rows in `dead_messages`. */
  eraseMessages: Query<{ messages: readonly MessageReference[]; now: Now }>;
  /** Removes a key from these consumers' ranks. */
  eraseRanks: Query<{ key: string; consumers: List }>;
}

/** A delivery's place in the indexes of ordered deliveries. */
export interface OrderPosition {
  readonly receiverKey: string;
  readonly orderKey: string;
  readonly id: string;
}

/**
 * The queries for stranded deliveries, whose event was deleted by hand. No index finds them, so a search examines a
 * page of `ERASURE_ROWS` deliveries at a time. Besides what it finds, it returns the row that `endsFullPage`, after
 * which the next page starts. Without such a row, the search has reached the end.
 */
export interface StrandedDeliveryQueries {
  /** Searches the ordered deliveries after a position that can hold up their key: those that are owed or dead. */
  strandedInOrder: Query<OrderPosition, OrderPosition & { isStranded: boolean; endsFullPage: boolean }>;
  /** Cancels those of the deliveries that are owed or dead and have no live lease. Returns a row for each. */
  cancelStranded: Query<{ ids: List; now: Now }>;
  /** Searches a range of event ids. For a deleted event, counts the deliveries that ended over `retentionMs` ago. */
  strandedEvents: Query<
    { above: string; below: string; retentionMs: number; now: Now },
    { eventId: string; expiredDeliveries: number; endsFullPage: boolean }
  >;
  /** Deletes a batch of those deliveries, and returns a row for each. Saves their receivers' last successes first. */
  pruneStranded: Query<{ eventIds: List; retentionMs: number; now: Now }>;
}
