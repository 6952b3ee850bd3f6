/**
 * Runs several simulated processes in virtual time, one event at a time, so that a run does not depend on the machine.
 *
 * Importing this module replaces the global timers, clocks and `Math.random`. They are virtual only inside a simulated
 * process, so database drivers keep real time.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { nextTick } from "node:process";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { type Clock, realTimers } from "../../../src/util/clock.ts";
import { Random } from "../random.ts";
import { turn } from "../../support/wait_for.ts";

/** Far ahead of the database's clock, so that code which ignores the outbox's clock fails. */
const EPOCH_MS = Date.UTC(2100, 0, 1);
/** More than the library's longest chain of `nextTurn` calls. */
const TURNS_PER_EVENT = 4;
const STORAGE_LATENCY_MS = 2;

/** How many of the library's `nextTurn` calls have yet to resolve. */
let turnsAwaited = 0;
const current = new AsyncLocalStorage<Process | undefined>();

class Timer {
  readonly process: Process;
  run: (() => unknown) | undefined;

  /** @param run undefined once the timer is cleared */
  constructor(process: Process, run: (() => unknown) | undefined) {
    this.process = process;
    this.run = run;
  }
  unref(): this {
    return this;
  }
}

/** The clock and event queue that the processes share. */
export class Simulation {
  /** Virtual milliseconds since the start. */
  now = 0;
  readonly random: Random = new Random(1);
  /** By the time at which they fire. */
  readonly timers: Map<number, Timer[]> = new Map();
  readonly listeners: (() => void)[] = [];
  readonly clock: Clock;
  /** Storage calls that reach the database in this millisecond. */
  readonly #statements: (() => Promise<void>)[] = [];

  constructor(sleep: Clock["sleep"]) {
    this.clock = { now: () => BigInt(EPOCH_MS + this.now) * 1000n, monotonic: () => this.now, sleep };
  }

  /** Runs a storage call by itself at the end of this millisecond. Time stands still until it returns. */
  send(statement: () => Promise<void>): void {
    this.#statements.push(statement);
  }

  /** Runs each millisecond's timers, immediates and storage calls, until the condition holds or `endMs` is reached. */
  async runUntil(endMs: number, isDone: () => boolean): Promise<void> {
    await microtasks();
    while (!isDone() && this.now < endMs) {
      const timers = this.timers.get(++this.now);
      if (timers === undefined) continue;
      for (const timer of timers) {
        if (timer.run === undefined || timer.process.hasCrashed) continue;
        timer.run();
        await microtasks();
      }
      this.timers.delete(this.now);
      for (let turns = 0; mayHaveImmediates(turns); turns++) await turn();
      if (this.#statements.length === 0) continue;
      for (const statement of this.#statements.splice(0)) await statement();
      for (let turns = 0; mayHaveImmediates(turns); turns++) await turn();
    }
  }
}

function mayHaveImmediates(turnsSoFar: number): boolean {
  return turnsSoFar < TURNS_PER_EVENT && turnsAwaited > 0;
}

/** Resolves when no microtask is left, at half the cost of a turn of the event loop. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve));
}

/** A simulated process. After a crash its timers never fire and its storage calls never return. */
export class Process {
  readonly simulation: Simulation;
  hasCrashed = false;

  constructor(simulation: Simulation) {
    this.simulation = simulation;
  }

  run<R>(work: () => R): R {
    return current.run(this, work);
  }

  /** Calls back in this process after at least a millisecond. */
  after(ms: number, run: () => unknown): Timer {
    const { now, timers } = this.simulation;
    const at = now + Math.max(1, Math.ceil(ms));
    const timer = new Timer(this, run);
    if (!timers.get(at)?.push(timer)) timers.set(at, [timer]);
    return timer;
  }

  /**
   * Wraps a storage so that calls take virtual time and never overlap. Notifications are simulated.
   * Failures are reported too, because a relay would only log them.
   */
  connect(
    storage: Backend,
    onCall: (method: string, result: unknown) => void,
    onError: (error: unknown) => void,
  ): Backend {
    const { simulation } = this;
    const execute = async (method: string, send: () => unknown): Promise<unknown> => {
      try {
        const result = await send();
        onCall(method, result);
        return result;
      } catch (error) {
        onError(error);
        throw error;
      }
    };
    const call = (method: string, send: () => unknown): Promise<unknown> => {
      // Calls inside a transaction run outside the process, as part of the `transaction` call.
      if (current.getStore() === undefined) return execute(method, send);
      return new Promise((resolve, reject) => {
        const reply = (settle: (value: unknown) => void) => (value: unknown) =>
          void this.after(STORAGE_LATENCY_MS / 2, () => settle(value));
        const statement = () => execute(method, send).then(reply(resolve), reply(reject));
        this.after(STORAGE_LATENCY_MS / 2, () => simulation.send(statement));
      });
    };
    const wrap = <T extends object>(target: T, prefix: string, overrides: Partial<T> = {}): T =>
      new Proxy(overrides as T, {
        get: (members, name) => {
          if (name in members) return Reflect.get(members, name);
          let member: unknown = Reflect.get(target, name);
          if (typeof member === "function") {
            const [method, label] = [member, prefix + String(name)];
            member = (...args: unknown[]) => call(label, () => method.apply(target, args));
          } else if (member && typeof member === "object" && !Array.isArray(member)) {
            member = wrap(member, `${String(name)}.`);
          }
          Reflect.set(members, name, member);
          return member;
        },
      });
    const { listeners } = simulation;
    return wrap(storage, "", {
      // Calls never overlap, so one connection serves any concurrency.
      capabilities: { singleWriter: storage.capabilities.singleWriter, maxConcurrency: 1000 },
      queries: (build) => wrap(storage.queries(build) as object, `${build.name}.`) as never,
      wake: () => Promise.resolve(listeners.forEach((notify) => notify())),
      listen: (onWake) => Promise.resolve(void listeners.push(AsyncLocalStorage.bind(() => setTimeout(onWake, 1)))),
    });
  }
}

/** Sleeps in the calling process's time. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function virtualize(real: () => number, virtual: (simulation: Simulation) => number): () => number {
  return () => {
    const process = current.getStore();
    return process ? virtual(process.simulation) : real();
  };
}

const { setTimeout: realSetTimeout, clearTimeout: realClearTimeout } = globalThis;
Object.assign(globalThis, {
  setTimeout: (callback: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
    const process = current.getStore();
    if (process === undefined) return realSetTimeout(callback, ms, ...args);
    return process.after(ms, AsyncLocalStorage.bind(() => callback(...args)));
  },
  clearTimeout: (timer: Timer | number) => timer instanceof Timer ? timer.run = undefined : realClearTimeout(timer),
});
Date.now = virtualize(Date.now, ({ now }) => EPOCH_MS + now);
Math.random = virtualize(Math.random, ({ random }) => random.next());
Object.defineProperty(performance, "now", {
  value: virtualize(performance.now.bind(performance), ({ now }) => now),
  configurable: true,
});
// The library has already captured the real ones.
Object.assign(realTimers, { setTimeout, clearTimeout, now: performance.now });

// Counting the library's waits saves the turns of the event loop in which nothing would run.
const { nextTurn } = realTimers;
realTimers.nextTurn = async () => {
  turnsAwaited++;
  await nextTurn();
  turnsAwaited--;
};
