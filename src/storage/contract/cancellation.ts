/** What relays and cancellations agree on, so that no attempt starts after a cancellation; see `sql/cancellation.ts`. */

/**
 * A relay starts an attempt only this soon after a statement saw its delivery unlocked and not cancelled. A cancellation
 * keeps a claimed delivery locked for as long before it can commit.
 */
export const START_WINDOW_MS = 250;

/**
 * Whether a claim's attempt may start.
 *
 * - `held`: it may.
 * - `cancelled`: a request to cancel the delivery has committed.
 * - `locked`: another transaction has locked the row, and may be cancelling it.
 * - `lost`: the claim no longer holds the row.
 */
export type ClaimState =
  | { readonly kind: "held" | "locked" | "lost" }
  | { readonly kind: "cancelled"; readonly reason: string };
