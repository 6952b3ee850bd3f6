import { realSleep, realTimers } from "../../../util/clock.ts";
import { LONG_TRANSACTION_MS } from "./lease_tracker.ts";

/** After `afterMs` of writing, the lock is left free for `restMs`. */
interface Rule {
  readonly afterMs: number;
  readonly restMs: number;
}

/** Each rest outlasts the longest sleep of one kind of waiting writer. Together they take at most 7% of the time. */
const RULES: readonly Rule[] = [
  // `retryWhileBusy` sleeps for up to 38 ms.
  { afterMs: 750, restMs: 40 },
  // SQLite's busy handler, on an application's own connection, sleeps for up to 100 ms. Its usual timeout is 5 s.
  { afterMs: 3_000, restMs: 110 },
];

/**
 * Makes a process that writes without a break leave a file's write lock free now and then. SQLite has no queue for that
 * lock. Other processes poll it, and would seldom hit the gap between two transactions of a relay with a backlog.
 */
export class LockRests {
  /** `busyMs` is the time with the lock less the time without it, so it grows only while the lock is mostly held. */
  readonly #counters = RULES.map((rule) => ({ ...rule, busyMs: 0 }));
  #lockedAt: number | undefined;
  #unlockedAt = -Infinity;
  #longTransactionEndedAt = -Infinity;

  /** Call before each attempt to take the lock. Only the last counts, so a wait for another process is time without. */
  onLocking(): void {
    this.#lockedAt = realTimers.now();
  }

  /** Call when the write has ended. */
  onUnlocked(): void {
    if (this.#lockedAt === undefined) return;
    const now = realTimers.now();
    // Fake timers can move the clock back.
    const freeMs = Math.abs(this.#lockedAt - this.#unlockedAt);
    for (const counter of this.#counters) {
      const earlierMs = freeMs >= counter.restMs ? 0 : Math.max(0, counter.busyMs - freeMs);
      counter.busyMs = earlierMs + now - this.#lockedAt;
    }
    if (now - this.#lockedAt > LONG_TRANSACTION_MS) this.#longTransactionEndedAt = now;
    this.#lockedAt = undefined;
    this.#unlockedAt = now;
  }

  /**
   * Rests if that is due. The caller must hold the write queue, so that the whole process rests.
   *
   * @param queuedAt when the caller began to wait for the queue
   */
  restIfDue(queuedAt: number): Promise<void> | undefined {
    // The renewals and outcomes that a long transaction held up go first, or another process could take their claims.
    if (queuedAt < this.#longTransactionEndedAt) return undefined;
    let restMs = 0;
    for (const counter of this.#counters) {
      if (counter.busyMs < counter.afterMs) continue;
      counter.busyMs = 0;
      restMs = Math.max(restMs, counter.restMs - Math.abs(realTimers.now() - this.#unlockedAt));
    }
    return restMs > 0 ? sleepDespiteFakeTimers(restMs) : undefined;
  }
}

/**
 * Bun's fake timers stop even `realSleep`, as do any that were installed before this library was loaded. None stops the
 * timeout of `waitAsync`, but that does not keep the process alive, so a port listens meanwhile.
 */
export async function sleepDespiteFakeTimers(ms: number): Promise<void> {
  const elapsed = new AbortController();
  if (typeof SharedArrayBuffer === "function") {
    const { value } = Atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    void Promise.resolve(value).then(() => elapsed.abort());
  }
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {};
  await realSleep(ms, elapsed.signal);
  port1.close();
  port2.close();
}
