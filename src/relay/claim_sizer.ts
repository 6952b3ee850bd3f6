/** A grown claim holds about as many rows as the relay delivers in this time, so that none waits long in its queue. */
const CLAIM_SPAN_MS = 50;
/** A single fast claim may only have filled idle slots. */
const MAX_GROWTH = 4;

/** Sizes a relay's claims from its delivery rate. Larger claims spread each query's fixed cost over more rows. */
export class ClaimSizer {
  /** The most rows that the next claim may take. */
  size: number;
  readonly #min: number;
  readonly #max: number;
  #claimedAt = -Infinity;

  constructor(min: number, max: number) {
    this.size = this.#min = min;
    this.#max = max;
  }

  /** Called with each claim's number of rows and the monotonic time. The size grows in steps, and drops at once. */
  onClaimed(rows: number, now: number): void {
    const rowsInSpan = Math.floor(rows * CLAIM_SPAN_MS / Math.max(now - this.#claimedAt, 1));
    this.#claimedAt = now;
    this.size = Math.max(this.#min, Math.min(rowsInSpan, MAX_GROWTH * rows, this.#max));
  }
}
