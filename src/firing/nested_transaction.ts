// A transaction that is opened inside another needs a second connection. That works until so many overlap that the
// outer ones hold the whole pool.

import { poolOf } from "../storage/connection/pool_identity.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { ambient, type AmbientTransaction } from "./ambient.ts";
import { deadlockDetectorOf, isEnclosed, type Waiter } from "./pool_deadlock.ts";
import { withTimeoutAdvice } from "./timeout_advice.ts";

const REMEDY = "Pass the open transaction on (tx, or ctx.transaction() in a handler), use tx.savepoint, " +
  "or open the second one after the first has ended";

const NESTED = "a transaction was opened inside another, so it commits separately and needs a second connection";

const log = logger(["firing"]);

/** The enclosing transactions that hold a connection of this storage's pool, from the innermost. Undefined if none. */
export function enclosingHolders(storage: Storage): AmbientTransaction[] | undefined {
  // `rejectSelfDeadlock` and the drivers refuse nesting there.
  if (storage.capabilities.singleWriter) return undefined;
  let holders: AmbientTransaction[] | undefined;
  for (let current = ambient()?.transaction; current !== undefined; current = current.outer) {
    if (current.held !== undefined && poolOf(current.of) === poolOf(storage)) (holders ??= []).push(current);
  }
  return holders;
}

/**
 * Watches the transaction that `open` starts inside `holders`. Once the result is awaited, this warns, and rejects if
 * the pool deadlocks.
 *
 * @param open must call `onBegun` before it runs any work. A request cannot leave a driver's queue, so that call throws
 *   if the transaction was rejected in the meantime.
 */
export function nestedTransaction<R>(
  storage: Storage,
  holders: readonly AmbientTransaction[],
  open: (onBegun: () => void) => Promise<R>,
): Promise<R> {
  const detector = deadlockDetectorOf(storage);
  const result = Promise.withResolvers<R>();
  // Created here, so that its stack shows the call that nests.
  const deadlock = new Error(
    "Cannot open a transaction inside another: every connection of the pool is held by a transaction that waits for " +
      `a second one, or for the locks of one that does. ${REMEDY}`,
  );
  let state: "waiting" | "rejected" | "answered" = "waiting";
  const waiter: Waiter = {
    storage,
    holders,
    reject() {
      state = "rejected";
      result.reject(deadlock);
    },
  };
  const stopWaiting = (): void => {
    state = "answered";
    detector.delete(waiter);
  };
  open(() => {
    if (state === "rejected") throw deadlock;
    stopWaiting();
  }).then(result.resolve, (error) => {
    // The detector cannot see the connections that the application or a pooler holds.
    result.reject(state === "waiting" ? withTimeoutAdvice(error, `The pool may be full: ${NESTED}. ${REMEDY}`) : error);
    stopWaiting();
  });
  return WatchedPromise.of(result.promise, () => {
    if (!isEnclosed(waiter)) return;
    if (state === "waiting") detector.add(waiter);
    warnOnce(storage, "nested transaction", null, () => {
      log.warn(`${NESTED}; under load, that exhausts the pool. ${REMEDY}`);
    });
  });
}

/** A promise that reports when code waits for its value. Only handling its error, with `catch`, does not count. */
class WatchedPromise<R> extends Promise<R> {
  #onAwaited: () => void = () => {};

  static of<R>(source: Promise<R>, onAwaited: () => void): Promise<R> {
    const promise = new WatchedPromise<R>((resolve) => resolve(source));
    promise.#onAwaited = onAwaited;
    return promise;
  }

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  override then<A = R, B = never>(
    onFulfilled?: ((value: R) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const chained = super.then(onFulfilled, onRejected);
    if (!onFulfilled) return WatchedPromise.of(chained, this.#onAwaited);
    this.#onAwaited();
    return chained;
  }
}
