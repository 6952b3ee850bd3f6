import { scheduler } from "node:timers/promises";
import type { Instant } from "./instant.ts";

/**
 * The library's time source. In production `now` returns undefined, so the database's clock applies; tests supply a
 * time. `monotonic` and `sleep` are local to the process.
 */
export interface Clock {
  /** The time for the next statement, or undefined for the database's clock. */
  now(): Instant | undefined;
  /** Monotonic time in milliseconds. */
  monotonic(): number;
  /** Resolves after `ms`, or early when the signal aborts. Never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** The production clock. Reads the global timers on each call, so fake timers can drive it. */
export const systemClock: Clock = {
  now: () => undefined,
  monotonic: () => performance.now(),
  sleep: (ms, signal) => sleepBy(globalThis, ms, signal),
};

/** A source of timeouts. */
export interface Timers {
  setTimeout(onTimeout: () => void, ms: number): unknown;
  clearTimeout(timer: unknown): void;
}

/** Timeouts and monotonic time that an application's fake timers do not affect. */
export interface RealTimers extends Pick<typeof globalThis, "setTimeout" | "clearTimeout"> {
  /** Monotonic time in milliseconds. */
  now(): number;
  /** Resolves in the next turn of the event loop. */
  nextTurn(): Promise<void>;
  /** Resolves once the runtime has polled for signals and I/O, or sooner if other work keeps the event loop busy. */
  nextPoll(): Promise<void>;
}

/** While it has work ready, Deno polls for signals and I/O only once in 61 turns. */
const TURNS_PER_POLL = 64;
/** That many empty turns take less than a millisecond. Turns that hold other work are not worth waiting for. */
const MAX_POLL_WAIT_MS = 5;

/**
 * Captured before an application's test can install fake timers, because database connections, locks and the event loop
 * run in real time. Read its members at each use: owed's own tests replace them to run in virtual time.
 */
export const realTimers: RealTimers = {
  setTimeout: globalThis.setTimeout.bind(globalThis),
  clearTimeout: globalThis.clearTimeout.bind(globalThis),
  now: performance.now.bind(performance),
  // Fake timers replace every form of `setImmediate`, perhaps before this module loads, but leave this equivalent alone.
  nextTurn: scheduler.yield.bind(scheduler),
  // A timeout would let the runtime poll too, but never ends if fake timers were installed before this module loaded.
  async nextPoll(): Promise<void> {
    // Work already under way fills the first turn, so that turn does not count towards the limit.
    await realTimers.nextTurn();
    const until = realTimers.now() + MAX_POLL_WAIT_MS;
    for (let turn = 0; turn < TURNS_PER_POLL && realTimers.now() < until; turn++) await realTimers.nextTurn();
  },
};

/** Sleeps in real time even under fake timers, for example between database polls. */
export function realSleep(ms: number, signal?: AbortSignal): Promise<void> {
  return sleepBy(realTimers, ms, signal);
}

/** Timers that follow a clock. */
export function timersOf(clock: Clock): Timers {
  return {
    setTimeout(onTimeout, ms) {
      const timer = new AbortController();
      void clock.sleep(ms, timer.signal).then(() => timer.signal.aborted || onTimeout());
      return timer;
    },
    clearTimeout: (timer: AbortController) => timer.abort(),
  };
}

function sleepBy({ setTimeout, clearTimeout }: Timers, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    };
    // Timers hold at most 2^31 - 1 ms and fire at once beyond it.
    const timer = setTimeout(done, Math.min(ms, 2 ** 31 - 1));
    signal?.addEventListener("abort", done);
  });
}
