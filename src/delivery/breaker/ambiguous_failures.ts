import type { Evidence } from "../../retry/decide_settlement.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { destinationOf, isFirstTry } from "./destination.ts";

/** How many deliveries, and how many destinations, are remembered. A forgotten delivery starts again as untried. */
const MAX_ENTRIES = 100_000;

interface Destination {
  /** When the latest successful delivery started. */
  acceptedAt: number;
  /** The same, among deliveries that had failed before. */
  recoveredAt: number;
  /** The latest certain outage, or failure that suggested one. */
  seemedDownAt: number;
}

/**
 * Collects evidence about ambiguous failures. A timeout or a lost connection may mean that the destination (a receiver
 * and target) is down, which must not use up attempts, or that it cannot handle this one delivery, which should. A
 * 429 or 503 without `Retry-After` raises the same question, although it never uses an attempt.
 *
 * The evidence points to delivery A after this sequence: A fails, B starts later and succeeds, and A fails again.
 * Deliveries that are merely in flight when an outage begins never see that sequence.
 *
 * The state is per process, and losing it only delays the verdict. Times are monotonic.
 */
export class AmbiguousFailures {
  readonly #deliveries = new Map<string, { readonly failures: number; readonly failedAt: number }>();
  readonly #destinations = new Map<string, Destination>();

  /**
   * Lets a failure in another process count as evidence, which a short-lived process could otherwise never collect.
   * Call it before `onSucceeded` or `onFailed`. A retry's last failure is unknown here, but preceded its due time.
   */
  adopt(delivery: ClaimedDelivery, claimedAt: number): void {
    const { fence: { id }, claimedNow, availableAt } = delivery;
    this.#destinationOf(delivery, -Infinity);
    if (isFirstTry(delivery) || this.#deliveries.has(id)) return;
    const failedAt = claimedAt - Number(claimedNow - availableAt) / 1000;
    setBounded(this.#deliveries, id, { failures: 1, failedAt }, MAX_ENTRIES);
  }

  onSucceeded(delivery: ClaimedDelivery, startedAt: number): void {
    if (this.#destinations.size === 0) return;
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

  /**
   * Records an ambiguous failure, and returns what has happened at its destination since the delivery last failed.
   *
   * @param seemsDown whether the destination may have gone down, so that its earlier successes prove nothing
   */
  onFailed(delivery: ClaimedDelivery, now: number, seemsDown: boolean = isFirstTry(delivery)): Evidence {
    const destination = this.#destinationOf(delivery, now);
    if (seemsDown) destination.seemedDownAt = now;
    const previous = this.#deliveries.get(delivery.fence.id);
    const failures = (previous?.failures ?? 0) + 1;
    setBounded(this.#deliveries, delivery.fence.id, { failures, failedAt: now }, MAX_ENTRIES);
    const since = previous?.failedAt ?? now;
    const hasAcceptedOthers = destination.acceptedAt > Math.max(since, destination.seemedDownAt);
    return { failures, hasAcceptedOthers, isIntermittent: destination.recoveredAt > since };
  }

  /** Finds the delivery's destination, or adds it with the given `seemedDownAt`. */
  #destinationOf(delivery: ClaimedDelivery, seemedDownAt: number): Destination {
    const key = destinationOf(delivery);
    const destination = this.#destinations.get(key) ?? { acceptedAt: -Infinity, recoveredAt: -Infinity, seemedDownAt };
    setBounded(this.#destinations, key, destination, MAX_ENTRIES);
    return destination;
  }
}
