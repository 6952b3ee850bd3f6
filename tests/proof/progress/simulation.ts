/**
 * Runs several simulated processes in virtual time, one event at a time, so that a run does not depend on the machine.
 *
 * Importing this module replaces the global timers, clocks and `Math.random`. They are virtual only inside a simulated
 * process, so database drivers keep real time. Import it before the library, which captures some of them as it loads.
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Storage } from "../../../src/storage/storage.ts";
import type { Clock } from "../../../src/util/clock.ts";
import { turn } from "../../support/fake_time.ts";
import { Random } from "../random.ts";

/** Far ahead of the database's clock, so that code which ignores the outbox's clock fails. */
const EPOCH_MS = Date.UTC(2100, 0, 1);
/** More than the library's longest chain of `setImmediate` calls. */
const TURNS_PER_EVENT = 4;
const STORAGE_LATENCY_MS = 2;

const current = new AsyncLocalStorage<Process | undefined>();

class Timer {
  constructor(readonly process: Process, readonly at: number, readonly run: () => unknown) {}
  unref(): this {
    return this;
  }
}

/** The clock and event queue that the processes share. */
export class Simulation {
  /** Virtual milliseconds since the start. */
  now = 0;
  readonly random: Random = new Random(1);
  readonly timers: Set<Timer> = new Set();
  /** Storage calls in progress. Time stands still until they return. */
  readonly pending: Set<Promise<unknown>> = new Set();
  readonly listeners: (() => void)[] = [];
  readonly clock: Clock;

  constructor(sleep: Clock["sleep"]) {
    this.clock = { now: () => BigInt(EPOCH_MS + this.now) * 1000n, monotonic: () => this.now, sleep };
  }

  /** Runs timers in order until the condition holds or none is left. */
  async runUntil(isDone: () => boolean): Promise<void> {
    while (true) {
      do {
        await Promise.allSettled(this.pending);
        for (let i = 0; i < TURNS_PER_EVENT; i++) await turn();
      } while (this.pending.size > 0);
      if (isDone() || this.timers.size === 0) return;
      const next = [...this.timers].reduce((first, timer) => timer.at < first.at ? timer : first);
      this.timers.delete(next);
      this.now = next.at;
      if (!next.process.hasCrashed) next.run();
    }
  }
}

/** A simulated process. After a crash its timers never fire and its storage calls never return. */
export class Process {
  hasCrashed = false;

  constructor(readonly simulation: Simulation) {}

  run<R>(work: () => R): R {
    return current.run(this, work);
  }

  /** Wraps a real storage so that calls take virtual time and never overlap. Notifications are simulated. */
  connect(storage: Storage, onCall: (method: string, result: unknown) => void): Storage {
    const { listeners, pending } = this.simulation;
    const call = async (method: string, send: () => unknown): Promise<unknown> => {
      // Calls inside a transaction run outside the process, as part of the `transaction` call.
      const isOutermost = current.getStore() !== undefined;
      if (isOutermost) await sleep(STORAGE_LATENCY_MS / 2);
      const reply = current.run(undefined, async () => await send());
      pending.add(reply);
      onCall(method, await reply.finally(() => pending.delete(reply)));
      if (isOutermost) await sleep(STORAGE_LATENCY_MS / 2);
      return await reply;
    };
    const wrap = <T extends object>(target: T, prefix: string, overrides: Partial<T> = {}): T =>
      new Proxy({} as T, {
        get: (_, name: string) => {
          if (name in overrides) return Reflect.get(overrides, name);
          const member: unknown = Reflect.get(target, name);
          if (typeof member === "function") {
            return (...args: unknown[]) => call(prefix + name, () => member.apply(target, args));
          }
          return member && typeof member === "object" && !Array.isArray(member) ? wrap(member, `${name}.`) : member;
        },
      });
    return wrap(storage, "", {
      // Calls never overlap, so one connection serves any concurrency.
      capabilities: { singleWriter: storage.capabilities.singleWriter, maxConcurrency: 1000 },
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
    const { now, timers } = process.simulation;
    const timer = new Timer(process, now + Math.max(1, Math.ceil(ms)), AsyncLocalStorage.bind(() => callback(...args)));
    timers.add(timer);
    return timer;
  },
  clearTimeout: (timer: Timer | number) =>
    timer instanceof Timer ? timer.process.simulation.timers.delete(timer) : realClearTimeout(timer),
});
Date.now = virtualize(Date.now, ({ now }) => EPOCH_MS + now);
Math.random = virtualize(Math.random, ({ random }) => random.next());
Object.defineProperty(performance, "now", {
  value: virtualize(performance.now.bind(performance), ({ now }) => now),
  configurable: true,
});
