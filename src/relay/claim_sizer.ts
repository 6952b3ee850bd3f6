/** A grown claim holds about as many rows as the relay starts in this time, so that none waits long in its queue. */
const CLAIM_SPAN_MS = 50;
/** A single fast claim may only have filled idle slots. */
const MAX_GROWTH = 4;
/** A claim's byte limit counts only payloads, but long targets also take memory and room in a server's reply. */
const MAX_TARGET_CHARACTERS = 1_000_000;

/** How far the relay has got with its earlier claims. */
export interface ClaimProgress {
  /** How many attempts have ever started. */
  readonly started: number;
  /** How many attempts are queued, running or being recorded. */
  readonly unfinishedCount: number;
}

/** Sizes a relay's claims from its delivery rate. Larger claims spread each query's fixed cost over more rows. */
export class ClaimSizer {
  /** The most rows that the next claim may take. */
  size: number;
  readonly #min: number;
  readonly #max: number;
  #claimedAt = -Infinity;
  #started = 0;

  constructor(min: number, max: number) {
    this.size = this.#min = min;
    this.#max = max;
  }

  /** Called before a claim's rows are queued, with the monotonic time. The size grows in steps, and drops at once. */
  onClaimed(rows: readonly { readonly target: string }[], progress: ClaimProgress, now: number): void {
    const startsInSpan = (progress.started - this.#started) * CLAIM_SPAN_MS / Math.max(now - this.#claimedAt, 1);
    this.#started = progress.started;
    this.#claimedAt = now;
    // Outcomes are written in groups of the maximum size, so they catch up only while claims are smaller.
    if (progress.unfinishedCount > 2 * this.#max) return this.reset();
    const characters = rows.reduce((sum, { target }) => sum + target.length, 1);
    const growth = Math.min(MAX_GROWTH, MAX_TARGET_CHARACTERS / characters);
    this.size = Math.max(this.#min, Math.floor(Math.min(startsInSpan, growth * rows.length, this.#max)));
  }

  /** Leaves time without queued rows out of the rate. Otherwise a slow query would make the next claims smaller. */
  onStarved(ms: number): void {
    this.#claimedAt += ms;
  }

  /** Returns to the minimum size. */
  reset(): void {
    this.size = this.#min;
  }
}
