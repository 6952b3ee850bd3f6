import type { Backend } from "../storage/contract/backend.ts";
import { trackInBackground } from "../util/background.ts";
import { realTimers } from "../util/clock.ts";
import { completesWithin } from "../util/timeout.ts";

const FLUSH_TIMEOUT_MS = 1_000;

/**
 * Throttles relay notifications: sends the first immediately, then at most one per interval, and never drops the last.
 * The interval runs from the last send, so a steady stream of fires cannot starve it.
 */
export class Waker {
  readonly #storage: Backend;
  readonly #intervalMs: number;
  readonly #unsent: Set<Promise<void>>;
  #lastSent = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The notification in flight. Prevents a pile-up while the database is unresponsive. */
  #sending: Promise<void> | undefined;
  /** The notification that has been requested but not started. Resolves once it has been sent. */
  #requested: PromiseWithResolvers<void> | undefined;

  /** @param unsent holds a promise for each notification, from its request until it has been sent */
  constructor(storage: Backend, intervalMs: number, unsent: Set<Promise<void>>) {
    this.#unsent = unsent;
    this.#storage = storage;
    this.#intervalMs = intervalMs;
  }

  /** Requests a notification without waiting. Failures are ignored, because relays also poll. */
  wake(): void {
    if (this.#requested !== undefined) return;
    this.#requested = Promise.withResolvers();
    trackInBackground(this.#unsent, this.#requested.promise);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#requested === undefined || this.#sending || this.#timer !== undefined) return;
    const wait = this.#lastSent + this.#intervalMs - performance.now();
    if (wait <= 0) return this.#send();
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#send();
    }, wait);
  }

  /** Sends any pending notification now, and waits briefly for the last, since the caller may end the pool next. */
  async flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#requested !== undefined) this.#send();
    if (this.#sending) await completesWithin(this.#sending, FLUSH_TIMEOUT_MS, realTimers);
  }

  #send(): void {
    const requested = this.#requested!;
    this.#requested = undefined;
    this.#lastSent = performance.now();
    // Async, because a wrapped storage may throw instead of rejecting.
    const notify = async (): Promise<void> => await this.#storage.wake();
    this.#sending = notify().catch(() => {}).then(() => {
      this.#sending = undefined;
      requested.resolve();
      this.#schedule();
    });
  }
}
