import { realTimers } from "../../../util/clock.ts";
import { completesWithin } from "../../../util/timeout.ts";

/** How long closing waits for connections that hang. */
export const POOL_CLOSE_TIMEOUT_MS = 3_000;

/** `completesWithin` for cleanup: in real time, and a failure counts as an end. */
export function settlesWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  return completesWithin(work.catch(() => {}), ms, realTimers);
}
