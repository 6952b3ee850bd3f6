import { writeIn } from "../../connection/boundaries.ts";
import type { StatementObserver } from "../../connection/guard.ts";
import type { Begun, Joined, Parameter, Prepare, Row, Statement } from "../drivers/client.ts";
import { causeOf, isFollowUpError } from "../drivers/errors.ts";
import { SessionTimeouts } from "./session_timeouts.ts";
import type { TransactionSession } from "./transaction_session.ts";

/** A postgres.js query. `executed` stays false until it is sent, and always for a fragment of another query. */
type Query = Promise<unknown> & {
  readonly executed?: boolean;
  readonly strings?: readonly string[];
  reject?(error: unknown): void;
};

/**
 * Detects failed or unawaited statements in one transaction. The drivers miss statements that fail after their scope
 * has ended, and postgres.js 3 also misses failures of its own savepoint statements.
 *
 * The guard on the user's handle reports the user's statements here, and `track` adds this library's. The transaction's
 * owner then asks whether it may commit, and whether an error came from this connection or from the user's code.
 */
export class StatementTracker implements StatementObserver {
  readonly timeouts: SessionTimeouts = new SessionTimeouts();
  /** Undefined until the transaction has begun, and inside a caller's transaction. */
  session: TransactionSession | undefined;
  /** The statements and savepoints that have not settled, including lazy queries that were never started. */
  #unsettled: Set<Query> | undefined;
  /** Tells the savepoints in `#unsettled` from the statements. */
  #savepoints: WeakSet<Query> | undefined;
  /** The errors that came from this transaction's connection. */
  #errors: Set<unknown> | undefined;
  /** The errors that savepoint callbacks threw. */
  #callbackErrors: Set<unknown> | undefined;
  #inDoubt = false;
  #hasOtherRights = false;
  /** Resolves when all statements passed to `deferred` have settled. */
  #deferred: Promise<unknown> | undefined;
  #deferredInFlight = 0;
  #deferredFailure: { readonly error: unknown } | undefined;

  sent(query: Promise<unknown>): void {
    const sentAt = performance.now();
    this.#follow(query, sentAt, (error) => void (this.#errors ??= new Set()).add(error));
  }

  usedAsFragment(query: Promise<unknown>): void {
    this.#unsettled?.delete(query);
  }

  /**
   * postgres.js runs a query only when it is awaited. A forgotten `await` would commit an event without its change, or
   * a success without its work.
   *
   * @throws {TypeError} naming the first write that never ran
   */
  requireRun(): void {
    for (const { executed, strings } of this.#unsettled ?? []) {
      const change = executed === false && writeIn(strings?.join("?") ?? "");
      if (change) throw new TypeError(`Cannot commit: "${change}" has not run, since nobody awaited it`);
    }
  }

  entered(scope: Promise<unknown>): void {
    (this.#savepoints ??= new WeakSet()).add(scope);
    // An error thrown by the callback may come from another server, and its statements are tracked separately. Any
    // other error belongs to this connection.
    this.#follow(scope, undefined, (error) => {
      if (!this.#callbackErrors?.has(error)) (this.#errors ??= new Set()).add(error);
    });
  }

  threw(error: unknown): void {
    (this.#callbackErrors ??= new Set()).add(error);
  }

  /**
   * Tracks a statement or savepoint until it settles. `sentAt` is undefined for a savepoint: its callback may leave the
   * session idle, so its duration says nothing about the server's idle timer.
   */
  #follow(query: Query, sentAt: number | undefined, failed: (error: unknown) => void): void {
    const queries = this.#unsettled ??= new Set();
    queries.add(query);
    // The plain `then` does not start a lazy query.
    Promise.prototype.then.call(query, () => {
      queries.delete(query);
      if (sentAt !== undefined) this.timeouts.onAnswered(sentAt);
    }, (error) => {
      queries.delete(query);
      if (sentAt !== undefined) this.timeouts.onError(error, sentAt);
      failed(error);
      this.#inDoubt = true;
    });
  }

  /** Tracks a statement that is not awaited before COMMIT. */
  deferred(query: Promise<unknown>): void {
    this.#deferredInFlight++;
    const settled = query.then(() => void this.#deferredInFlight--, (error) => {
      this.#deferredInFlight--;
      this.#deferredFailure ??= { error };
      (this.#errors ??= new Set()).add(error);
    });
    this.#deferred = this.#deferred === undefined ? settled : Promise.all([this.#deferred, settled]);
  }

  /**
   * Waits for the deferred statements.
   *
   * @throws the first one's error; the transaction was then rolled back, even if COMMIT resolved
   */
  async awaitDeferred(): Promise<void> {
    await this.#deferred;
    this.check();
  }

  /** Whether a deferred statement is in flight. */
  get isWaiting(): boolean {
    return this.#deferredInFlight > 0;
  }

  /** Whether any statement is in flight. */
  get isRunningStatement(): boolean {
    return this.isWaiting ||
      [...this.#unsettled ?? []].some((query) => query.executed !== false && !this.#savepoints?.has(query));
  }

  /** Whether the work has used the transaction at all. */
  get hasSentStatements(): boolean {
    return this.#unsettled !== undefined || this.#deferred !== undefined;
  }

  /** @throws the error of a deferred statement that has already failed */
  check(): void {
    if (this.#deferredFailure !== undefined) throw this.#deferredFailure.error;
  }

  /** Replaces a "transaction aborted" error with its cause, if known. */
  reasonOf(error: unknown): unknown {
    return isFollowUpError(error) && this.#deferredFailure !== undefined ? this.#deferredFailure.error : error;
  }

  /** Whether the error came from a statement of this transaction. */
  isOwnError(error: unknown): boolean {
    return this.#errors?.has(error) ?? false;
  }

  /** The errors of this transaction's statements, including those that the caller caught. */
  get errors(): readonly unknown[] {
    return [...this.#errors ?? []];
  }

  /** The error with which the database itself failed the transaction: a session timeout, a failover or a full disk. */
  get databaseFailure(): unknown {
    return this.timeouts.error ?? this.session?.goneWith ?? this.errors.find((error) => causeOf(error) === "full");
  }

  /** Rejects queued queries after a connection loss; postgres.js 3 would never settle them. */
  lost(reason: unknown): void {
    this.timeouts.onError(reason);
    for (const query of this.#unsettled ?? []) if (query.executed) query.reject?.(reason);
  }

  markUncertain(): void {
    this.#inDoubt = true;
  }

  privilegesChanged(): void {
    this.#hasOtherRights = true;
  }

  /** Whether the user's code switched role or made the transaction read-only. */
  get hasOtherRights(): boolean {
    return this.#hasOtherRights;
  }

  /** Whether the transaction may be aborted, so that the server must confirm it. */
  get isInDoubt(): boolean {
    if (this.#inDoubt) return true;
    if (this.#unsettled === undefined) return false;
    for (const query of this.#unsettled) if (query.executed !== false) return true;
    return false;
  }

  /** Wraps a transaction so that this library's statements are tracked too. */
  track<Tx>(on: Joined<Tx> & Partial<Begun<Tx>>): Joined<Tx> {
    return on.sendsAtOnce ? new TrackedTransaction(on, this) : new TrackedScope(on, this);
  }
}

/** A transaction or savepoint that reports this library's statements to the tracker. */
class TrackedScope<Tx> implements Joined<Tx> {
  readonly handle: Tx;
  protected readonly on: Joined<Tx>;
  protected readonly tracker: StatementTracker;

  constructor(on: Joined<Tx>, tracker: StatementTracker) {
    this.handle = on.handle;
    this.on = on;
    this.tracker = tracker;
  }

  run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]> {
    const running = this.on.run(statement, parameters, prepare);
    this.tracker.sent(running);
    return running;
  }

  savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
    const scope = this.on.savepoint(async (inner) => {
      try {
        return await work(new TrackedScope(inner, this.tracker));
      } catch (error) {
        this.tracker.threw(error);
        throw error;
      }
    });
    this.tracker.entered(scope);
    return scope;
  }
}

/** Only the top level can defer statements: a savepoint could roll a failure back and continue. */
class TrackedTransaction<Tx> extends TrackedScope<Tx> {
  defer(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): void {
    this.tracker.deferred(this.on.run(statement, parameters, prepare));
  }
}
