import type { Fence } from "../../storage/contract/settlement.ts";
import { claimKey, latestClaims } from "../../storage/sql/settle.ts";
import type { Renewal } from "../../storage/contract/backend.ts";
import { describeDuration } from "../../util/duration.ts";
import { realSleep } from "../../util/clock.ts";
import { errorType, logger } from "../../util/log.ts";
import type { WriteOutage } from "../../util/write_outage.ts";
import { AttemptSet } from "./attempt_set.ts";

const log = logger(["delivery"]);

/** The delay before repeating a renewal that failed, or that found a row locked. */
const RETRY_MS = 100;

/** The least time for which a busy claim is kept. After an outage, its lease may have expired before the lock began. */
const MIN_BUSY_MS = 1_000;

/** A claim on a delivery or on a consumer's message. */
export interface HeldLease {
  readonly fence: Fence;
  readonly leaseMs: number;
  /** Whether a transaction has locked the row, which protects the claim and makes renewals skip it. */
  readonly isLocked: boolean;
  /** Set once the work has ended, and only its outcome remains to be written. */
  readonly outcome?: unknown;
  /** Monotonic time of the claim or the last renewal. */
  renewedAt: number;
  /** Whether the row is leased for a task queue, where it waits unstarted. */
  isParked: boolean;
  /** The length of that lease, which replaces `leaseMs` in renewals. */
  parkedMs?: number | undefined;
  /** Its position in the renewer's `AttemptSet`. */
  leaseIndex: number;
  /** Called when another worker may hold the row. */
  onLost(): void;
}

/** Extends leases in the database, and returns the ids that count as renewed. For `onBusy`, see `Backend.renew`. */
export type Renew = (renewals: readonly Renewal[], onBusy: (id: string) => void) => Promise<Set<string>>;

/**
 * Keeps the claims of a relay or consumer alive. A claim is a lease: if it lapses, any worker may claim the row again.
 * When a third of any lease has passed, one statement renews them all, and `onLost` is called for each claim that this
 * worker no longer holds.
 *
 * Renewal runs outside handlers' transactions, so a slow handler keeps its row while a crashed process loses it
 * quickly. It continues until the outcome is written, however long that write has to wait.
 *
 * A renewal skips a row that someone else has locked, as another relay's claim does for a moment. Our own claim is then
 * "busy", not lost: its renewal is repeated until its lease expires, and for at least `MIN_BUSY_MS`.
 */
export class LeaseRenewer {
  readonly #send: Renew;
  readonly #outage: WriteOutage | undefined;
  readonly #held = new AttemptSet<"leaseIndex", HeldLease>("leaseIndex");
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Monotonic time for which the timer is set; Infinity if it is not set. */
  #armedFor = Infinity;
  #renewing: Promise<boolean> | undefined;
  /** Whether a renewal has failed, and the outage that it began has not ended. */
  #failing = false;
  /** The claims that the latest renewal found busy, each with the monotonic time at which it is given up. */
  #busyUntil: ReadonlyMap<HeldLease, number> = new Map();

  /** @param outage learns of failed renewals, so that the worker does not claim its own lapsed rows again */
  constructor(send: Renew, outage?: WriteOutage) {
    this.#send = send;
    this.#outage = outage;
  }

  /** Starts renewing claims made no earlier than the monotonic time `claimedAt`. */
  add(leases: readonly HeldLease[], claimedAt: number): void {
    for (const lease of leases) {
      if (this.#held.has(lease)) continue;
      lease.renewedAt = claimedAt;
      this.#held.add(lease);
      const due = claimedAt + lease.leaseMs / 3;
      if (due < this.#armedFor) this.#arm(due);
    }
  }

  /** Stops renewing a claim. Its lease lapses unless an outcome is recorded. */
  delete(lease: HeldLease): void {
    this.#held.delete(lease);
    // No later renewal would notice the end of the outage.
    if (this.#failing && this.#held.size === 0) this.#outage?.clear(this);
  }

  /**
   * Renews a nearly expired lease before its handler starts. A blocked event loop or an outage can delay renewals.
   * Returns a promise only if that is needed.
   */
  ensureLive(lease: HeldLease): Promise<unknown> | void {
    if (this.#held.has(lease) && performance.now() - lease.renewedAt >= lease.leaseMs * 0.8) {
      return this.#renewWhileBusy(lease);
    }
  }

  /**
   * Renews a claim as parked (not started) for a task queue. Concurrent calls share one renewal. Waits while the claim
   * is busy, unless its attempt ends.
   *
   * @param forMs how long the row may stay in the queue
   * @returns whether this worker still holds the claim
   * @throws {Error} if the renewal query fails
   */
  async park(lease: HeldLease, forMs: number): Promise<boolean> {
    lease.isParked = true;
    lease.parkedMs = forMs;
    if (!await this.#renewWhileBusy(lease)) {
      throw new Error("Cannot hand a delivery over: its lease could not be renewed");
    }
    return this.#held.has(lease);
  }

  /** Stops renewing. */
  close(): void {
    clearTimeout(this.#timer);
    this.#armedFor = Infinity;
    this.#held.clear();
  }

  #arm(due: number): void {
    clearTimeout(this.#timer);
    this.#armedFor = due;
    // A claim that waited for a lock is overdue from the start, which says nothing about the event loop.
    const now = performance.now();
    const firesAt = Math.max(due, now);
    this.#timer = setTimeout(() => void this.#onTimer(firesAt), firesAt - now);
  }

  async #onTimer(due: number): Promise<void> {
    this.#armedFor = Infinity;
    const late = performance.now() - due;
    for (const lease of this.#held) {
      if (late < lease.leaseMs / 2) continue;
      log.warn(
        "the event loop was blocked for {duration}, half of a lease: claims lapse when receivers do not yield, or " +
          "when the process is frozen; on a serverless host, set afterCommit to the host's waitUntil",
        { late: Math.round(late), duration: describeDuration(late) },
      );
      break;
    }
    await this.#renew();
    let next = Infinity;
    for (const { renewedAt, leaseMs } of this.#held) next = Math.min(next, renewedAt + leaseMs / 3);
    if (next < this.#armedFor) this.#arm(Math.max(next, performance.now() + RETRY_MS));
  }

  /** Renews until this claim is renewed, lost or has an outcome. Resolves to false if a query fails first. */
  async #renewWhileBusy(lease: HeldLease): Promise<boolean> {
    // A running renewal may have been sent before this claim was added or parked.
    await this.#renewing;
    while (await this.#renew()) {
      if (!this.#busyUntil.has(lease) || !this.#held.has(lease) || lease.outcome) return true;
      await realSleep(RETRY_MS);
    }
    return false;
  }

  /** Resolves to whether the query succeeded. */
  #renew(): Promise<boolean> {
    this.#renewing ??= this.#renewAll().finally(() => this.#renewing = undefined);
    return this.#renewing;
  }

  async #renewAll(): Promise<boolean> {
    this.#endSuperseded();
    const startedAt = performance.now();
    const leases = this.#leasesToRenew(startedAt);
    if (leases.length === 0) return true;
    const renewals = leases.map(({ fence, leaseMs, isParked, parkedMs }) => ({
      fence,
      leaseMs: parkedMs ?? leaseMs,
      parked: isParked,
    }));
    const busy = new Set<string>();
    let renewed: Set<string>;
    try {
      renewed = await this.#send(renewals, (id) => busy.add(id));
    } catch (error) {
      // Logged once per outage.
      if (!this.#failing) {
        log.warn("could not renew {count} leases ({error}); they are renewed as soon as the database answers", {
          count: leases.length,
          error: errorType(error),
        });
      }
      this.#failing = true;
      this.#busyUntil = new Map();
      if (this.#held.size > 0) this.#outage?.report(this, error);
      return false;
    }
    const busyUntil = new Map<HeldLease, number>();
    for (const lease of leases) {
      if (!this.#held.has(lease)) continue;
      const giveUpAt = this.#busyUntil.get(lease) ??
        Math.max(lease.renewedAt + lease.leaseMs, performance.now() + MIN_BUSY_MS);
      if (renewed.has(lease.fence.id) || lease.isLocked) lease.renewedAt = startedAt;
      else if (busy.has(lease.fence.id) && startedAt < giveUpAt) busyUntil.set(lease, giveUpAt);
      // Recording an outcome may have ended the claim. That write finds out whether the claim was lost.
      else if (lease.outcome) lease.renewedAt = startedAt;
      else this.#lost(lease);
    }
    this.#busyUntil = busyUntil;
    if (this.#failing) this.#endOutageUnlessLapsed();
    return true;
  }

  #leasesToRenew(now: number): HeldLease[] {
    // Only an answer can end an outage, so there must be something to send.
    if (this.#failing) return [...this.#held];
    // A renewal would contend with an outcome's write for the row, so such a lease is left out until it nearly needs
    // one. A busy claim's retries come ten times a second, so they leave out every fresh lease that is not parked.
    const isRetry = this.#busyUntil.size > 0;
    return [...this.#held].filter(({ outcome, isParked, renewedAt, leaseMs }) => {
      const mayWait = outcome || (isRetry && !isParked);
      return !mayWait || now - renewedAt >= leaseMs / 4;
    });
  }

  /** While a busy claim's lease has lapsed, the worker could claim that row again and repeat its work. */
  #endOutageUnlessLapsed(): void {
    const now = performance.now();
    if (this.#busyUntil.keys().some(({ renewedAt, leaseMs }) => now >= renewedAt + leaseMs)) return;
    this.#failing = false;
    this.#outage?.clear(this);
  }

  /**
   * If this process has claimed a row twice, because the first lease lapsed, marks the older claim as lost. A renewal
   * reports only row ids, so both claims would otherwise appear to be held.
   */
  #endSuperseded(): void {
    const claims = [...this.#held];
    const latest = latestClaims(claims);
    if (latest === claims) return;
    const kept = new Set(latest.map(({ fence }) => claimKey(fence)));
    for (const lease of claims) if (!kept.has(claimKey(lease.fence))) this.#lost(lease);
  }

  #lost(lease: HeldLease): void {
    this.#held.delete(lease);
    lease.onLost();
  }
}
