import { isConnectionLoss } from "../errors.ts";
import { settlesWithin } from "../timers.ts";

/** How long to wait for a connection to close after one of its statements reports the loss. */
const CLOSE_WAIT_MS = 250;

/**
 * Records that a postgres.js transaction has lost or given up its connection. From then on nothing more is sent on it,
 * and callers that race against `lost` stop waiting for statements that the driver may never settle.
 *
 * Every transaction has this state, so its promises are created only when they are needed.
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
   * Runs a transaction or savepoint callback, and never settles once the connection is lost. The driver therefore sends
   * no COMMIT or ROLLBACK for it, and the transaction's promise reports the error. The result is wrapped in an object
   * because postgres.js would await the elements of an array.
   */
  async runUnlessLost<R>(work: () => Promise<R>): Promise<{ readonly value: R }> {
    let value: R;
    try {
      value = await work();
    } catch (error) {
      // A statement can report the loss before the socket has closed, and so before `end` is called.
      if (this.#end === undefined && isQueryError(error) && isConnectionLoss(error)) {
        await settlesWithin((this.#ended ??= Promise.withResolvers()).promise, CLOSE_WAIT_MS);
      }
      throw error;
    } finally {
      if (this.#end !== undefined) await never();
    }
    return { value };
  }
}

/**
 * Whether the error came from a postgres.js query. An application's own ECONNREFUSED says nothing about this
 * connection.
 */
function isQueryError(error: unknown): boolean {
  return typeof error === "object" && error !== null && "query" in error;
}

function never(): Promise<never> {
  return new Promise(() => {});
}
