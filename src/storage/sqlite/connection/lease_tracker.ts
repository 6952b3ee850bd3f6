import type { Renewal } from "../../contract/backend.ts";
import type { Fence } from "../../contract/settlement.ts";
import { claimKey } from "../../sql/settle.ts";
import { realTimers } from "../../../util/clock.ts";

/**
 * No other process can renew a lease while a transaction is open. One that lasts longer than this could make short
 * leases expire, so its commit extends them.
 */
export const LONG_TRANSACTION_MS = 1_000;

interface TrackedLease {
  readonly fence: Fence;
  readonly leaseMs: number;
  /** When the claim was made or its renewal last requested. */
  requestedAt: number;
  /** When the lease was last extended in the database. */
  renewedAt: number;
  /** The number of renewals waiting in the write queue. */
  waiting: number;
}

/**
 * Tracks this process's leases so that commits can renew them. An open transaction locks the whole file and blocks
 * renewals, so another process could claim the lapsed rows right after the commit. To prevent that, each commit also
 * renews every lease that is more than a third used.
 */
export class LeaseTracker {
  /** Keyed by `claimKey`. */
  readonly #held = new Map<string, TrackedLease>();
  /** No lease needs renewal before this time. */
  #nextRenewalAt = Infinity;

  /** Starts tracking a claim. */
  claimed(fence: Fence, leaseMs: number): void {
    const now = realTimers.now();
    this.#held.set(claimKey(fence), { fence, leaseMs, requestedAt: now, renewedAt: now, waiting: 0 });
    this.#nextRenewalAt = Math.min(this.#nextRenewalAt, now + leaseMs / 3);
  }

  /** Records that a worker asked for renewals, which may queue. Call the result with the renewed `claimKey`s. */
  requested(renewals: readonly Renewal[]): (renewed: ReadonlySet<string>) => void {
    const waiting: TrackedLease[] = [];
    for (const { fence, leaseMs } of renewals) {
      if (this.#held.get(claimKey(fence))?.leaseMs !== leaseMs) this.claimed(fence, leaseMs);
      const held = this.#held.get(claimKey(fence))!;
      held.requestedAt = realTimers.now();
      held.waiting += 1;
      waiting.push(held);
    }
    return (renewed) => {
      for (const held of waiting) {
        held.waiting -= 1;
        held.requestedAt = realTimers.now();
        if (renewed.has(claimKey(held.fence))) held.renewedAt = realTimers.now();
        else this.ended(held.fence);
      }
    };
  }

  /** Stops tracking a claim that was settled, released or lost, unless a renewal of it is still queued. */
  ended(fence: Fence): void {
    const key = claimKey(fence);
    if (this.#held.get(key)?.waiting === 0) this.#held.delete(key);
  }

  /**
   * Returns the leases to renew in a transaction that began at `since`. A worker that had by then not asked for a
   * renewal for a whole lease has stopped. Its claim is forgotten, so that it lapses.
   */
  due(since: number): Renewal[] {
    const now = realTimers.now();
    if (now < this.#nextRenewalAt) return [];
    this.#nextRenewalAt = Infinity;
    const due: Renewal[] = [];
    for (const [key, held] of this.#held) {
      if (held.waiting === 0 && held.requestedAt + held.leaseMs < since) {
        this.#held.delete(key);
      } else if (now - held.renewedAt >= held.leaseMs / 3) {
        due.push(held);
      }
    }
    this.#updateNextRenewal();
    return due;
  }

  /** Records a commit's renewals. Claims in `sent` but not in `renewedKeys` were lost. */
  renewed(sent: readonly Renewal[], renewedKeys: ReadonlySet<string>): void {
    for (const { fence } of sent) {
      const key = claimKey(fence);
      const held = this.#held.get(key);
      if (!held) continue;
      if (renewedKeys.has(key)) held.renewedAt = realTimers.now();
      else this.ended(fence);
    }
    this.#updateNextRenewal();
  }

  #updateNextRenewal(): void {
    for (const held of this.#held.values()) {
      this.#nextRenewalAt = Math.min(this.#nextRenewalAt, held.renewedAt + held.leaseMs / 3);
    }
  }
}
