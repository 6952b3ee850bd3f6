import type { Core } from "../../core.ts";
import type { Receiver } from "../../declaration/receiver.ts";
import { beyondReserve } from "./allowance.ts";

const slotsByOutbox = new WeakMap<Core, LocalSlots>();

/** Returns the outbox's local slots, which are created on first use. */
export function localSlotsOf(core: Core): LocalSlots {
  let slots = slotsByOutbox.get(core);
  if (slots === undefined) slotsByOutbox.set(core, slots = new LocalSlots());
  return slots;
}

/**
 * A counting semaphore for the `concurrency` option of receivers and their targets, which applies per process. The
 * relays, eager deliveries and task workers of one outbox share it.
 *
 * Batch receivers are not limited here. Their `concurrency` counts batches, which form only after the claim, so
 * `Admission` enforces it.
 */
export class LocalSlots {
  readonly #used = new Map<Receiver, number>();
  /** Only targets that have a running delivery. */
  readonly #usedByTarget = new Map<Receiver, Map<string, number>>();
  readonly #waiters = new Set<() => void>();

  /** How many more of the receiver's deliveries may run. */
  free(receiver: Receiver): number {
    const { limits, batch } = receiver.policy;
    return batch ? Infinity : (limits?.concurrency ?? Infinity) - (this.#used.get(receiver) ?? 0);
  }

  /**
   * How many more of the target's deliveries may run, if `reserve` of the receiver's slots are kept for idle targets.
   */
  freeForTarget(receiver: Receiver, target: string, reserve: number = 0): number {
    const { limits, batch } = receiver.policy;
    if (batch) return Infinity;
    const used = this.#usedByTarget.get(receiver)?.get(target) ?? 0;
    const own = (limits?.perTarget?.concurrency ?? Infinity) - used;
    if (reserve === 0 || used === 0) return own;
    return Math.min(own, beyondReserve(this.free(receiver), { slots: reserve, firsts: 0 }));
  }

  /** The targets that have reached their limit. */
  *fullTargets(): Iterable<{ readonly receiverKey: string; readonly target: string }> {
    for (const [receiver, used] of this.#usedByTarget) {
      for (const target of used.keys()) {
        if (this.freeForTarget(receiver, target) <= 0) yield { receiverKey: receiver.key, target };
      }
    }
  }

  /** Takes a slot if one is free. */
  tryAcquire(receiver: Receiver, target: string, reserve: number = 0): boolean {
    if (this.free(receiver) <= 0) return false;
    if (this.freeForTarget(receiver, target, reserve) <= 0) return false;
    this.#count(receiver, target, 1);
    return true;
  }

  /** Waits for a slot, which disposing the result frees. Rejects if the signal aborts first. */
  async acquire(receiver: Receiver, target: string, signal: AbortSignal): Promise<Disposable> {
    while (!this.tryAcquire(receiver, target)) {
      signal.throwIfAborted();
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (): void => resolve();
      this.#waiters.add(wake);
      signal.addEventListener("abort", wake);
      await promise;
      signal.removeEventListener("abort", wake);
      this.#waiters.delete(wake);
    }
    return { [Symbol.dispose]: () => this.release(receiver, target) };
  }

  release(receiver: Receiver, target: string): void {
    this.#count(receiver, target, -1);
    for (const wake of this.#waiters) wake();
    this.#waiters.clear();
  }

  /** Calls `wake` once, when any slot is next freed. */
  onNextRelease(wake: () => void): void {
    this.#waiters.add(wake);
  }

  #count(receiver: Receiver, target: string, change: 1 | -1): void {
    this.#used.set(receiver, (this.#used.get(receiver) ?? 0) + change);
    const byTarget = this.#usedByTarget.get(receiver) ?? new Map<string, number>();
    this.#usedByTarget.set(receiver, byTarget);
    const used = (byTarget.get(target) ?? 0) + change;
    if (used === 0) byTarget.delete(target);
    else byTarget.set(target, used);
  }
}
