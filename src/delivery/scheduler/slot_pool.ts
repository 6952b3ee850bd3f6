import { DEFAULT_CONCURRENCY } from "../../declaration/settings.ts";
import type { Storage } from "../../storage/storage.ts";
import { logger } from "../../util/log.ts";
import type { ReceiverState } from "./receiver_state.ts";

const log = logger(["delivery"]);

/** Options of {@linkcode SlotPool}. */
export interface SlotPoolOptions {
  /** The number of shared slots. */
  readonly concurrency: number;
  /** Whether all deliveries, including publishers', run strictly one after another. */
  readonly serial: boolean;
  /** The most slots kept free for idle receivers, one for each. Default 0. */
  readonly reservedSlots?: number;
}

/**
 * Limits concurrency. Receivers share `concurrency` slots. A publisher only waits for broker confirms, so it has slots
 * of its own: its confirms overlap, and other receivers do not wait behind them.
 *
 * A running handler cannot be preempted, so the last few shared slots are reserved for receivers that have nothing
 * running. Slow or hung receivers then cannot take every slot.
 */
export class SlotPool {
  readonly #serial: boolean;
  readonly #reserved: number;
  #free: number;
  /** Served receivers that use the shared slots and have nothing running. */
  #idleReceivers: number;

  constructor({ concurrency, serial, reservedSlots = 0 }: SlotPoolOptions, served: readonly ReceiverState[]) {
    this.#free = concurrency;
    this.#serial = serial;
    this.#reserved = reservedSlots;
    this.#idleReceivers = served.filter((state) => this.isShared(state)).length;
  }

  /** Shared slots that are not in use. */
  get free(): number {
    return this.#free;
  }

  /** Whether the receiver uses the shared slots. */
  isShared({ receiver }: ReceiverState): boolean {
    return this.#serial || receiver?.policy.publishes === undefined;
  }

  /** How many more slots the receiver may take now. */
  availableTo(state: ReceiverState): number {
    const cap = state.receiver?.policy.limits?.concurrency;
    return cap === undefined ? this.#uncapped(state) : Math.min(this.#uncapped(state), cap - state.running);
  }

  #uncapped(state: ReceiverState): number {
    if (!this.isShared(state)) return state.receiver!.policy.publishes!.atOnce - state.running;
    const own = state.running === 0 ? 1 : 0;
    const reserved = Math.max(0, Math.min(this.#reserved, this.#idleReceivers - own));
    return Math.max(this.#free - reserved, Math.min(own, this.#free));
  }

  acquire(state: ReceiverState): void {
    state.running++;
    if (!this.isShared(state)) return;
    this.#free--;
    if (state.running === 1 && state.receiver) this.#idleReceivers--;
  }

  release(state: ReceiverState): void {
    state.running--;
    if (!this.isShared(state)) return;
    this.#free++;
    if (state.running === 0 && state.receiver) this.#idleReceivers++;
  }
}

/** Three slots or 5% of them, whichever is more, but at most half. */
export function defaultReservedSlots(concurrency: number): number {
  return Math.min(Math.max(3, Math.floor(concurrency / 20)), Math.floor(concurrency / 2));
}

/**
 * Lowers the requested concurrency to what the storage supports, with a warning if the user can fix that.
 * `isTransactional` says that every handler runs in a transaction, as a consumer's does.
 */
export function clampedConcurrency(storage: Storage, requested: number, isTransactional = false): number {
  const { maxTransactions = Infinity, singleWriter } = storage.capabilities;
  const maxConcurrency = Math.min(storage.capabilities.maxConcurrency, isTransactional ? maxTransactions : Infinity);
  // The drivers' default pool size equals the default concurrency. Handlers that each hold one of its connections would
  // leave none for lease renewals, and deadlock if they need a second.
  if (requested === DEFAULT_CONCURRENCY && maxTransactions === requested - 1) {
    return Math.min(maxConcurrency, maxTransactions);
  }
  if (requested <= maxConcurrency) return requested;
  // An in-memory database always has one connection.
  if (requested !== DEFAULT_CONCURRENCY && (!singleWriter || maxConcurrency > 1)) {
    log.warn(
      "concurrency {concurrency} is more than {storage} can carry with its connections; running {max} at a time, give " +
        "the pool more connections for more",
      { concurrency: requested, storage: storage.name, max: maxConcurrency },
    );
  }
  return maxConcurrency;
}
