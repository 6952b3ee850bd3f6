/**
 * Counts how often each delivery or message has been rerun without using an attempt, so that such reruns back off.
 * Their rows do not store that number, so each process keeps its own count.
 */
import type { Settlement } from "../storage/contract/settlement.ts";
import { setBounded } from "../util/bounded_map.ts";
import type { Clock } from "../util/clock.ts";
import { stateOf } from "../util/resettable_state.ts";
import { decideSettlement, isAutomaticRerun, type RetryContext } from "./decide_settlement.ts";
import type { Outcome } from "./outcome.ts";
import { noteStaleDeferral } from "./stale_statements.ts";

/** Only the most recently rerun are remembered, which spares each success a lookup. */
const MAX_ENTRIES = 10_000;
/**
 * Longer than the longest backoff, and shorter than a minute. A pass that runs every minute thus gets prompt reruns
 * again, as it would in a new process. Otherwise it could refresh only one stale statement.
 */
const FORGET_AFTER_MS = 50_000;

/** A delivery's outbox, or a message's consumer. */
interface Owner {
  readonly clock: Clock;
}

const createCounts = (): Map<string, { readonly reruns: number; readonly at: number }> => new Map();

/** Applies the retry policy to a delivery or message, and counts the rerun if it decides on one. */
export function decideWithReruns(
  owner: Owner,
  id: string,
  outcome: Outcome,
  context: RetryContext,
): Settlement | null {
  const reruns = rerunsOf(owner, id);
  const settlement = decideSettlement(outcome, { ...context, reruns }, Math.random());
  if (isAutomaticRerun(outcome, settlement)) countRerun(owner, id);
  if (outcome.kind === "staleStatement" && settlement?.kind === "deferredUntil") {
    noteStaleDeferral(owner, context.receiverKey);
  }
  return settlement;
}

/** Counts a rerun, and returns how many came before it. */
export function countRerun(owner: Owner, id: string): number {
  const counts = stateOf(owner, createCounts);
  const earlier = rerunsOf(owner, id);
  setBounded(counts, id, { reruns: earlier + 1, at: owner.clock.monotonic() }, MAX_ENTRIES);
  return earlier;
}

function rerunsOf(owner: Owner, id: string): number {
  const last = stateOf(owner, createCounts).get(id);
  return last !== undefined && owner.clock.monotonic() - last.at < FORGET_AFTER_MS ? last.reruns : 0;
}
