import { ReceiverTimeout } from "../../errors.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { AttemptSet } from "../attempt/attempt_set.ts";

/**
 * Ends attempts that outlive their timeout. One timer for all, set to the earliest deadline: a timer per delivery
 * would cost more than a short receiver does, and would not end the members of a batch at the same moment.
 */
export class AttemptTimeouts {
  readonly #running = new AttemptSet("timeoutIndex");
  #timer: ReturnType<typeof setTimeout> | undefined;
  #armedFor = Infinity;

  /** Counts the attempt's timeout from the monotonic time `from`. */
  add(attempt: Attempt, from: number): void {
    if (attempt.timeoutMs === null) return;
    attempt.timedFrom = from;
    this.#running.add(attempt);
    if (from + attempt.timeoutMs < this.#armedFor) this.#arm(from + attempt.timeoutMs);
  }

  /** Cancels the attempt's timeout. The timer stays armed for later attempts. */
  delete(attempt: Attempt): void {
    this.#running.delete(attempt);
  }

  /** Awaits something whose time does not count toward the attempts' timeouts. */
  async excluding<R>(attempts: readonly Attempt[], wait: Promise<R>): Promise<R> {
    const pausedAt = performance.now();
    for (const attempt of attempts) this.delete(attempt);
    try {
      return await wait;
    } finally {
      const pausedMs = performance.now() - pausedAt;
      for (const attempt of attempts) if (!attempt.outcome) this.add(attempt, attempt.timedFrom + pausedMs);
    }
  }

  /** Stops the timer. */
  close(): void {
    clearTimeout(this.#timer);
    this.#armedFor = Infinity;
    this.#running.clear();
  }

  #arm(end: number): void {
    clearTimeout(this.#timer);
    this.#armedFor = end;
    this.#timer = setTimeout(() => this.#expire(), Math.max(0, end - performance.now()));
  }

  #expire(): void {
    this.#armedFor = Infinity;
    const now = performance.now();
    let next = Infinity;
    for (const attempt of this.#running) {
      const endsAt = attempt.timedFrom + attempt.timeoutMs!;
      // Timers may fire a fraction of a millisecond early.
      if (endsAt > now + 1) {
        next = Math.min(next, endsAt);
        continue;
      }
      this.#running.delete(attempt);
      const reason = new ReceiverTimeout(attempt.delivery.receiverKey, attempt.timeoutMs!);
      attempt.interrupt({ kind: "timeout", reason });
    }
    if (next < this.#armedFor) this.#arm(next);
  }
}
