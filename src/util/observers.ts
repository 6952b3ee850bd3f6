/**
 * The hooks through which firing, delivery and consumers report to metrics, without importing the code that collects
 * them.
 */

/** An attempt's outcome, as reported to observers. */
export type AttemptOutcome =
  | "succeeded"
  /** Failed, and to be tried again. */
  | "failed"
  /** The destination asked for a delay. No attempt was used. */
  | "deferred"
  /** Rescheduled by the receiver. */
  | "not_yet"
  /** Delayed without using an attempt: its transaction could not be opened, or it needs another release. */
  | "postponed"
  | "dead"
  | "orphaned"
  | "cancelled"
  /** Interrupted by shutdown and released. */
  | "released"
  /** Enqueued on the task backend, whose worker records the outcome. */
  | "handed_over"
  /** The claim was lost to another worker: nothing was recorded. */
  | "lost"
  /** The connection was lost while recording the outcome, so the row's state is unknown. */
  | "unrecorded";

/** A finished attempt. */
export interface AttemptReport {
  readonly receiverKey: string;
  readonly outcome: AttemptOutcome;
  /** How long it was due before its receiver started, in seconds; null when it did not start. */
  readonly lagSeconds: number | null;
  /** How long its receiver ran, in seconds; null when it did not start. */
  readonly durationSeconds: number | null;
}

/** The outcome of a consumed message. */
export interface MessageReport {
  readonly consumer: string;
  /** Null for an unhandled topic, which keeps label cardinality bounded. */
  readonly topic: string | null;
  readonly outcome: string;
}

/** Collects metrics in this process. Its methods must be fast and must not throw. */
export interface Observer {
  /** These events were committed. */
  fired?(eventNames: readonly string[]): void;
  /** An attempt's settlement write has finished. */
  attempted?(report: AttemptReport): void;
  /** A message's outcome was committed. */
  consumed?(report: MessageReport): void;
}

/** An outbox's observers. With none, reporting costs one read of `current`. */
export class Observers {
  readonly #all: Observer[] = [];
  /** Forwards to every observer. Undefined if there are none. */
  current: Observer | undefined;

  add(observer: Observer): void {
    this.#all.push(observer);
    this.current = this.#all.length === 1 ? observer : {
      fired: (names) => this.#all.forEach((one) => one.fired?.(names)),
      attempted: (report) => this.#all.forEach((one) => one.attempted?.(report)),
      consumed: (report) => this.#all.forEach((one) => one.consumed?.(report)),
    };
  }
}
