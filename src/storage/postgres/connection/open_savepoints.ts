import { isPromise } from "../../../util/realm.ts";
import type { SavepointTracker } from "../../connection/guard.ts";
import { settlesWithin } from "../drivers/timers.ts";

/** How long the end of a transaction waits for unawaited savepoints. */
const END_TIMEOUT_MS = 1_000;

/**
 * Tracks a transaction's open savepoints and cursors. A driver rolls a savepoint back when its callback fails. If that
 * happens after the transaction has ended, the rollback hits the connection's next transaction. So the transaction
 * waits for its savepoints, and a callback that finishes too late never settles for the driver.
 */
export class OpenSavepoints implements SavepointTracker {
  /** The driver's promise for each savepoint, and the function that rejects the promise which its caller awaits. */
  #open: Map<Promise<unknown>, (error: unknown) => void> | undefined;
  #cursors: Set<() => unknown> | undefined;
  #isOver = false;

  /** Tracks the driver's promise for a savepoint. Returns a copy for the caller, which `lost` can reject. */
  opened<Scope>(scope: Scope): Scope {
    if (!isPromise(scope) || this.#isOver) return scope;
    const open = this.#open ??= new Map();
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const settled = () => void open.delete(scope);
    open.set(scope, reject);
    Promise.prototype.then.call(scope, settled, settled);
    Promise.prototype.then.call(scope, resolve, reject);
    // `end` reports the failure of a savepoint that nobody awaits.
    promise.catch(() => {});
    return promise as Scope;
  }

  /**
   * Runs a savepoint's callback. If the transaction has ended meanwhile, never settles, so the driver sends nothing.
   */
  async runCallback<R>(work: () => R | Promise<R>): Promise<R> {
    try {
      const result = work();
      // Like postgres.js, await a returned array of queries.
      return (Array.isArray(result) ? await Promise.all(result) : await result) as R;
    } finally {
      if (this.#isOver) await new Promise<never>(() => {});
    }
  }

  /** Registers an open cursor, to be closed when the transaction ends. Returns a function that unregisters it. */
  cursor(close: () => unknown): () => void {
    const cursors = this.#cursors ??= new Set();
    cursors.add(close);
    return () => void cursors.delete(close);
  }

  /** Whether any savepoint or cursor is open. */
  get areOpen(): boolean {
    return this.#open !== undefined && this.#open.size > 0 || this.#cursors !== undefined && this.#cursors.size > 0;
  }

  /** Waits for open savepoints. Throws if one fails or times out. */
  async end(): Promise<void> {
    this.#closeCursors();
    const all = Promise.allSettled(this.#open?.keys() ?? []);
    const inTime = await settlesWithin(all, END_TIMEOUT_MS);
    this.cut();
    if (!inTime) {
      throw new TypeError(
        "Cannot keep the transaction's work: a savepoint or a file in it was neither awaited nor ended",
      );
    }
    const failed = (await all).find((each) => each.status === "rejected");
    if (failed) throw failed.reason;
  }

  /**
   * Like `cut`, after a connection loss. Also rejects the open savepoints, for which the handler would wait forever.
   */
  lost(reason: unknown): void {
    for (const reject of this.#open?.values() ?? []) reject(reason);
    this.cut();
  }

  /** Abandons open savepoints: the driver never sees their callbacks settle. */
  cut(): void {
    this.#isOver = true;
    this.#open?.clear();
    this.#closeCursors();
  }

  #closeCursors(): void {
    for (const close of this.#cursors ?? []) close();
    this.#cursors?.clear();
  }
}
