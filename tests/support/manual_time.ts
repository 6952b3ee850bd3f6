/**
 * Expires timeouts in tests that use a real database or socket, whose drivers cannot run in virtual time.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers";
import { MIGRATION_DEADLINE_MS } from "../../src/storage/connection/deadline.ts";
import { rearmSharedTimer, startTimer } from "../../src/util/shared_timer.ts";
import { followSource, moveClock } from "./monotonic_clock.ts";
import { takeTime, turn, waitFor } from "./wait_for.ts";

/** Longer than any test, and shorter than the default timeout, so that the earliest deadline is this one. */
const TIMEOUT_MS = 240_000;

/** A timeout that expires only when the test says so. Pass `duration` to the option under test. */
export class ManualTimeout implements Disposable {
  readonly duration = { milliseconds: TIMEOUT_MS };
  readonly #real = { setTimeout: globalThis.setTimeout, clearTimeout: globalThis.clearTimeout };
  readonly #timers = new Map<ReturnType<typeof setTimeout>, () => void>();

  constructor() {
    const { setTimeout, clearTimeout } = this.#real;
    Object.assign(globalThis, {
      setTimeout: (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
        const timer = setTimeout(run, ms, ...args);
        // The library subtracts the time that has passed since the work began.
        if (ms > TIMEOUT_MS * 0.75 && Math.floor(ms) <= TIMEOUT_MS) {
          this.#timers.set(timer, AsyncLocalStorage.bind(run));
        }
        return timer;
      },
      clearTimeout: (timer: ReturnType<typeof setTimeout>) => {
        this.#timers.delete(timer);
        clearTimeout(timer);
      },
    });
  }

  /** Runs the timers of this duration. Only they see the later time. */
  expire(): void {
    moveClock(TIMEOUT_MS);
    try {
      for (const [timer, run] of [...this.#timers]) {
        if (!this.#timers.delete(timer)) continue;
        this.#real.clearTimeout(timer);
        run();
      }
    } finally {
      moveClock(-TIMEOUT_MS);
    }
  }

  /** Expires the timeout on every turn until `work` ends. */
  async expiring<R>(work: Promise<R>): Promise<R> {
    const ended = work.then(() => true, () => true);
    while (!await Promise.race([ended, turn()])) this.expire();
    return await work;
  }

  /** Stands for work that hangs: never resolves, and expires the timeout on the next turn. */
  readonly hang = (): Promise<never> => new Promise(() => void setImmediate(() => this.expire()));

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#real);
  }
}

/** Stops `performance.now()`, so that the library measures only the time that the test adds. */
export class StoppedClock implements Disposable {
  readonly #stopped = followSource(() => 0);

  advance(ms: number): void {
    moveClock(ms);
  }

  [Symbol.dispose](): void {
    this.#stopped[Symbol.dispose]();
  }
}

/** Moves the clock on by `ms`, and resolves once the statements' deadlines within that time have expired. */
export async function passDeadlines(ms: number): Promise<void> {
  let hasExpired = false;
  startTimer(ms, () => hasExpired = true);
  moveClock(ms);
  rearmSharedTimer();
  await waitFor(() => hasExpired, { what: "the shared timer" });
}

/** Expires the deadline of every waiting statement, every `everyMs`, until `work` ends. */
export async function timingOut<R>(work: Promise<R>, everyMs = 20): Promise<R> {
  const ended = work.then(() => true, () => true);
  while (!await Promise.race([ended, takeTime(everyMs)])) {
    moveClock(MIGRATION_DEADLINE_MS);
    rearmSharedTimer();
  }
  return await work;
}

/**
 * Waits until `work` succeeds after an outage. It may meet connections that are still silent, so each call times out,
 * later than the one before.
 */
export async function recovers(work: () => Promise<unknown>, what: string): Promise<void> {
  let patienceMs = 100;
  await waitFor(() => timingOut(work(), patienceMs *= 2).then(() => true, () => false), { what });
}
