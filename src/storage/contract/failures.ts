/** The attempt history: the failures that are stored with a delivery or a consumed message. */
/** A thrown value as stored in the attempt history. All of it is untrusted text that may quote a payload. */
export interface ErrorDetail {
  /** The error's class, or the type of another thrown value. */
  readonly name: string;
  /** The message, truncated and without credentials in URLs. */
  readonly message: string;
  /** The error's `code`, such as `ECONNREFUSED`. */
  readonly code?: string;
  /** The innermost stack frames, one per line, without the message. */
  readonly stack?: string;
  /** The error's `cause`. */
  readonly cause?: ErrorDetail;
  /** The members of an `AggregateError`. */
  readonly errors?: readonly ErrorDetail[];
  /** How many direct causes and members were left out to bound the size. */
  readonly omitted?: number;
}

/** A failed attempt, written with its settlement. */
export interface NewFailure {
  /** The attempt's number, from 1. Deferrals, requeues and replays reuse numbers. */
  readonly attempt: number;
  /** After `failed` or `deferred`, a retry was scheduled. `deferred` did not count towards the attempt limit. */
  readonly outcome: "failed" | "deferred" | "dead";
  /** How long the attempt ran, in milliseconds. */
  readonly durationMs: number;
  /** The relay or consumer process that ran it. */
  readonly worker: string;
  /** What was thrown. */
  readonly error: ErrorDetail;
}

/** A stored failed attempt. */
export interface FailureRecord extends NewFailure {
  /** Counts the row's failures from 1. A gap means that entries were dropped. */
  readonly sequence: number;
  /** When it was recorded, in milliseconds since the epoch by the database's clock. */
  readonly at: number;
}

/** The attempt history of one consumer's message. */
export interface MessageHistoryRecord {
  /** The consumer's name. */
  readonly consumer: string;
  /** The topic it arrived on. */
  readonly topic: string;
  /** The message's state in the inbox. */
  readonly status: "claimed" | "parked" | "processed" | "stale" | "dead" | "discarded";
  /** Attempts recorded so far. */
  readonly attempts: number;
  /** The text of the last failure, or null. */
  readonly lastError: string | null;
  /** Failed attempts, oldest first. */
  readonly failures: readonly FailureRecord[];
}
