import type { ClaimedDelivery } from "../../storage/records.ts";
import { MAX_TARGETS } from "./target_shares.ts";

/** So many failed calls in a row suggest an outage. Fewer are more likely bad events, which must hold nothing up. */
const OUTAGE_STREAK = 5;
/** Bounds the rows that one `deliverPending` call rewrites for a destination while it looks for an untried one. */
const MAX_SKIPPED = 1000;

interface Streak {
  calls: number;
  /** Keeps the deliveries of one batch from counting as several calls. */
  readonly counted: WeakSet<object>;
  /** The ids of the retries that were moved to the back of the queue. */
  readonly skipped: Set<string>;
}

/**
 * Counts the handler calls that have failed since each destination's last success, for receivers with `circuitBreaker`.
 * A destination is a receiver, or one of its targets.
 */
export class FailureStreaks {
  readonly #streaks = new Map<string, Streak>();

  onSucceeded(delivery: ClaimedDelivery): void {
    if (this.#streaks.size > 0) this.#streaks.delete(destinationOf(delivery));
  }

  /** `call` is the attempt, or its batch. */
  onFailed(delivery: ClaimedDelivery, call: object): void {
    const key = destinationOf(delivery);
    const streak = this.#streaks.get(key) ?? { calls: 0, counted: new WeakSet(), skipped: new Set<string>() };
    if (!streak.counted.has(call)) streak.calls++;
    streak.counted.add(call);
    this.#streaks.set(key, streak);
    if (this.#streaks.size > MAX_TARGETS) this.#streaks.delete(this.#streaks.keys().next().value!);
  }

  /** Whether enough calls have failed to open the destination's circuit. */
  seemsDown(delivery: ClaimedDelivery): boolean {
    return this.#streaks.size > 0 && (this.#streaks.get(destinationOf(delivery))?.calls ?? 0) >= OUTAGE_STREAK;
  }

  /** Whether the delivery is a retry to a destination that seems down, and has not been skipped yet. */
  maySkip(delivery: ClaimedDelivery): boolean {
    if (!this.seemsDown(delivery) || isFirstTry(delivery)) return false;
    const { skipped } = this.#streaks.get(destinationOf(delivery))!;
    return skipped.size < MAX_SKIPPED && !skipped.has(delivery.fence.id);
  }

  /** Records that a delivery for which `maySkip` holds was moved to the back of the queue. */
  onSkipped(delivery: ClaimedDelivery): void {
    this.#streaks.get(destinationOf(delivery))!.skipped.add(delivery.fence.id);
  }
}

/** Whether the delivery has never been retried or deferred, by any process: either moves `availableAt`. */
export function isFirstTry({ availableAt, owedSince, dueAt }: ClaimedDelivery): boolean {
  return availableAt <= owedSince || (dueAt !== null && availableAt <= dueAt);
}

/** Identifies the delivery's receiver and target. */
export function destinationOf({ receiverKey, target }: ClaimedDelivery): string {
  return `${receiverKey}\0${target}`;
}
