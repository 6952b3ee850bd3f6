import type { Instant } from "../../../util/instant.ts";
import type { NewFailure } from "../../contract/failures.ts";
import type { DeadReason, InboxLease, KeptMessage } from "../../contract/inbox.ts";
import type { Fence } from "../../contract/settlement.ts";
import type { List, Now, Query } from "./query.ts";

/** When a parked message is due. One of the two is set, or neither if the message is not being parked. */
export interface RetryTime {
  readonly retryInMs: number | null;
  readonly retryAt: Instant | null;
}

/** A message to insert, with every parameter present. */
type InsertedMessage = KeptMessage & { readonly copyId: string | undefined };

/** A message that was not processed on arrival, and so has no inbox row yet. */
export interface UnprocessedMessage extends InsertedMessage {
  readonly attempts: number;
  readonly maxAttempts: number;
  readonly error: string | null;
  /** The first entry of its attempt history. */
  readonly failure: NewFailure | undefined;
}

/** The outcome of a claimed message. */
export interface MessageOutcome extends RetryTime {
  readonly status: string;
  /** 1 if the attempt counts, or else 0. */
  readonly attemptsUsed: number;
  /** Null keeps the previous error. */
  readonly error: string | null;
  /** Why the message is dead, if it is. */
  readonly reason: string | null;
  /** The entry to append to its attempt history. */
  readonly failure: NewFailure | undefined;
}

/** The versions of topics that a consumer reads. */
export type TopicVersions = readonly { readonly topic: string; readonly version: number }[];

/** The queries of `StorageInbox`. */
export interface InboxQueries extends ConsumingQueries, InboxUpkeepQueries {}

/** The queries with which a consumer processes messages. */
export interface ConsumingQueries {
  /** Inserts a message that `worker` has claimed from the start. Returns no row for a duplicate or a blocked key. */
  holdMessage: Query<
    InsertedMessage & InboxLease & { maxAttempts: number; status: "claimed" | "parked"; blocksKey: boolean; now: Now },
    { id: string; claimedAt: Instant }
  >;
  /** Stores the rank of a key and returns a row, unless the key already has a higher rank. */
  rankMessage: Query<{ consumer: string; key: string | null; rank: bigint; messageId: string; now: Now }>;
  /** Ends the message that this transaction has inserted as `stale`. */
  markMessageStale: Query<{ consumer: string; messageId: string; now: Now }>;
  /** Inserts a message for a later retry. Returns no row for a duplicate. */
  parkMessage: Query<UnprocessedMessage & RetryTime & { blocksKey: boolean; now: Now }>;
  /** Inserts a message as dead, with its content in `dead_messages`. Returns no row for a duplicate. */
  deadLetterMessage: Query<UnprocessedMessage & { reason: DeadReason; now: Now }>;
  /** Records an outcome and returns a row, if the claim holds. A dead message's content moves to `dead_messages`. */
  settleMessage: Query<Fence & MessageOutcome & { now: Now }>;
  /** The time until a parked message can be claimed. It is negative if one is overdue, and null if none is parked. */
  nextMessage: Query<{ consumer: string; now: Now }, { waitMs: number | null }>;
}

/** The queries with which operators and maintenance look after the inbox. */
export interface InboxUpkeepQueries {
  /**
   * Parks dead messages, and returns a row for each. They are due now, or at `waitsForKey` if they block their key. The
   * ids are those of `dead_messages`.
   */
  replayMessages: Query<{ ids: List; waitsForKey: Instant; now: Now }>;
  /** Makes an owed row without a live lease due at `dueAt` or now, and returns it, if it is due at `availableAt`. */
  rescheduleMessage: Query<{ id: string; availableAt: Instant; dueAt: Instant | null; now: Now }>;
  /** Deletes rows of `dead_messages`, and returns a row for each. Their inbox rows stay, as `discarded`. */
  discardMessages: Query<{ ids: List; now: Now }>;
  /** Deletes inbox rows that ended more than `windowMs` ago, except dead ones, and returns a row for each. */
  pruneMessages: Query<{ consumer: string; windowMs: number; limit: number; now: Now }>;
  /** Records that a consumer reads these versions of topics. */
  announceConsumer: Query<{ consumer: string; reads: TopicVersions; now: Now }>;
}
