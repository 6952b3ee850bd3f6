import { realSleep } from "../../../util/clock.ts";
import { isConnectionLoss } from "./errors.ts";
import { settlesWithin } from "../connection/timers.ts";

/** How long to wait for a connection to close after one of its statements reports the loss. */
const CLOSE_WAIT_MS = 250;

/** Set from the moment a watched client closes a connection until the event loop's next turn. */
let closing: Promise<void> | undefined;
/** Callbacks in progress. Without any, a close starts no timer. */
let running = 0;
const watched = new WeakSet<object>();

/**
 * Watches a postgres.js 3 client for closed connections. The driver rejects the running statement several microtasks
 * before its transaction, so a callback can end before `ConnectionState.end` is called. Only `onclose` is synchronous.
 */
export function watchCloses(options: { onclose?: (id: number) => void }): void {
  if (watched.has(options)) return;
  watched.add(options);
  const { onclose } = options;
  options.onclose = (id) => {
    if (running > 0) closing ??= realSleep(0).then(() => closing = undefined);
    onclose?.call(options, id);
  };
}

/**
 * Tracks whether a transaction's connection is alive. When the callback ends, postgres.js 3 sends COMMIT or ROLLBACK
 * even on a closed socket, which crashes the process or leaks the pool slot. So after a loss the callback never
 * settles, and the transaction's promise reports the error. The driver also never settles queued statements.
 *
 * Promises are allocated lazily.
 */
export class ConnectionState {
  #end: { readonly error: unknown } | undefined;
  #ended: PromiseWithResolvers<void> | undefined;
  #lost: PromiseWithResolvers<never> | undefined;

  /** Rejects when the connection is lost. */
  get lost(): Promise<never> {
    if (this.#lost === undefined) {
      this.#lost = Promise.withResolvers<never>();
      this.#lost.promise.catch(() => {});
      if (this.#end !== undefined) this.#lost.reject(this.#end.error);
    }
    return this.#lost.promise;
  }

  /**
   * Call before sending: postgres.js 3 crashes the process when it writes to a closed connection.
   *
   * @throws the error that ended the connection
   */
  check(): void {
    if (this.#end !== undefined) throw this.#end.error;
  }

  /** Call when the transaction fails while its callback is running. */
  end(error: unknown): void {
    this.#end ??= { error };
    this.#ended?.resolve();
    this.#lost?.reject(error);
  }

  /**
   * Runs a transaction or savepoint callback, and never settles once the connection is lost. The result is boxed
   * because postgres.js would await the elements of an array.
   */
  async runUnlessLost<R>(work: () => Promise<R>): Promise<{ readonly value: R }> {
    let value: R;
    running++;
    try {
      value = await work();
    } catch (error) {
      if (this.#end === undefined && isOfQuery(error) && isConnectionLoss(error)) {
        await settlesWithin((this.#ended ??= Promise.withResolvers()).promise, CLOSE_WAIT_MS);
      }
      throw error;
    } finally {
      while (closing !== undefined) await closing;
      running--;
      if (this.#end !== undefined) await never();
    }
    return { value };
  }
}

/**
 * Whether the error came from a postgres.js query. An application's own ECONNREFUSED says nothing about this
 * connection.
 */
function isOfQuery(error: unknown): boolean {
  return typeof error === "object" && error !== null && "query" in error;
}

function never(): Promise<never> {
  return new Promise(() => {});
}
