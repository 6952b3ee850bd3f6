import type { Instant } from "../../../util/instant.ts";
import type { List, Now, Optional } from "./query.ts";

/** The fields of `InboxMessage`. */
export type MessageArguments = [
  consumer: string,
  messageId: string,
  topic: string,
  version: Optional<number>,
  key: Optional<string>,
];

/** The body is in hexadecimal, and the headers are JSON text. */
export type WholeMessage = [...MessageArguments, body: string, headers: string];

type Held = [id: string, claimedBy: string, claimedAt: Instant];

/** One of the two is set. */
export type WaitArguments = [delayMs: Optional<number>, until: Optional<Instant>];

/** Queries of `StorageInbox`. A failure is JSON text. */
export interface InboxQueries extends InboxUpkeepQueries {
  /** id, claimed at */
  holdMessage: [...WholeMessage, worker: string, leaseMs: number, maxAttempts: number, now: Now, status: string];
  /** count */
  rankMessage: [consumer: string, key: Optional<string>, rank: string, messageId: string, now: Now];
  outrankMessage: [consumer: string, messageId: string, now: Now];
  /** count */
  parkMessage: [
    ...WholeMessage,
    attempts: number,
    maxAttempts: number,
    ...WaitArguments,
    error: Optional<string>,
    now: Now,
    failure: Optional<string>,
  ];
  /** count */
  buryMessage: [
    ...WholeMessage,
    attempts: number,
    maxAttempts: number,
    reason: string,
    error: string,
    now: Now,
    failure: Optional<string>,
  ];
  /** count. A dead message's content moves to `dead_messages`. */
  settleMessage: [
    ...Held,
    status: string,
    attempts: number,
    ...WaitArguments,
    error: Optional<string>,
    reason: Optional<string>,
    now: Now,
    failure: Optional<string>,
  ];
  /** milliseconds, which may be negative or null */
  nextMessage: [consumer: string, now: Now];
}

/** Those of `InboxQueries` that operators and maintenance use. */
export interface InboxUpkeepQueries {
  /** count */
  replayMessages: [ids: List, now: Now];
  /** count */
  discardMessages: [ids: List, now: Now];
  /** count */
  reconcileMessages: [ids: List, now: Now];
  /** count */
  pruneMessages: [consumer: string, windowMs: number, limit: number, now: Now];
  /** Takes the JSON text of [{t: topic, v: version}]. */
  announceConsumer: [consumer: string, reads: string, now: Now];
}
