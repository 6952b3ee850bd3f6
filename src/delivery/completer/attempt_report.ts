import type { Attempt } from "../attempt/attempt.ts";
import type { AttemptOutcome, AttemptReport } from "../../util/observers.ts";

/**
 * Describes a finished attempt for the outbox's observers, such as metrics: its outcome, how long the delivery was due
 * before it started (its lag), and how long it ran.
 */
export function reportOf(attempt: Attempt): AttemptReport {
  const { claimedAt, startedAt, endedAt } = attempt;
  const { receiverKey, claimedNow, availableAt } = attempt.delivery;
  // Lag adds a database-clock interval (due to claim) to a local one (claim to start), so clock skew has no effect.
  const dueMs = Number(claimedNow - availableAt) / 1000;
  const hasStarted = attempt.context !== undefined && startedAt !== undefined;
  return {
    receiverKey,
    outcome: outcomeOf(attempt),
    lagSeconds: hasStarted ? Math.max(0, dueMs + startedAt - claimedAt) / 1000 : null,
    durationSeconds: hasStarted && endedAt !== undefined ? Math.max(0, endedAt - startedAt) / 1000 : null,
  };
}

const OUTCOMES = {
  succeeded: "succeeded",
  retryAt: "failed",
  deferredUntil: "deferred",
  notYetUntil: "not_yet",
  postponed: "postponed",
  dead: "dead",
  orphaned: "orphaned",
  cancelled: "cancelled",
  released: "released",
} as const;

/** Names the settlement that the retry policy chose, unless this worker did not get to record one. */
function outcomeOf({ outcome, answer, settlement }: Attempt): AttemptOutcome {
  if (outcome?.kind === "enqueued") return "handed_over";
  if (outcome?.kind === "lost" || answer === "lost") return "lost";
  if (answer === "cancelled") return "cancelled";
  // "gone" means that the row was deleted meanwhile.
  if (!settlement || answer === "gone") return "unrecorded";
  return OUTCOMES[settlement.kind];
}
