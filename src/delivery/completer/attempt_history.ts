import type { Core } from "../../core.ts";
import { errorDetail } from "../../retry/error_detail.ts";
import { type Mask, type Masked, maskOf, storedPrivateValues, withMask } from "../../retry/private_values.ts";
import type { NewFailure } from "../../storage/failures.ts";
import type { Settlement } from "../../storage/settlement.ts";
import type { Attempt } from "../attempt/attempt.ts";

const OUTCOMES = { retryAt: "failed", deferredUntil: "deferred", dead: "dead" } as const;

/** One mask per batch, because its error may quote any member's payload. */
const masks = new WeakMap<readonly Attempt[], Mask>();

/** Adds a history entry to the settlement of an attempt that failed, and masks private values. */
export function withHistoryEntry(core: Core, attempt: Attempt, settlement: Settlement): Masked<Settlement> {
  const { outcome, startedAt } = attempt;
  if (outcome?.kind !== "failed" && outcome?.kind !== "undecodable") return settlement;
  if (settlement.kind === "cancelled") return withMask(settlement, maskFor(core, attempt));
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
  return withMask({ ...settlement, failure }, maskFor(core, attempt));
}

function maskFor(core: Core, attempt: Attempt): Mask {
  const attempts = attempt.batch?.running.includes(attempt) ? attempt.batch.running : [attempt];
  if (!masks.has(attempts)) {
    masks.set(attempts, maskOf(attempts.flatMap((one) => storedPrivateValues(core.registry, one.delivery.event))));
  }
  return masks.get(attempts)!;
}
