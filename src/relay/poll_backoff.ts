// A due row is briefly unclaimable while another relay claims it.
const SHORTEST_SLEEP_MS = 10;

/**
 * Computes how long a relay sleeps after an empty claim: until the next row is due, but at most one poll interval. If a
 * row is due already, another transaction has probably locked it. So that the relay does not spin, it then sleeps 10
 * ms, 20 ms, 40 ms and so on, up to the poll interval.
 */
export class PollBackoff {
  readonly #pollMs: number;
  #backoffMs = SHORTEST_SLEEP_MS;

  constructor(pollMs: number) {
    this.#pollMs = pollMs;
  }

  /** Called after rows were claimed or the relay was woken. */
  reset(): void {
    this.#backoffMs = SHORTEST_SLEEP_MS;
  }

  /** @param dueMs how long until the next row is due; null for none */
  sleepMs(dueMs: number | null): number {
    if (dueMs === null) return this.#pollMs;
    if (dueMs > 0) return Math.min(this.#pollMs, Math.max(dueMs, SHORTEST_SLEEP_MS));
    const ms = Math.min(this.#pollMs, this.#backoffMs);
    this.#backoffMs = ms * 2;
    return ms;
  }
}
