/**
 * An error that fails a whole batch does not say which delivery it is about. It may delay them all, but must decide the
 * fate of none. So where it would, the deliveries run again, each in a batch of its own.
 */
import type { OutboxSetup } from "../../core.ts";
import { isThrown, RetryAfter } from "../../retry/control_errors.ts";
import type { Settlement } from "../../storage/contract/settlement.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { errorType, logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { stateOf } from "../../util/resettable_state.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { Batch } from "./batch.ts";

const log = logger(["delivery"]);

/** Bounds the memory, because other processes may run the deliveries that this one has noted. */
const MAX_ENTRIES = 10_000;

const createIds = (): Map<string, true> => new Map();

/** The ids of the deliveries whose next attempt in this process must run alone. */
export function soloDeliveriesOf(core: OutboxSetup): Map<string, true> {
  return stateOf(core, createIds);
}

/**
 * Sets aside the attempt's failure if it is its whole batch's, and would end or reschedule the delivery, or suspend
 * another delivery's target.
 *
 * @param settlement what the retry policy makes of that failure
 * @returns whether it changed the attempt's outcome
 */
export function setAsideSharedError(core: OutboxSetup, attempt: Attempt, settlement: Settlement | null): boolean {
  const { outcome, batch, delivery: { receiverKey, target, fence } } = attempt;
  if (outcome?.kind !== "failed" || !(batch instanceof Batch) || !batch.sharesOutcome(attempt)) return false;
  const { error } = outcome;
  const isFinal = settlement?.kind === "dead" || settlement?.kind === "cancelled" || settlement?.kind === "notYetUntil";
  const isOfTarget = isThrown(error, RetryAfter) && error.pauses === "target";
  if (!isFinal && !(isOfTarget && batch.running.some(({ delivery }) => delivery.target !== target))) return false;
  attempt.outcome = { kind: "sharedError", error };
  setBounded(soloDeliveriesOf(core), fence.id, true, MAX_ENTRIES);
  warnOnce(core, "split a batch", receiverKey, () => {
    log.warn(
      "a batch of receiver {receiver} failed as a whole ({error}), so each of its deliveries runs again alone. To save " +
        "those calls, pass an error that concerns one delivery to ctx.fail",
      { receiver: receiverKey, error: errorType(error) },
    );
  });
  return true;
}
