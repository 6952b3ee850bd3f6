/**
 * Virtual time: the clock stands still while anything can run, and moves only to reach a timer. A test then sees the same
 * times on any machine, however busy.
 *
 * It suits code that runs wholly in this process. A socket, a child process or a lazy import would seem to take hours.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { DatabaseSync } from "node:sqlite";
import { it } from "node:test";
import { clearTimeout as clearRealTimeout } from "node:timers";
import FakeTimers from "@sinonjs/fake-timers";
import { realTimers } from "../../src/util/clock.ts";
import { nativeTimers, rearmSharedTimer } from "../../src/util/shared_timer.ts";
import { followSource } from "./monotonic_clock.ts";
import { turn, waitLimit, withinHangLimit } from "./wait_for.ts";

/** Nothing can run once this many turns of the event loop pass without a reading of the clock. */
const IDLE_TURNS = 8;

/** Virtual dates lead real ones, so that a test which mixes the two fails every time instead of sometimes. */
const LEAD_MS = 3_600_000;

/** Shorter than a default lease, so that a wait cannot succeed through a timeout that the test did not intend. */
const WAIT_LIMIT_MS = 15_000;

let running: VirtualTime | undefined;

/** Replaces the process's clocks and timers until disposed. Move time with `pass`, or let `run` move it. */
export class VirtualTime implements Disposable {
  /** What `performance.now()` was at the start. */
  readonly origin: number;
  readonly #startDate = Date.now() + LEAD_MS;
  readonly #queue = FakeTimers.createClock(0);
  readonly #dueAt = new Map<NodeJS.Timeout, number>();
  readonly #idleWaiters: (() => void)[] = [];
  readonly #restore = new DisposableStack();
  #advancedTo = 0;
  #quietTurns = 0;

  constructor() {
    const read = (): number => {
      this.#quietTurns = 0;
      return this.#startDate + this.now;
    };
    const virtualDate = new Proxy(Date, {
      construct: (real, args, target) => Reflect.construct(real, args.length > 0 ? args : [read()], target),
    });
    const timers = { setTimeout: this.#setTimeout.bind(this), clearTimeout: this.#clearTimeout.bind(this) };
    this.#restore.defer(rearmSharedTimer);
    this.#restore.use(followSource(read));
    for (const owner of [globalThis, realTimers, nativeTimers]) this.#replace(owner, timers);
    // A poll's many quiet turns would look like idleness.
    this.#replace(realTimers, { nextPoll: () => realTimers.nextTurn() });
    this.#replace(Date, { now: read });
    this.#replace(globalThis, { Date: virtualDate });
    this.#replace(AbortSignal, { timeout: timeoutSignal });
    this.#replace(waitLimit, { ms: WAIT_LIMIT_MS, now: read });
    rearmSharedTimer();
    this.origin = performance.now();
  }

  /** Milliseconds since the start. */
  get now(): number {
    return Math.max(this.#queue.now, this.#advancedTo);
  }

  /** How many timers would keep the process alive. */
  get timers(): number {
    return [...this.#dueAt.keys()].filter((timer) => timer.hasRef()).length;
  }

  /** Advances the clock, and runs the timers that become due, in order. */
  async pass(ms: number): Promise<void> {
    const end = this.now + ms;
    await turn();
    while ([...this.#dueAt.values()].some((at) => at <= end)) {
      this.#queue.next();
      await turn();
    }
    this.#advancedTo = Math.max(this.now, end);
  }

  /** Simulates a blocked event loop: the clock advances, but due timers wait for the next `pass`. */
  block(ms: number): void {
    this.#advancedTo = this.now + ms;
  }

  /** Runs the work, and jumps to the next timer whenever nothing else can run. */
  async run<R>(work: () => Promise<R>): Promise<R> {
    const result = withinHangLimit(work());
    let hasEnded = false;
    result.finally(() => hasEnded = true).catch(() => {});
    while (!hasEnded) {
      await turn();
      if (++this.#quietTurns < IDLE_TURNS) continue;
      this.#quietTurns = 0;
      const waiter = this.#idleWaiters.shift();
      if (waiter) waiter();
      else this.#queue.next();
    }
    return await result;
  }

  /** During `run`, resolves once nothing can run without a timer. Takes no virtual time. */
  idle(): Promise<void> {
    return new Promise((resolve) => this.#idleWaiters.push(resolve));
  }

  [Symbol.dispose](): void {
    this.#restore.dispose();
  }

  #setTimeout(callback: (...args: unknown[]) => void, ms = 0, ...args: unknown[]): NodeJS.Timeout {
    const dueAt = this.now + Math.max(1, Math.ceil(ms));
    const inContext = AsyncLocalStorage.bind(callback);
    const timer = this.#queue.setTimeout(() => {
      this.#dueAt.delete(timer);
      inContext(...args);
    }, dueAt - this.#queue.now) as NodeJS.Timeout;
    this.#dueAt.set(timer, dueAt);
    return timer;
  }

  #clearTimeout(timer: NodeJS.Timeout): void {
    if (this.#dueAt.delete(timer)) this.#queue.clearTimeout(timer);
    else clearRealTimeout(timer as never);
  }

  #replace<Owner extends object>(owner: Owner, members: { [Name in keyof Owner]?: unknown }): void {
    const originals = Object.fromEntries(Object.keys(members).map((name) => [name, Reflect.get(owner, name)]));
    Object.assign(owner, members);
    this.#restore.defer(() => void Object.assign(owner, originals));
  }
}

/** Runs a test in virtual time. Timers that it leaves behind never fire. */
export async function inVirtualTime<R>(work: () => Promise<R>): Promise<R> {
  using time = new VirtualTime();
  running = time;
  try {
    return await time.run(work);
  } finally {
    running = undefined;
  }
}

/** Registers a test that runs in virtual time. */
export function itInVirtualTime(title: string, test: () => Promise<void>): void {
  it(title, () => inVirtualTime(test));
}

/** Within {@link inVirtualTime}, resolves once everything, including any relay, is waiting for time to pass. */
export function untilIdle(): Promise<void> {
  if (running === undefined) throw new Error("This case needs virtual time: wrap it in aboutTime()");
  return running.idle();
}

/** Makes a connection read its time from `Date.now`. Of the SQLite drivers, only `node:sqlite` allows this. */
export function followVirtualTime(database: DatabaseSync): DatabaseSync {
  let reading: number | undefined;
  database.function("unixepoch", { varargs: true, deterministic: true }, () => {
    // As with SQLite's own function, every call in a statement returns the same time.
    if (reading === undefined) queueMicrotask(() => reading = undefined);
    return reading ??= Date.now() / 1000;
  });
  return database;
}

function timeoutSignal(ms: number): AbortSignal {
  const timeout = new AbortController();
  nativeTimers.setTimeout(() => timeout.abort(new DOMException("The operation timed out.", "TimeoutError")), ms)
    .unref();
  return timeout.signal;
}
