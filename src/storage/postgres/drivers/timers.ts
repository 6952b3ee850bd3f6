/** Bounded waits for cleanup, which must not hang on a connection that no longer responds. */
import { realTimers } from "../../../util/clock.ts";
import { completesWithin } from "../../../util/timeout.ts";

/** How long closing waits for connections that hang. */
export const POOL_CLOSE_TIMEOUT_MS = 3_000;

/** Whether `work` resolves or rejects within `ms`. Never throws, and uses real time even under fake timers. */
export function settlesWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  return completesWithin(work.catch(() => {}), ms, realTimers);
}
