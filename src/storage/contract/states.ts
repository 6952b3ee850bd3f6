/**
 * The delivery state machine. The storage tests check every transition, and the chart in docs/concepts.md is generated
 * from this table.
 */

/** A delivery's status. `claimed` is never stored: it is an owed row under a live lease. */
export type Status = "pending" | "claimed" | "succeeded" | "failed" | "dead" | "orphaned" | "cancelled";

/** Statuses of unfinished deliveries. */
export const OWED: readonly Status[] = ["pending", "failed", "claimed"];

/** Final statuses. */
export const SETTLED: readonly Status[] = ["succeeded", "dead", "orphaned", "cancelled"];

/** A valid state transition. */
export interface Move {
  /** The status before; `(none)` for a row that does not exist yet. */
  readonly from: Status | "(none)";
  /** The trigger. */
  readonly action: string;
  /** The status after. */
  readonly to: Status;
}

/** Every valid transition. Anything else leaves the row unchanged. */
export const MOVES: readonly Move[] = [
  { from: "(none)", action: "fire", to: "pending" },
  { from: "pending", action: "claim", to: "claimed" },
  { from: "failed", action: "claim", to: "claimed" },
  { from: "claimed", action: "claim (lease lapsed)", to: "claimed" },
  { from: "claimed", action: "success", to: "succeeded" },
  { from: "claimed", action: "failure, attempts left", to: "failed" },
  { from: "claimed", action: "failure, budget spent", to: "dead" },
  { from: "claimed", action: "failure for good", to: "dead" },
  { from: "claimed", action: "deferral", to: "failed" },
  { from: "claimed", action: "deferral after the bound", to: "dead" },
  { from: "claimed", action: "not due yet", to: "pending" },
  { from: "claimed", action: "no longer needed", to: "cancelled" },
  { from: "claimed", action: "undecodable payload", to: "dead" },
  { from: "claimed", action: "too many lapses", to: "dead" },
  { from: "claimed", action: "receiver unknown", to: "orphaned" },
  { from: "claimed", action: "hand back", to: "pending" },
  { from: "claimed", action: "hand back (has failed before)", to: "failed" },
  { from: "claimed", action: "take (by a task)", to: "claimed" },
  { from: "pending", action: "cancel", to: "cancelled" },
  { from: "failed", action: "cancel", to: "cancelled" },
  { from: "claimed", action: "cancel (lease lapsed)", to: "cancelled" },
  { from: "claimed", action: "cancel (no success follows)", to: "cancelled" },
  { from: "dead", action: "cancel", to: "cancelled" },
  { from: "orphaned", action: "cancel", to: "cancelled" },
  { from: "dead", action: "dismiss", to: "cancelled" },
  { from: "orphaned", action: "dismiss", to: "cancelled" },
  { from: "dead", action: "requeue", to: "pending" },
  { from: "orphaned", action: "receiver listed again", to: "pending" },
  { from: "succeeded", action: "replay", to: "pending" },
  { from: "dead", action: "replay", to: "pending" },
  { from: "orphaned", action: "replay", to: "pending" },
  { from: "cancelled", action: "replay", to: "pending" },
];

/** Unsuccessful final statuses, which only an operator can change. */
export type EndedStatus = "dead" | "orphaned" | "cancelled";
