import { NoAnswer } from "../../connection/deadline.ts";
import { SlotList } from "../../../util/slot_list.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../../util/shared_timer.ts";

/**
 * How long pending transactions may still wait for BEGIN after a connection loss. postgres.js drops what it sends while
 * a connection closes; other transactions may just be waiting for the server to restart.
 */
const BEGIN_TIMEOUT_MS = 10_000;

/** The transaction has not begun and can be retried on the replacement pool. */
export class PoolReplaced extends NoAnswer {}

/**
 * The transactions of a pool that still wait for a connection or for the reply to BEGIN. After a lost connection the
 * driver may never answer them. Their work has not run, so they can safely fail or move to another pool.
 */
export class PendingTransactions {
  readonly #waiting = new SlotList<(reason: NoAnswer) => void>();
  readonly #timers = new Set<SharedTimer>();
  readonly #timeoutMs: number;

  constructor(timeoutMs = BEGIN_TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Tracks the transaction that `start` opens. It must call `begin` once BEGIN has succeeded, before it runs any work.
   *
   * @throws {NoAnswer} on timeout; `begin` then throws too, so the work never runs
   * @throws {PoolReplaced} if it should be retried on the new pool
   */
  run<R>(start: (begin: () => void) => Promise<R>): Promise<R> {
    const aborted = Promise.withResolvers<never>();
    let isGivenUp = false;
    const giveUp = (reason: NoAnswer) => {
      isGivenUp = true;
      aborted.reject(reason);
    };
    const begin = () => {
      if (isGivenUp) throw new NoAnswer();
      this.#remove(index, giveUp);
    };
    const index = this.#waiting.add(giveUp);
    return Promise.race([start(begin), aborted.promise]).finally(() => this.#remove(index, giveUp));
  }

  /** Starts the timeout of all pending transactions, whose BEGIN may have been lost. */
  connectionLost(): void {
    this.#giveUpAfter(this.#timeoutMs, NoAnswer);
  }

  /** Redirects the transactions that are still pending after `afterMs` to the replacement pool. */
  move(afterMs = 0): void {
    if (afterMs > 0) this.#giveUpAfter(afterMs, PoolReplaced);
    else for (const giveUp of this.#waiting) giveUp(new PoolReplaced());
  }

  #remove(index: number, giveUp: (reason: NoAnswer) => void): void {
    this.#waiting.delete(index, giveUp);
    if (this.#timers.size === 0 || this.#waiting.size > 0) return;
    for (const timer of this.#timers) cancelTimer(timer);
    this.#timers.clear();
  }

  #giveUpAfter(ms: number, Reason: typeof NoAnswer): void {
    if (this.#waiting.size === 0) return;
    const waitingAtStart = new Set(this.#waiting);
    const timer = startTimer(ms, () => {
      this.#timers.delete(timer);
      for (const giveUp of this.#waiting) if (waitingAtStart.has(giveUp)) giveUp(new Reason());
    });
    this.#timers.add(timer);
  }
}
