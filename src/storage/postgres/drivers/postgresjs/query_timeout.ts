/**
 * After its `query_timeout`, postgres.js 4 sends a cancel request. If that ends a commit's wait for the synchronous
 * standby, the server reports success, although a failover can lose the commit. So a late result counts as no answer.
 */
import { NoAnswer } from "../../../connection/deadline.ts";
import type { ParsedOptions } from "./types.ts";

/** The driver's timer counts whole milliseconds, and may fire a little early. */
const TIMER_SLACK_MS = 5;

/** Call it as a statement that commits is sent. The returned function passes a result on, or throws if it is late. */
export function rejectIfLate({ query_timeout: seconds }: ParsedOptions): <R>(result: R) => R {
  if (!seconds) return passOn;
  const lateFrom = performance.now() + seconds * 1000 - TIMER_SLACK_MS;
  return (result) => {
    if (performance.now() >= lateFrom) throw new NoAnswer();
    return result;
  };
}

function passOn<R>(result: R): R {
  return result;
}
