// A transaction that is opened inside another can wait for that one's locks, while that one waits for it to end. The
// database sees no deadlock, because the outer transaction waits in the application.

import type { NestedSession } from "../storage/contract/pool.ts";
import type { Backend } from "../storage/contract/backend.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../util/shared_timer.ts";

/**
 * How often a nested transaction is checked. It must be found blocked twice in a row: the code that awaits it may be a
 * background task, so the enclosing transaction may yet end by itself.
 */
export const LOCK_CHECK_MS = 5_000;

/** Watches whether a nested transaction waits for the locks of an enclosing one. */
export class LockDeadlockWatch {
  readonly #enclosing: () => Promise<readonly StorageTransaction[]>;
  readonly #onDeadlock: () => void;
  #session: NestedSession | undefined;
  #timer: SharedTimer | undefined;
  #isStopped = false;

  /**
   * @param enclosing resolves to the enclosing transactions that are still open
   * @param onDeadlock is called at most once, just before the waiting statement is cancelled
   */
  constructor(enclosing: () => Promise<readonly StorageTransaction[]>, onDeadlock: () => void) {
    this.#enclosing = enclosing;
    this.#onDeadlock = onDeadlock;
  }

  /** Call before the nested transaction's first statement. */
  async identify(storage: Backend, nested: StorageTransaction): Promise<void> {
    this.#session = await storage.pool?.nestedSession(nested);
  }

  /** Call once something awaits the nested transaction. Later calls do nothing. */
  start(): void {
    if (this.#timer === undefined) this.#checkLater(false);
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer) cancelTimer(this.#timer);
  }

  #checkLater(wasBlocked: boolean): void {
    if (!this.#isStopped) this.#timer = startTimer(LOCK_CHECK_MS, () => void this.#check(wasBlocked));
  }

  async #check(wasBlocked: boolean): Promise<void> {
    const blocker = await this.#findBlocker();
    if (this.#isStopped) return;
    if (blocker === undefined || !wasBlocked) return this.#checkLater(blocker !== undefined);
    this.#onDeadlock();
    await this.#session!.cancelWait?.(blocker).catch(() => {});
  }

  async #findBlocker(): Promise<StorageTransaction | undefined> {
    const open = await this.#enclosing();
    if (open.length === 0) this.stop();
    for (const outer of open) {
      // The check fails in an aborted transaction, or without the privilege to see other sessions.
      if (await this.#session?.waitsFor(outer).catch(() => false)) return outer;
    }
    return undefined;
  }
}
