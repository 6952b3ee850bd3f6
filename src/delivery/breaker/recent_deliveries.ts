import type { StoredOutcome } from "./queries.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { destinationOf, isFirstTry, MAX_TARGETS } from "./destination.ts";

/** How many of the newest deliveries count. With few, a chance run of early returns would look like a recovery. */
export const WINDOW = 100;
export const MIN_FAILING = 5;
/**
 * Well below a half, so that an outage in which half of the calls return early does not fall under it by chance. Even
 * so, a few deliveries can die if half or more return early, and about half of them do at 70%.
 */
const MIN_FAILING_SHARE = 1 / 3;
/** A destination has recovered after this many successes in a row, however many deliveries failed before. */
const SUCCESSES_TO_RECOVER = 20;

interface Window {
  /** How many first tries this process has made. */
  tried: number;
  /** The ids in the window that have not succeeded, each with the value of `tried` at its first try. */
  readonly failing: Map<string, number>;
  /** The result of applying the same rule to the stored deliveries, when they were last read. */
  isDegradedInDatabase: boolean;
}

/**
 * Tracks which of each destination's newest deliveries are failing, for receivers with `circuitBreaker`. While many
 * are, a success does not prove that the destination is up: the handler may have returned without calling it.
 *
 * It counts deliveries instead of calls, because the retries of a single bad event would fill a window of calls. The
 * database cannot replace it, because successes may be deleted there, or be too far back to find.
 */
export class RecentDeliveries {
  readonly #windows = new Map<string, Window>();

  onExecuted(delivery: ClaimedDelivery, hasSucceeded: boolean): void {
    const window = this.#windowOf(delivery);
    const { failing } = window;
    if (isFirstTry(delivery)) {
      window.tried++;
      if (!hasSucceeded) failing.set(delivery.fence.id, window.tried);
    } else if (hasSucceeded) {
      failing.delete(delivery.fence.id);
    }
    for (const [id, position] of failing) if (position <= window.tried - WINDOW) failing.delete(id);
  }

  /** Whether too many deliveries are failing for any one of them to be blamed. */
  isDegraded(delivery: ClaimedDelivery): boolean {
    const { tried, failing, isDegradedInDatabase } = this.#windowOf(delivery);
    const ranks = [...failing.values()].map((position) => tried - position + 1).sort((a, b) => a - b);
    return areTooManyFailing(ranks) || (isDegradedInDatabase && this.needsDatabase(delivery));
  }

  /** Whether this process has seen neither a full window nor a recovery, and so needs `onRead`. */
  needsDatabase(delivery: ClaimedDelivery): boolean {
    const { tried, failing } = this.#windowOf(delivery);
    return tried < WINDOW && tried - Math.max(0, ...failing.values()) < SUCCESSES_TO_RECOVER;
  }

  /** Takes the result of `newestOutcomes`. */
  onRead(delivery: ClaimedDelivery, outcomes: readonly StoredOutcome[]): void {
    const ranks = outcomes.flatMap((outcome, index) => outcome === "failed" ? index + 1 : []);
    this.#windowOf(delivery).isDegradedInDatabase = areTooManyFailing(ranks);
  }

  #windowOf(delivery: ClaimedDelivery): Window {
    const key = destinationOf(delivery);
    const window = this.#windows.get(key) ?? { tried: 0, failing: new Map(), isDegradedInDatabase: false };
    setBounded(this.#windows, key, window, MAX_TARGETS);
    return window;
  }
}

/**
 * Whether, for some n, at least five and over a third of the n newest deliveries are failing. With a fixed n, the
 * successes before an outage would hide its beginning.
 *
 * @param ranks the positions of the failing deliveries in ascending order, where the newest delivery has position 1
 */
function areTooManyFailing(ranks: readonly number[]): boolean {
  const successesInARow = (ranks[0] ?? Infinity) - 1;
  if (successesInARow >= SUCCESSES_TO_RECOVER) return false;
  return ranks.some((rank, index) => {
    const failing = index + 1;
    return failing >= MIN_FAILING && failing / rank > MIN_FAILING_SHARE;
  });
}
