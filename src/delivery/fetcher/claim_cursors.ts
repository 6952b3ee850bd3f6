import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import type { Position } from "../../storage/contract/backend.ts";

/** A slower claim has probably scanned many dead index entries. */
const SLOW_MS = 2;

/** The gap after a slow full scan is this many times its duration, so that such scans take about 5% of the time. */
const FULL_SCAN_RATIO = 20;

/** Full scans slower than this move to the background. */
const BACKGROUND_THRESHOLD_MS = 100;

/** Background scans take at most a fifth of the time, unless the gap between them would exceed the maximum. */
const BACKGROUND_SCAN_RATIO = 5;
const MAX_BACKGROUND_INTERVAL_MS = 60_000;

/** Rows that became due within this window are always scanned, because they may have committed late. */
const LOOKBACK_MICROS = 1_000_000n;

/**
 * Tracks where claims resume in each receiver's queue. Postgres keeps settled rows in the index until vacuum, which an
 * open snapshot (a backup, a long transaction) blocks. Every claim would scan those entries and other workers' leased
 * rows. Once claims are slow they resume from a cursor, and an occasional full scan finds rows that committed late,
 * lapsed or were released elsewhere. `MissedRowScanner` runs very slow full scans in the background.
 *
 * For example, after a claim from the start of the queue (a full scan) that took 10 ms, claims use the cursors for the
 * next 200 ms, or for `scanIntervalMs` if that is shorter. While full scans take under 2 ms, every claim is one.
 */
export class ClaimCursors {
  readonly #scanIntervalMs: number;
  readonly #positions = new Map<string, Position>();
  /** Rewinds since the last claim began, which that claim must not undo. */
  readonly #rewinds = new Map<string, bigint>();
  /** Receivers that the last full scan left out, being busy or at a limit. Their next claim ignores the cursor. */
  #unscanned = new Set<string>();
  /** When the next full scan is due; Infinity during a background scan. */
  #nextFullScanAt = -Infinity;
  #isFullScan = true;
  #scansInBackground = false;
  /** The gap between background scans, derived from the duration of the last one that succeeded. */
  #cooldownMs = 0;

  /** @param scanIntervalMs the longest interval between foreground full scans */
  constructor(scanIntervalMs: number) {
    this.#scanIntervalMs = scanIntervalMs;
  }

  /** Called when a claim starts, with the monotonic time. */
  begin(now: number): void {
    this.#isFullScan = !this.#scansInBackground && now >= this.#nextFullScanAt;
    this.#rewinds.clear();
    if (this.#isFullScan) this.#unscanned = new Set(this.#positions.keys());
  }

  /** Returns whether a background scan is due. If so, the caller must run it and call `endBackgroundScan`. */
  beginBackgroundScan(now: number): boolean {
    if (!this.#scansInBackground || now < this.#nextFullScanAt) return false;
    this.#nextFullScanAt = Infinity;
    return true;
  }

  /** Makes a full scan due. One that began before the outage may wait on a silent connection for minutes. */
  onOutageOver(): void {
    this.#nextFullScanAt = -Infinity;
  }

  /** Start positions for the current claim and next-due query; empty for a full scan. */
  get positions(): ReadonlyMap<string, Position> {
    if (this.#isFullScan) return NONE;
    if (this.#scansInBackground || this.#unscanned.size === 0) return this.#positions;
    return new Map([...this.#positions].filter(([key]) => !this.#unscanned.has(key)));
  }

  /** Advances the cursors after a claim. `rows` must be in due order; `isFull` means that more may be due. */
  advance(receivers: readonly string[], isFull: boolean, rows: readonly ClaimedDelivery[]): void {
    for (const key of receivers) this.#unscanned.delete(key);
    const [first] = rows;
    if (first === undefined) return;
    const horizon = first.claimedNow - LOOKBACK_MICROS;
    const heads = new Map<string, bigint>();
    for (const { receiverKey, availableAt } of rows) {
      if (!heads.has(receiverKey)) heads.set(receiverKey, availableAt);
    }
    for (const key of receivers) {
      // A receiver without rows is known to be empty only if the claim was not full. Advance only to the first row,
      // because later ones may have been skipped while other workers held them.
      const head = heads.get(key) ?? (isFull ? undefined : horizon);
      if (head === undefined) continue;
      this.#positions.set(key, { availableAt: earliest(head, horizon, this.#rewinds.get(key) ?? horizon), id: "0" });
    }
  }

  /** Moves the cursor back to a claimable row. Returns whether claims would have missed it. */
  rewind(receiverKey: string, availableAt: bigint): boolean {
    // Recorded even if the cursor is earlier, because a running claim may advance it.
    this.#rewinds.set(receiverKey, earliest(availableAt, this.#rewinds.get(receiverKey) ?? availableAt));
    const cursor = this.#positions.get(receiverKey);
    if (cursor === undefined || availableAt >= cursor.availableAt) return false;
    this.#positions.set(receiverKey, { availableAt, id: "0" });
    return true;
  }

  /** Called when a claim ends. Schedules the next full scan. */
  end(began: number, now: number): void {
    if (!this.#isFullScan) return;
    const tookMs = now - began;
    this.#scansInBackground = tookMs > BACKGROUND_THRESHOLD_MS;
    this.#nextFullScanAt = tookMs < SLOW_MS ? now : now + Math.min(FULL_SCAN_RATIO * tookMs, this.#scanIntervalMs);
  }

  /**
   * Schedules the next full scan. A scan that failed may have spent its time waiting for a lost connection, so the
   * next one keeps the previous interval and stays in the background.
   */
  endBackgroundScan(began: number, now: number, hasFailed = false): void {
    const tookMs = now - began;
    if (!hasFailed) this.#cooldownMs = Math.min((BACKGROUND_SCAN_RATIO - 1) * tookMs, MAX_BACKGROUND_INTERVAL_MS);
    this.#scansInBackground = hasFailed || tookMs > BACKGROUND_THRESHOLD_MS;
    this.#nextFullScanAt = now + Math.max(this.#scanIntervalMs, this.#cooldownMs);
  }

  /** Milliseconds until the next full scan; null if the last claim was one. */
  nextFullScanMs(now: number): number | null {
    return this.#isFullScan ? null : Math.max(0, this.#nextFullScanAt - now);
  }
}

const NONE: ReadonlyMap<string, Position> = new Map();

function earliest(...times: bigint[]): bigint {
  return times.reduce((one, other) => other < one ? other : one);
}
