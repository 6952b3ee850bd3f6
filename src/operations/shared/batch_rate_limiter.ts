import type { Clock } from "../../util/clock.ts";
import { BATCH_ROWS } from "./filters.ts";

/** Limits rows per second by the outbox's clock. */
export class BatchRateLimiter {
  /** The maximum batch size, never more than one second's allowance. */
  readonly batch: number;
  readonly #clock: Clock;
  readonly #rate: number;
  #next = -Infinity;

  /** Without a rate it never waits. */
  constructor(clock: Clock, rate: number | undefined) {
    this.#clock = clock;
    this.#rate = rate ?? Infinity;
    this.batch = Math.min(BATCH_ROWS, this.#rate);
  }

  /**
   * Waits until the next batch is allowed, then runs `work`, which returns its row count.
   *
   * @throws the signal's reason when it aborts first
   */
  async next(work: () => Promise<number>, signal: AbortSignal | undefined): Promise<number> {
    const wait = this.#next - this.#clock.monotonic();
    if (wait > 0) await this.#clock.sleep(wait, signal);
    signal?.throwIfAborted();
    const began = this.#clock.monotonic();
    const rows = await work();
    this.#next = began + rows / this.#rate * 1000;
    return rows;
  }
}
