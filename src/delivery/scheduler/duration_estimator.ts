/** How many samples are kept for each receiver. */
const RUNS = 20;
// Samples expire, so that one slow run does not exclude a receiver forever.
const RECENT_MS = 15 * 60_000;

/**
 * Estimates receivers' run times from their recent runs in this process. `deliverPending` uses it to avoid starting a
 * delivery that would overrun its `deadline`.
 */
export class DurationEstimator {
  readonly #now: () => number;
  readonly #runs = new Map<string, { readonly at: number; readonly ms: number }[]>();

  constructor(now: () => number) {
    this.#now = now;
  }

  note(receiverKey: string, ms: number): void {
    const runs = this.#runs.get(receiverKey) ?? [];
    if (runs.length === 0) this.#runs.set(receiverKey, runs);
    runs.push({ at: this.#now(), ms });
    if (runs.length > RUNS) runs.shift();
  }

  /** The 95th percentile of recent run times, in milliseconds; 0 without samples. */
  expectedMs(receiverKey: string): number {
    const since = this.#now() - RECENT_MS;
    const recent = (this.#runs.get(receiverKey) ?? []).filter(({ at }) => at >= since).map(({ ms }) => ms);
    recent.sort((one, other) => one - other);
    return recent[Math.ceil(recent.length * 0.95) - 1] ?? 0;
  }
}
