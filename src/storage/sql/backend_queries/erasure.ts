import type { List, Now, Query } from "./query.ts";

/** The queries that clean up after erased and deleted events. */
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

/** The queries for stranded deliveries, whose event was deleted by hand. */
export interface StrandedDeliveryQueries {
  /**
   * Deletes a batch of these events' deliveries that ended over `retentionMs` ago, and returns a row for each. Saves
   * their receivers' last successes first.
   */
  pruneStranded: Query<{ eventIds: List; retentionMs: number; now: Now }>;
}

/** The most deliveries that one statement scans or changes. */
export const ERASURE_ROWS = 2000;

/** How much remains to be erased of a list of events. */
export interface ErasureCounts {
  /** Events that are not completely erased. */
  readonly events: number;
  /** The deliveries of those events, plus any unerased deliveries of listed events that were deleted by hand. */
  readonly deliveries: number;
  /** Deliveries that remain to be erased. */
  readonly remaining: number;
  /** Deliveries that erasure would cancel: dead ones, orphaned ones, and owed ones that are not running. */
  readonly cancellable: number;
  /** Deliveries under a live lease. */
  readonly running: number;
}

/** Identifies a consumer's copy of a message. */
export type MessageReference = readonly [consumer: string, messageId: string];
