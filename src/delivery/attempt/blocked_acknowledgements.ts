/**
 * `ctx.acknowledge` records an outcome from inside a handler, so its wait for a lock looks like the handler's failure.
 */
import type { Answer } from "../../storage/contract/settlement.ts";
import { serverTimeoutOf } from "../../storage/connection/driver_errors.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Attempt } from "./attempt.ts";
import type { WriteProbe } from "./write_probe.ts";

/** Far longer than a write that waits for no lock. */
const PROBE_TIMEOUT_MS = 1_000;

const blocked = new WeakSet<Attempt>();

/** Awaits the write of an attempt's acknowledgement, and notes whether the database holds it up. */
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

/**
 * An unanswered acknowledgement may merely be queued behind the handler's own slow statement. It remains blocked only
 * if a write on another connection is held up too.
 */
export async function confirmBlocked(attempt: Attempt, probe: WriteProbe): Promise<void> {
  if (await completesWithin(probe.run(), PROBE_TIMEOUT_MS).catch(() => false)) blocked.delete(attempt);
}

/** Whether the attempt's latest acknowledgement still waits for the database, or was timed out by it. */
export function isAcknowledgementBlocked(attempt: Attempt): boolean {
  return blocked.has(attempt);
}
