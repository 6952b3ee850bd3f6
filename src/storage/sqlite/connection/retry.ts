import { realSleep, realTimers } from "../../../util/clock.ts";
import { isBusy } from "../drivers/errors.ts";

/** The total time to wait for a lock. */
export const LOCK_TIMEOUT_MS = 10_000;

const FIRST_WAIT_MS = 1;
/** With its jitter, this must stay below the shortest rest of `LockRests`. */
const LONGEST_WAIT_MS = 25;

/** Options of {@linkcode retryWhileBusy}. */
interface RetryOptions {
  readonly timeoutMs?: number;
  /** When the wait began, by `realTimers`. Default: now. */
  readonly began?: number | undefined;
  /** Awaited before each further attempt. */
  readonly beforeRetry?: (() => Promise<void>) | undefined;
}

/**
 * Retries `work` with jittered backoff while the database is busy. Waits outside SQLite, so the event loop keeps
 * running.
 *
 * @throws the result of `timeoutError` after `timeoutMs`; errors other than a busy database are rethrown at once
 */
export async function retryWhileBusy<R>(
  work: () => Promise<R>,
  timeoutError: (waitedMs: number, cause: unknown) => Error,
  { timeoutMs = LOCK_TIMEOUT_MS, began = realTimers.now(), beforeRetry }: RetryOptions = {},
): Promise<R> {
  for (let wait = FIRST_WAIT_MS;; wait = Math.min(wait * 1.5, LONGEST_WAIT_MS)) {
    try {
      return await work();
    } catch (error) {
      if (!isBusy(error)) throw error;
      const waited = realTimers.now() - began;
      if (waited >= timeoutMs) throw timeoutError(waited, error);
      await realSleep(wait * (0.5 + Math.random()));
      await beforeRetry?.();
    }
  }
}
