/** The timeouts that the backends share, and the errors for a database that does not answer. */
import { sharedTimers } from "../../util/shared_timer.ts";
import { withTimeout } from "../../util/timeout.ts";

/** Client-side timeout for a statement, BEGIN or COMMIT. */
export const DEADLINE_MS = 40_000;

/** How long an idle connection may take to respond after another one of its pool was lost. */
export const PING_TIMEOUT_MS = 5_000;

/** Multiplies the deadline of statements that may wait for a lock or process many rows. */
export const SLOW_STATEMENT_FACTOR = 10;

/** How long the server keeps the locks of a process that freezes or vanishes inside one of our short transactions. */
export const IDLE_LIMIT_MS = 15_000;

/** How long claims hold back after a lock or an outage. A failed renewal is sent again ten times a second. */
export const RENEWAL_HEAD_START_MS = 1_000;

/** Timeout for one migration step. Indexing a large table is slow. */
export const MIGRATION_DEADLINE_MS = 3_600_000;

/** The connection is open, but the server did not respond before the deadline. */
export class NoAnswer extends Error {
  readonly code = "ETIMEDOUT";

  constructor() {
    super("The server did not answer in time");
  }
}

/** The connection was lost or timed out around a commit, so the outcome is unknown. */
export class CommitUnanswered extends NoAnswer {
  constructor(cause?: unknown) {
    super();
    this.cause = cause;
  }
}

/**
 * Waits up to `ms` for `work`, because no driver times out a statement on an unresponsive connection. The deadline
 * restarts if `isQueued` reports that the work is still waiting for a pooled connection.
 *
 * @throws {NoAnswer} on timeout
 */
export function withDeadline<R>(work: Promise<R>, ms: number, isQueued: () => boolean = () => false): Promise<R> {
  const onTimeout = (): Promise<R> => isQueued() ? withDeadline(work, ms, isQueued) : Promise.reject(new NoAnswer());
  return withTimeout(work, ms, onTimeout, sharedTimers);
}

/**
 * How long a claim waits between finding a lapsed row unlocked and taking it over. A receiver's transaction locks its
 * row, which prevents renewals. When a long one rolls back, its lease has lapsed, although its holder is about to record
 * the failure. This covers that write, which is sent again ten times a second while the row is locked.
 */
export const TAKEOVER_DELAY_MS = 250;
