/** A smaller sample says little about the queue. A smaller claim also means that its handlers are the bottleneck. */
const MIN_ROWS = 32;
const MIN_SINGLE_SHARE = 0.9;
/** Bounds on a run of ordinary claims. A claim by target follows, so that the sweep goes on. */
const MAX_CLAIMS = 32;
const MAX_RUN_MS = 250;
/** How long claims stay by target after a run met targets' backlogs, or rows that could not start. */
const RETRY_MS = 1_000;

type Rows = readonly { readonly target: string }[];

/**
 * Detects a queue in which nearly every target has a single due row. Oldest first is then fair already, and the ordinary
 * claim is much cheaper than a sweep and a probe per row. Distinct targets within a claim are not enough: a new target
 * would wait for the backlogs of thousands of others. Times are monotonic.
 */
export class SpreadQueue {
  #hasSingleRows = false;
  /** The targets that the current run has claimed. */
  readonly #claimed = new Set<string>();
  #claimsLeft = 0;
  #endsAt = -Infinity;
  #retryAt = -Infinity;

  /** Whether the next claim may ignore targets. */
  isActive(now: number): boolean {
    return this.#claimsLeft > 0 && now < this.#endsAt;
  }

  /** Called with the due targets of a sweep's step. They are in the order of their digests, so a fair sample. */
  onSwept(targets: readonly { readonly hasMore: boolean }[]): void {
    if (targets.length < MIN_ROWS) return;
    this.#hasSingleRows = targets.filter(({ hasMore }) => !hasMore).length >= MIN_SINGLE_SHARE * targets.length;
  }

  /** Called after a claim by target during which no target was held. */
  onClaimedByTarget(rows: Rows, now: number): void {
    this.#claimed.clear();
    if (!this.#hasSingleRows || now < this.#retryAt || !this.#addIfNew(rows)) return;
    this.#claimsLeft = MAX_CLAIMS;
    this.#endsAt = now + MAX_RUN_MS;
  }

  /** Called with the receiver's rows after an ordinary claim. */
  onClaimed(rows: Rows, now: number): void {
    if (this.#claimsLeft > 0 && this.#addIfNew(rows)) this.#claimsLeft--;
    else this.stop(now);
  }

  stop(now: number): void {
    this.#claimsLeft = 0;
    this.#retryAt = now + RETRY_MS;
  }

  /** Returns whether nearly every row has a target that the run has not met. */
  #addIfNew(rows: Rows): boolean {
    const before = this.#claimed.size;
    for (const { target } of rows) this.#claimed.add(target);
    return rows.length >= MIN_ROWS && this.#claimed.size - before >= MIN_SINGLE_SHARE * rows.length;
  }
}
