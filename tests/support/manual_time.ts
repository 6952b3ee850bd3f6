/**
 * Controls timeouts in tests that use a real database, where `FakeTime` would also stop the driver's timers.
 *
 * Importing this module replaces `performance.now`. To control the modules that capture it as they load, such as
 * SQLite's, import this one first.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers";
import { SLOT_WAIT_TIMEOUT_MS } from "../../src/delivery/admission/admission.ts";
import { MIGRATION_DEADLINE_MS } from "../../src/storage/shared/deadline.ts";
import { systemClock } from "../../src/util/clock.ts";
import { startTimer } from "../../src/util/shared_timer.ts";
import { turn } from "./fake_time.ts";
import { takeTime, waitFor } from "./wait_for.ts";

const realNow = performance.now.bind(performance);
let aheadMs = 0;
let stoppedAt: number | undefined;

Object.defineProperty(performance, "now", { value: () => (stoppedAt ?? realNow()) + aheadMs, configurable: true });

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
    aheadMs += TIMEOUT_MS;
    try {
      for (const [timer, run] of [...this.#timers]) {
        if (!this.#timers.delete(timer)) continue;
        this.#real.clearTimeout(timer);
        run();
      }
    } finally {
      aheadMs -= TIMEOUT_MS;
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
  constructor() {
    stoppedAt = Math.floor(realNow());
  }

  advance(ms: number): void {
    aheadMs += ms;
  }

  [Symbol.dispose](): void {
    stoppedAt = undefined;
  }
}

/** Expires the deadline of every waiting statement, every `everyMs`, until `work` ends. */
export async function timingOut<R>(work: Promise<R>, everyMs = 20): Promise<R> {
  const ended = work.then(() => true, () => true);
  while (!await Promise.race([ended, takeTime(everyMs)])) {
    aheadMs += MIGRATION_DEADLINE_MS;
    // Makes the shared timer read the clock again.
    startTimer(-Infinity, () => {});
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

/** Replaces the library's sleeps of exactly this length. */
export function replaceSleep(ms: number, instead: () => Promise<void>): Disposable {
  const { sleep } = systemClock;
  systemClock.sleep = (asked, signal) => asked === ms ? instead() : sleep(asked, signal);
  return { [Symbol.dispose]: () => void (systemClock.sleep = sleep) };
}

/** Keeps a relay from releasing the rows that wait for a slot, as it otherwise would if the machine paused. */
export function withoutSlotTimeout(): Disposable {
  const { setTimeout } = globalThis;
  Object.assign(globalThis, {
    setTimeout: (run: (...args: unknown[]) => void, ms?: number, ...args: unknown[]) =>
      setTimeout(run, ms === SLOT_WAIT_TIMEOUT_MS ? TIMEOUT_MS : ms, ...args),
  });
  return { [Symbol.dispose]: () => void Object.assign(globalThis, { setTimeout }) };
}
