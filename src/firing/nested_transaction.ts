// A transaction that is opened inside another needs a second connection. That works until it needs a lock of the
// outer one, or so many overlap that the outer ones hold the whole pool.

import { OutcomeUnknown } from "../errors.ts";
import { poolOf } from "../storage/contract/pool.ts";
import type { Backend } from "../storage/contract/backend.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { ambient, type AmbientTransaction } from "./ambient.ts";
import { LockDeadlockWatch } from "./lock_deadlock.ts";
import { probe } from "./open_joins.ts";
import { deadlockDetectorOf, isEnclosed, type Waiter } from "./pool_deadlock.ts";
import { withLockAdvice, withTimeoutAdvice } from "./timeout_advice.ts";
import type { TxScope } from "./transaction.ts";

const REMEDY = "Pass the open transaction on (tx, or ctx.transaction() in a handler), use tx.savepoint, " +
  "or open the second one after the first has ended";

const NESTED = "a transaction was opened inside another, so it commits separately and needs a second connection";

const LOCK_ADVICE = `This transaction was opened inside another, which may hold the lock. ${REMEDY}`;

const log = logger(["firing"]);

/** The transactions on one database that surround some code. */
export interface Enclosing {
  /** Those that the library opened, from the innermost. */
  readonly own: readonly AmbientTransaction[];
  /** Those that were joined in `outbox.joining`. They may have ended. */
  readonly joined: readonly StorageTransaction[];
}

/** The transactions around the caller that are on this storage's pool or at its address. Undefined if none. */
export function enclosingTransactions(storage: Backend): Enclosing | undefined {
  let current = ambient()?.transaction;
  // With a single writer, `rejectSelfDeadlock` and the drivers refuse nesting.
  if (current === undefined || storage.capabilities.singleWriter) return undefined;
  const own: AmbientTransaction[] = [];
  const joined: StorageTransaction[] = [];
  for (; current !== undefined; current = current.outer) {
    if (!current.open || poolOf(current.of) !== poolOf(storage) && current.of.address !== storage.address) continue;
    if (current.held !== undefined) own.push(current);
    joined.push(...current.joining?.joinedByCaller() ?? []);
  }
  return own.length + joined.length > 0 ? { own, joined } : undefined;
}

/**
 * Watches the transaction that `open` starts inside others. Once the result is awaited, this warns, and rejects if the
 * pool deadlocks or the transaction waits for their locks.
 *
 * @param open must await `onBegun` before it runs any work. A request cannot leave a driver's queue, so that call
 *   throws if the transaction was rejected in the meantime.
 */
export function nestedTransaction<R>(
  storage: Backend,
  enclosing: Enclosing,
  open: (onBegun: (scope: TxScope) => Promise<void>) => Promise<R>,
): Promise<R> {
  const detector = deadlockDetectorOf(storage);
  const result = Promise.withResolvers<R>();
  // Created here, so that their stacks show the call that nests.
  const poolDeadlock = new Error(
    "Cannot open a transaction inside another: every connection of the pool is held by a transaction that waits for " +
      `a second one, or for the locks of one that does. ${REMEDY}`,
  );
  const lockDeadlock = new Error(
    `Cannot finish a transaction inside another: it waits for a lock of the outer one, which waits for it. ${REMEDY}`,
  );
  let state: "waiting" | "rejected" | "running" | "blocked" = "waiting";
  let scope: TxScope | undefined;
  const waiter: Waiter = {
    storage,
    holders: enclosing.own.filter(({ of }) => poolOf(of) === poolOf(storage)),
    reject() {
      state = "rejected";
      result.reject(poolDeadlock);
    },
  };
  const locks = new LockDeadlockWatch(() => stillOpen(enclosing), () => {
    state = "blocked";
    // COMMIT may be queued behind the waiting statement, and then only the server can tell the outcome.
    if (scope!.isClosed) return;
    void scope!.markRollbackOnly(lockDeadlock);
    result.reject(lockDeadlock);
  });
  const explain = (error: unknown): unknown => {
    // The detector cannot see the connections that the application or a pooler holds.
    if (state === "waiting") return withTimeoutAdvice(error, `The pool may be full: ${NESTED}. ${REMEDY}`);
    if (state === "blocked" && !(error instanceof OutcomeUnknown)) return lockDeadlock;
    return withLockAdvice(error, LOCK_ADVICE);
  };
  open(async (begun) => {
    if (state === "rejected") throw poolDeadlock;
    state = "running";
    scope = begun;
    detector.delete(waiter);
    await locks.identify(storage, begun.storageTx);
  }).then(result.resolve, (error) => result.reject(explain(error))).finally(() => {
    if (state === "waiting") state = "rejected";
    detector.delete(waiter);
    locks.stop();
  });
  return WatchedPromise.of(result.promise, () => {
    locks.start();
    if (!isEnclosed(waiter)) return;
    if (state === "waiting") detector.add(waiter);
    warnOnce(storage, "nested transaction", null, () => {
      log.warn(`${NESTED}; under load, that exhausts the pool. ${REMEDY}`);
    });
  });
}

async function stillOpen({ own, joined }: Enclosing): Promise<StorageTransaction[]> {
  const states = await Promise.all(joined.map(probe));
  return [...own.flatMap(({ held }) => held ?? []), ...joined.filter((_, index) => states[index] === "open")];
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
