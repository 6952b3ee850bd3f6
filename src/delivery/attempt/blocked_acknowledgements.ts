/** `ctx.acknowledge` records an outcome from inside a handler, so its wait for a lock looks like the handler's failure. */
import type { Answer } from "../../storage/settlement.ts";
import { serverTimeoutOf } from "../../storage/shared/driver_errors.ts";
import type { Attempt } from "./attempt.ts";

const blocked = new WeakSet<Attempt>();

/** Settles like the write of an attempt's acknowledgement. */
export async function followAcknowledgement(attempt: Attempt, write: Promise<Answer>): Promise<Answer> {
  blocked.add(attempt);
  try {
    const answer = await write;
    blocked.delete(attempt);
    return answer;
  } catch (error) {
    if (serverTimeoutOf(error) === undefined) blocked.delete(attempt);
    throw error;
  }
}

/** Whether the attempt's latest acknowledgement still waits for the database, or was timed out by it. */
export function isAcknowledgementBlocked(attempt: Attempt): boolean {
  return blocked.has(attempt);
}
