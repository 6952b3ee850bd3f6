/** A grown claim holds about as many rows as the relay starts in this time, so that none waits long in its queue. */
const CLAIM_SPAN_MS = 50;
/** The most that one claim can multiply the size by. Its rows may have started quickly only because slots were idle. */
const MAX_GROWTH = 4;
/** A claim's byte limit counts only payloads, but long targets also take memory and room in a server's reply. */
const MAX_TARGET_CHARACTERS = 1_000_000;

/**
 * Sizes a relay's claims from its delivery rate. Larger claims spread each query's fixed cost over more rows.
 *
 * For example, if 100 rows started within 25 ms, the next claim takes 200, which should start within `CLAIM_SPAN_MS`.
 */
export class ClaimSizer {
  /** The most rows that the next claim may take. */
  size: number;
  readonly #min: number;
  readonly #max: number;

  constructor(min: number, max: number) {
    this.size = this.#min = min;
    this.#max = max;
  }

  /**
   * Called when `started` of a claim's rows have started within `ms`. The size grows in steps, and drops at once.
   *
   * @param unfinished how many attempts are queued, running or being recorded
   */
  onStarted(rows: readonly { readonly target: string }[], started: number, ms: number, unfinished: number): void {
    // The work that follows a handler and holds no slot has fallen behind, such as recording outcomes or calling
    // `onFailure`. Smaller claims help it to catch up.
    if (unfinished > 3 * this.#max) return this.reset();
    const characters = rows.reduce((sum, { target }) => sum + target.length, 1);
    const growth = Math.min(MAX_GROWTH, MAX_TARGET_CHARACTERS / characters, CLAIM_SPAN_MS / ms);
    this.size = Math.max(this.#min, Math.floor(Math.min(growth * started, this.#max)));
  }

  /** Returns to the minimum size. */
  reset(): void {
    this.size = this.#min;
  }
}
