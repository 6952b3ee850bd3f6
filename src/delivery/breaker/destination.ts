/** A destination is what the breaker judges as up or down: a receiver, or one of its fan-out targets. */
import type { ClaimedDelivery } from "../../storage/contract/records.ts";

/** How many targets of a receiver are remembered. A forgotten one is treated as new. */
export const MAX_TARGETS = 10_000;

/** Whether the delivery has never been retried or deferred, by any process: either moves `availableAt`. */
export function isFirstTry({ availableAt, owedSince, dueAt }: ClaimedDelivery): boolean {
  return availableAt <= owedSince || (dueAt !== null && availableAt <= dueAt);
}

/** Identifies the delivery's receiver and target. */
export function destinationOf({ receiverKey, target }: ClaimedDelivery): string {
  return `${receiverKey}\0${target}`;
}
