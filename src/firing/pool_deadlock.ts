import { poolOf } from "../storage/contract/pool.ts";
import type { Backend } from "../storage/contract/backend.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../util/shared_timer.ts";
import type { AmbientTransaction } from "./ambient.ts";

/**
 * How long an exhausted pool must stand still to count as deadlocked. The code that awaits a nested transaction may be
 * a background task, so the enclosing transaction may yet end by itself.
 */
export const STANDSTILL_MS = 15_000;

/** After a deadlock, the requests that queued behind it cause the next ones. Each would otherwise add a standstill. */
const RECURRENCE_MS = 10;

/** A nested transaction that is awaited, and has no connection yet. */
export interface Waiter {
  readonly storage: Backend;
  /** The enclosing transactions on the same pool, from the innermost. */
  readonly holders: readonly AmbientTransaction[];
  reject(): void;
}

/** Detects that all of a pool's connections wait for nested transactions, and rejects those of one holder. */
class DeadlockDetector {
  readonly #waiters = new Set<Waiter>();
  #timer: SharedTimer | undefined;
  #lastDeadlockAt = -Infinity;

  add(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.#restart();
  }

  delete(waiter: Waiter): void {
    if (!this.#waiters.delete(waiter)) return;
    // Its enclosing transaction did not wait for it, so an exhausted pool is no proof of a deadlock in this program.
    if (!isEnclosed(waiter)) this.#lastDeadlockAt = -Infinity;
    this.#restart();
  }

  #restart(): void {
    this.#checkAfter(performance.now() - this.#lastDeadlockAt < STANDSTILL_MS ? RECURRENCE_MS : STANDSTILL_MS);
  }

  #checkAfter(delayMs: number): void {
    if (this.#timer) cancelTimer(this.#timer);
    this.#timer = this.#waiters.size > 0 ? startTimer(delayMs, () => void this.#check(delayMs)) : undefined;
  }

  async #check(delayMs: number): Promise<void> {
    const timer = this.#timer;
    const waiters = [...this.#waiters].filter(isEnclosed);
    // The newest is the furthest from getting a connection.
    const victim = waiters.at(-1);
    if (victim === undefined) return;
    const held = new Set(waiters.flatMap(({ holders }) => holders.flatMap(({ held }) => held ?? [])));
    const isExhausted = await Promise.try(() => victim.storage.pool?.isExhaustedBy([...held])).catch(() => false);
    // A waiter has come or gone in the meantime.
    if (this.#timer !== timer) return;
    if (!isExhausted || !waiters.every(isEnclosed)) return this.#checkAfter(Math.min(delayMs * 2, STANDSTILL_MS));
    this.#lastDeadlockAt = performance.now();
    for (const waiter of waiters.filter(({ holders }) => holders[0] === victim.holders[0])) {
      this.delete(waiter);
      waiter.reject();
    }
  }
}

/** Whether a transaction around the waiter still holds its connection. */
export function isEnclosed({ holders }: Waiter): boolean {
  return holders.some(({ held }) => held !== undefined);
}

const detectors = new WeakMap<object, DeadlockDetector>();

/** The detector that all storages on this one's pool share. */
export function deadlockDetectorOf(storage: Backend): DeadlockDetector {
  const pool = poolOf(storage);
  let detector = detectors.get(pool);
  if (detector === undefined) detectors.set(pool, detector = new DeadlockDetector());
  return detector;
}
