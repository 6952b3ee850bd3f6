import { unlessAborted } from "./unless_aborted.ts";

interface Waiting<T> {
  readonly item: T;
  readonly signal: AbortSignal;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Sends a batch. Returns one result per item, in order: an error, or undefined for success. */
export type SendBatch<T> = (items: readonly T[]) => Promise<readonly unknown[]>;

/**
 * Collects items into the next batch while the previous one is in flight. Sends one batch at a time to preserve call
 * order. The first batch waits only for a microtask.
 */
export class SendBatcher<T> {
  readonly #send: SendBatch<T>;
  readonly #weigh: (item: T) => number;
  readonly #maxWeight: number;
  readonly #waiting: Waiting<T>[] = [];
  #isSending = false;

  /** @param maxWeight the maximum weight of a batch; a heavier item is sent alone */
  constructor(send: SendBatch<T>, weigh: (item: T) => number, maxWeight: number) {
    this.#send = send;
    this.#weigh = weigh;
    this.#maxWeight = maxWeight;
  }

  /** Settles with the item's result. The item is skipped if its signal aborts before its batch is sent. */
  add(item: T, signal: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ item, signal, resolve, reject });
    if (!this.#isSending) {
      this.#isSending = true;
      queueMicrotask(() => void this.#sendAll());
    }
    return unlessAborted(promise, signal);
  }

  async #sendAll(): Promise<void> {
    for (let batch = this.#next(); batch.length > 0; batch = this.#next()) {
      let outcomes: readonly unknown[];
      try {
        outcomes = await this.#send(batch.map(({ item }) => item));
      } catch (error) {
        outcomes = batch.map(() => error);
      }
      for (const [i, { resolve, reject }] of batch.entries()) {
        if (outcomes[i] === undefined) resolve();
        else reject(outcomes[i]);
      }
    }
    this.#isSending = false;
  }

  #next(): Waiting<T>[] {
    const batch: Waiting<T>[] = [];
    let weight = 0;
    let taken = 0;
    for (const one of this.#waiting) {
      weight += this.#weigh(one.item);
      if (batch.length > 0 && weight > this.#maxWeight) break;
      taken++;
      if (!one.signal.aborted) batch.push(one);
    }
    this.#waiting.splice(0, taken);
    return batch;
  }
}
