/**
 * Counts how often each delivery or message has been rerun without using an attempt, so that such reruns back off.
 * Their rows do not store that number, so each process keeps its own count.
 */
import type { Settlement } from "../storage/settlement.ts";
import type { Clock } from "../util/clock.ts";
import { stateOf } from "../util/resettable_state.ts";
import { decideSettlement, isAutomaticRerun, type RetryContext } from "./decide_settlement.ts";
import type { Outcome } from "./outcome.ts";
import { noteStaleDeferral } from "./stale_statements.ts";

/** Only the most recently rerun are remembered, which spares each success a lookup. */
const MAX_ENTRIES = 10_000;

const createCounts = (): Map<string, number> => new Map();

/**
 * Applies the retry policy to a delivery or message, and counts the rerun if it decides on one.
 *
 * @param owner the delivery's outbox, or the message's consumer
 */
export function decideWithReruns(
  owner: { readonly clock: Clock },
  id: string,
  outcome: Outcome,
  context: RetryContext,
): Settlement | null {
  const reruns = stateOf(owner, createCounts).get(id);
  const settlement = decideSettlement(outcome, { ...context, reruns }, Math.random());
  if (isAutomaticRerun(outcome, settlement)) countRerun(owner, id);
  if (outcome.kind === "staleStatement" && settlement?.kind === "deferredUntil") {
    noteStaleDeferral(owner, context.receiverKey);
  }
  return settlement;
}

/** Counts a rerun, and returns how many came before it. */
export function countRerun(owner: object, id: string): number {
  const counts = stateOf(owner, createCounts);
  const earlier = counts.get(id) ?? 0;
  // Deleting the entry first moves it to the end of the map's order.
  counts.delete(id);
  counts.set(id, earlier + 1);
  if (counts.size > MAX_ENTRIES) counts.delete(counts.keys().next().value!);
  return earlier;
}
