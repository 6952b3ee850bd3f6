import type { ClaimedDelivery } from "../../storage/records.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { destinationOf, isFirstTry } from "./call_windows.ts";
import { MAX_TARGETS } from "./target_shares.ts";

const WINDOW = 20;
/** A destination is degraded once so many of the deliveries in its window are failing. */
export const DEGRADED_AT = 5;
/** Far below `DEGRADED_AT`, or a chance run of early returns in a long outage would look like a recovery. */
const RECOVERED_AT = 1;

interface Window {
  /** How many first tries this process has made. */
  tried: number;
  /** The ids in the window that have not succeeded, each with the value of `tried` at its first try. */
  readonly failing: Map<string, number>;
  isDegraded: boolean;
}

/**
 * Tracks how many of each destination's 20 newest deliveries are failing, for receivers with `circuitBreaker`. While
 * many are, a success does not prove that the destination is up: the handler may have returned without calling it.
 *
 * It counts deliveries instead of calls, because the retries of a single bad event would fill a window of calls.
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
    if (failing.size >= DEGRADED_AT) window.isDegraded = true;
    else if (failing.size <= RECOVERED_AT && window.tried >= WINDOW) window.isDegraded = false;
  }

  /** Whether too many deliveries are failing for any one of them to be blamed. */
  isDegraded(delivery: ClaimedDelivery): boolean {
    return this.#windowOf(delivery).isDegraded;
  }

  /** Whether this process has tried enough deliveries to judge the destination without `onCounted`. */
  isFull(delivery: ClaimedDelivery): boolean {
    return this.#windowOf(delivery).tried >= WINDOW;
  }

  /** Takes the number of the destination's failing deliveries from the database. */
  onCounted(delivery: ClaimedDelivery, failing: number): void {
    const window = this.#windowOf(delivery);
    window.isDegraded = Math.max(failing, window.failing.size) >= DEGRADED_AT;
  }

  #windowOf(delivery: ClaimedDelivery): Window {
    const key = destinationOf(delivery);
    const window = this.#windows.get(key) ?? { tried: 0, failing: new Map(), isDegraded: false };
    setBounded(this.#windows, key, window, MAX_TARGETS);
    return window;
  }
}
