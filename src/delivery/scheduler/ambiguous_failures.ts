import type { Evidence } from "../../retry/decide_settlement.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";

/** How many deliveries, and how many destinations, are remembered. A forgotten delivery starts again as untried. */
const MAX_ENTRIES = 100_000;

/**
 * Collects evidence about ambiguous failures. A timeout or a lost connection may mean that the destination (a receiver
 * and target) is down, which must not use up attempts, or that it cannot handle this one delivery, which should.
 *
 * The evidence points to delivery A after this sequence: A fails, B starts later and succeeds, and A fails again.
 * Deliveries that are merely in flight when an outage begins never see that sequence. `resolveAmbiguity` makes the
 * decision.
 *
 * The state is per process, and losing it only delays that decision. Times are monotonic.
 */
export class AmbiguousFailures {
  readonly #deliveries = new Map<string, { readonly failures: number; readonly failedAt: number }>();
  /**
   * The destinations that have had an ambiguous failure.
   *
   * - `acceptedAt`: when the latest successful delivery started.
   * - `recoveredAt`: the same, among deliveries that had failed before.
   * - `seemedDownAt`: the latest certain outage, or failure of a delivery's first try.
   */
  readonly #destinations = new Map<string, { acceptedAt: number; recoveredAt: number; seemedDownAt: number }>();

  onSucceeded(delivery: ClaimedDelivery, startedAt: number): void {
    if (this.#deliveries.size === 0) return;
    const hasFailed = this.#deliveries.delete(delivery.fence.id);
    const destination = this.#destinations.get(destinationOf(delivery));
    if (destination === undefined) return;
    destination.acceptedAt = Math.max(destination.acceptedAt, startedAt);
    if (hasFailed) destination.recoveredAt = Math.max(destination.recoveredAt, startedAt);
  }

  /** Called for a failure that is certainly an outage. */
  onOutage(delivery: ClaimedDelivery, now: number): void {
    const destination = this.#destinations.get(destinationOf(delivery));
    if (destination) destination.seemedDownAt = now;
  }

  /** Records an ambiguous failure, and returns what has happened at its destination since the delivery last failed. */
  onFailed(delivery: ClaimedDelivery, now: number): Evidence {
    const key = destinationOf(delivery);
    const destination = this.#destinations.get(key) ??
      { acceptedAt: -Infinity, recoveredAt: -Infinity, seemedDownAt: now };
    if (isFirstTry(delivery)) destination.seemedDownAt = now;
    const previous = this.#deliveries.get(delivery.fence.id);
    const failures = (previous?.failures ?? 0) + 1;
    remember(this.#destinations, key, destination);
    remember(this.#deliveries, delivery.fence.id, { failures, failedAt: now });
    const since = previous?.failedAt ?? now;
    const hasAcceptedOthers = destination.acceptedAt > Math.max(since, destination.seemedDownAt);
    return { failures, hasAcceptedOthers, isIntermittent: destination.recoveredAt > since };
  }
}

/** Whether the delivery has never been retried or deferred, by any process: either moves `availableAt`. */
export function isFirstTry({ availableAt, owedSince, dueAt }: ClaimedDelivery): boolean {
  return availableAt <= owedSince || (dueAt !== null && availableAt <= dueAt);
}

function destinationOf({ receiverKey, target }: ClaimedDelivery): string {
  return `${receiverKey}\0${target}`;
}

/** Sets an entry, and evicts the least recently set one if the map is full. */
function remember<T>(entries: Map<string, T>, key: string, value: T): void {
  entries.delete(key);
  entries.set(key, value);
  if (entries.size > MAX_ENTRIES) entries.delete(entries.keys().next().value!);
}
