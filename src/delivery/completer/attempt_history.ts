/**
 * Builds the entry that a failed attempt adds to its delivery's failure history, which operators can inspect. The entry
 * is attached to the settlement (the change to the delivery's row), so that both are written together.
 */
import { errorDetail } from "../../retry/error_detail.ts";
import { type Mask, type Masked, maskOf, storedPrivateValues, withMask } from "../../retry/private_values.ts";
import type { NewFailure } from "../../storage/contract/failures.ts";
import type { Settlement } from "../../storage/contract/settlement.ts";
import type { Attempt } from "../attempt/attempt.ts";
import type { Registry } from "../../declaration/registry.ts";

/** The history's name for each kind of settlement that gets an entry. */
const OUTCOMES = { retryAt: "failed", deferredUntil: "deferred", dead: "dead" } as const;

/** One mask per batch, because its error may quote any member's payload. */
const masks = new WeakMap<readonly Attempt[], Mask>();

/** Adds a history entry to the settlement of an attempt that failed, and masks private values. */
export function withHistoryEntry(registry: Registry, attempt: Attempt, settlement: Settlement): Masked<Settlement> {
  const { outcome, startedAt } = attempt;
  if (outcome === undefined || !("error" in outcome)) return settlement;
  if (settlement.kind === "cancelled") return withMask(settlement, maskFor(registry, attempt));
  if (settlement.kind !== "retryAt" && settlement.kind !== "deferredUntil" && settlement.kind !== "dead") {
    return settlement;
  }
  const failure: NewFailure = {
    attempt: attempt.number,
    outcome: OUTCOMES[settlement.kind],
    durationMs: startedAt === undefined ? 0 : Math.round(performance.now() - startedAt),
    worker: attempt.delivery.fence.claimedBy,
    error: errorDetail(outcome.error),
  };
  return withMask({ ...settlement, failure }, maskFor(registry, attempt));
}

/** Returns a function that hides the values of the payload's `private` fields in an error's text. */
function maskFor(registry: Registry, attempt: Attempt): Mask {
  const attempts = attempt.batch?.running.includes(attempt) ? attempt.batch.running : [attempt];
  if (!masks.has(attempts)) {
    masks.set(attempts, maskOf(attempts.flatMap((one) => storedPrivateValues(registry, one.delivery.event))));
  }
  return masks.get(attempts)!;
}
