import { setImmediate } from "node:timers";

interface Timer {
  at: number;
  run: () => void;
}

const real = { setTimeout: globalThis.setTimeout, clearTimeout: globalThis.clearTimeout, now: Date.now };

/** Replaces `setTimeout`, `performance.now` and `Date.now` with a manually advanced clock. */
export class FakeTime implements Disposable {
  readonly #timers = new Map<number, Timer>();
  // An own property under Bun, inherited under Deno.
  readonly #ownNow = Object.getOwnPropertyDescriptor(performance, "now");
  readonly #epoch: number;
  #now = 0;
  #lastId = 0;

  constructor(epoch = 1_700_000_000_000) {
    this.#epoch = epoch;
    const setTimeout = (run: () => void, ms = 0): number => {
      this.#timers.set(++this.#lastId, { at: this.#now + ms, run });
      return this.#lastId;
    };
    const clearTimeout = (id: number | undefined) => void this.#timers.delete(id!);
    Object.assign(globalThis, { setTimeout, clearTimeout });
    Date.now = () => this.#epoch + Math.floor(this.#now);
    Object.defineProperty(performance, "now", { value: () => this.#now, configurable: true });
  }

  /** Milliseconds since it was made. */
  get now(): number {
    return this.#now;
  }

  /** How many timers are armed. */
  get timers(): number {
    return this.#timers.size;
  }

  /** Advances the clock, running due timers in order. */
  async pass(ms: number): Promise<void> {
    const end = this.#now + ms;
    await turn();
    while (true) {
      const [due] = [...this.#timers].filter(([, { at }]) => at <= end).sort(([, a], [, b]) => a.at - b.at);
      if (due === undefined) break;
      const [id, timer] = due;
      this.#timers.delete(id);
      this.#now = Math.max(this.#now, timer.at);
      timer.run();
      await turn();
    }
    this.#now = end;
  }

  /** Simulates a blocked event loop: the clock advances, but due timers wait for the next `pass`. */
  block(ms: number): void {
    this.#now += ms;
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, { setTimeout: real.setTimeout, clearTimeout: real.clearTimeout });
    Date.now = real.now;
    if (this.#ownNow) Object.defineProperty(performance, "now", this.#ownNow);
    else Reflect.deleteProperty(performance, "now");
  }
}

/** Runs all pending work that is not waiting for a timer. */
export function turn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
