import type { Storage } from "../storage/storage.ts";
import { realTimers } from "../util/clock.ts";
import { completesWithin } from "../util/timeout.ts";

const FLUSH_TIMEOUT_MS = 1_000;

/**
 * Throttles relay notifications: sends the first immediately, then at most one per interval, and never drops the last.
 * The interval runs from the last send, so a steady stream of fires cannot starve it.
 */
export class Waker {
  readonly #storage: Storage;
  readonly #intervalMs: number;
  #lastSent = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The notification in flight. Prevents a pile-up while the database is unresponsive. */
  #sending: Promise<void> | undefined;
  #again = false;

  constructor(storage: Storage, intervalMs: number) {
    this.#storage = storage;
    this.#intervalMs = intervalMs;
  }

  /** Requests a notification without waiting. Failures are ignored, because relays also poll. */
  wake(): void {
    if (this.#timer !== undefined) return;
    if (this.#sending) {
      this.#again = true;
      return;
    }
    const wait = this.#lastSent + this.#intervalMs - performance.now();
    if (wait <= 0) return this.#send();
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#send();
    }, wait);
  }

  /** Sends any pending notification now, and waits briefly for the last, since the caller may end the pool next. */
  async flush(): Promise<void> {
    const isPending = this.#timer !== undefined || this.#again;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#again = false;
    if (isPending) this.#send();
    if (this.#sending) await completesWithin(this.#sending, FLUSH_TIMEOUT_MS, realTimers);
  }

  #send(): void {
    this.#lastSent = performance.now();
    this.#sending = this.#storage.wake().catch(() => {}).then(() => {
      this.#sending = undefined;
      if (!this.#again) return;
      this.#again = false;
      this.wake();
    });
  }
}
