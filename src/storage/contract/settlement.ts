import type { Instant } from "../../util/instant.ts";
import type { NewFailure } from "./failures.ts";

/**
 * A fencing token that identifies one claim of a row. An outcome is written only if the row still has these values, so
 * a worker whose lease lapsed cannot overwrite the next worker's claim.
 *
 * The database compares `claimedAt` at full precision. It strictly increases per row, so two claims never share a
 * fence, even under a frozen test clock.
 */
export interface Fence {
  /** The delivery's id. */
  readonly id: string;
  /** The worker id plus a nonce that changes on each start. */
  readonly claimedBy: string;
  /** The claim time. */
  readonly claimedAt: Instant;
}

/**
 * The outcome to record for a claimed row, as decided by the retry policy.
 *
 * - `delayMs` is added to the database's clock, so a relay's clock skew has no effect.
 * - `from` replaces that clock in a receiver's transaction, when a test sets the time.
 * - `counted` says whether the outcome uses an attempt.
 * - `failure` is appended to the row's attempt history.
 */
export type Settlement =
  /** With `isForgotten` the row is deleted, and only the event is left. */
  | { readonly kind: "succeeded"; readonly isForgotten?: true }
  /** Failed with attempts left. */
  | {
    readonly kind: "retryAt";
    readonly delayMs: number;
    readonly from?: Instant;
    readonly error: string;
    readonly failure?: NewFailure;
  }
  /** The destination asked for a delay. Does not use an attempt. */
  | {
    readonly kind: "deferredUntil";
    readonly delayMs: number;
    readonly from?: Instant;
    readonly error: string;
    readonly failure?: NewFailure;
  }
  /** The receiver rescheduled it: pending again and due at `until`. Nothing else changes. */
  | { readonly kind: "notYetUntil"; readonly until: Instant }
  | { readonly kind: "dead"; readonly error: string; readonly counted: boolean; readonly failure?: NewFailure }
  /** Not run, and not claimable until the delay has passed. Status, attempts and error are unchanged. */
  | { readonly kind: "postponed"; readonly delayMs: number; readonly from?: Instant }
  | { readonly kind: "orphaned"; readonly error: string }
  /** Its receiver cancelled it, which uses an attempt. Or it did not run, because its event was erased or deleted. */
  | { readonly kind: "cancelled"; readonly error: string; readonly counted?: boolean }
  /** Released unchanged: claimable immediately, at its original queue position. */
  | { readonly kind: "released" };

/** A settlement and the claim under which it is made. */
export interface FencedSettlement {
  /** The claim under which it is made. */
  readonly fence: Fence;
  /** The outcome to record. */
  readonly settlement: Settlement;
}

/**
 * The result of writing a settlement.
 *
 * - `applied`: recorded.
 * - `cancelled`: recorded, but a request to cancel the delivery has decided its status instead.
 * - `lost`: another claim holds the row; nothing changed.
 * - `busy`: the row is locked (our own receiver's transaction is still closing); send it again.
 * - `gone`: the row was deleted.
 * - `already`: this claim was already settled, but the response was lost.
 */
export type Answer = "applied" | "cancelled" | "lost" | "busy" | "gone" | "already";
