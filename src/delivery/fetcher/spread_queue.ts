/** A smaller claim says little about the queue, and means that its handlers are the bottleneck. */
const MIN_ROWS = 32;
const MIN_DISTINCT_SHARE = 0.9;
/** Bounds on a run of ordinary claims. A claim by target follows, so that new targets get their turn. */
const MAX_CLAIMS = 32;
const MAX_RUN_MS = 250;
/** How long claims stay by target after a run met one target's backlog, or rows that could not start. */
const RETRY_MS = 1_000;

/**
 * Detects a queue in which nearly every row has a different target. Oldest first is then fair already, and the ordinary
 * claim is much cheaper than a sweep and a probe per row. Times are monotonic.
 */
export class SpreadQueue {
  #claimsLeft = 0;
  #endsAt = -Infinity;
  #retryAt = -Infinity;

  /** Whether the next claim may ignore targets. */
  isActive(now: number): boolean {
    return this.#claimsLeft > 0 && now < this.#endsAt;
  }

  /** Called after a claim by target during which no target was held. */
  onClaimedByTarget(rows: readonly { readonly target: string }[], now: number): void {
    if (now < this.#retryAt || !isSpread(rows)) return;
    this.#claimsLeft = MAX_CLAIMS;
    this.#endsAt = now + MAX_RUN_MS;
  }

  /** Called with the receiver's rows after an ordinary claim. */
  onClaimed(rows: readonly { readonly target: string }[], now: number): void {
    if (isSpread(rows)) this.#claimsLeft--;
    else this.stop(now);
  }

  stop(now: number): void {
    this.#claimsLeft = 0;
    this.#retryAt = now + RETRY_MS;
  }
}

function isSpread(rows: readonly { readonly target: string }[]): boolean {
  return rows.length >= MIN_ROWS && new Set(rows.map(({ target }) => target)).size >= MIN_DISTINCT_SHARE * rows.length;
}
