import { AsyncLocalStorage } from "node:async_hooks";
import { type Core, inside } from "../core.ts";
import type { Tx } from "../declaration/context.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import type { AfterCommit } from "./after_commit.ts";
import type { Cause } from "./ambient.ts";
import { confirmBesideJoined } from "./confirm_duplicate.ts";
import { drizzleSession, joinAny } from "./join_orm.ts";
import { Tracker } from "./tracker.ts";
import { findOtherDatabase } from "./own_database.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { bindMethods } from "../util/bind_methods.ts";

/** The internal interface behind the first argument of `fire`. */
export interface FiringSource {
  readonly core: Core;
  /** Whether this opens a transaction of its own for each call. */
  readonly outside?: boolean;
  /** The event being handled, for a receiver's context. Default: the ambient cause. */
  readonly cause?: Cause;
  /** The transaction that surrounds a consumer's handler, for its context. */
  readonly openScope?: TxScope | undefined;
  /**
   * Runs work in the transaction, opening it if necessary. `callsBack` is false if the work runs no user code that
   * could await a savepoint.
   */
  fireIn<R>(work: (scope: TxScope) => Promise<R>, callsBack?: boolean): Promise<R>;
}

/** The innermost fire around the current code. An inline receiver may set a savepoint during its own fire. */
const enclosingFire = new AsyncLocalStorage<Fire>();

/** A fire in progress. */
interface Fire {
  done: Promise<unknown> | undefined;
  /** The fire whose callback started this one. */
  readonly outer: Fire | undefined;
}

/** The scopes of the library's own transactions that are still open, by `keyOf` their client. */
const ownScopes = new WeakMap<object, TxScope>();

/** Identifies a transaction by its client. Drizzle's is identified by its session, which nested transactions share. */
function keyOf(client: unknown): object {
  return drizzleSession(client)?.session ?? Object(client);
}

/** The state of one transaction or savepoint: its pending fires, its veto and its post-commit work. */
export class TxScope<Client = unknown> implements Tx<Client>, FiringSource {
  readonly core: Core;
  readonly storageTx: StorageTransaction<Client>;
  afterCommit: AfterCommit[] = [];
  /** The server whose standby may lack the original of a `DuplicateEvent`, unless this transaction commits. */
  duplicateOn: string | undefined;
  readonly #joined: boolean;
  /** This scope's key in `ownScopes`. Undefined in a transaction that the application opened. */
  readonly #ownKey: object | undefined;
  readonly #tracker = new Tracker();
  #veto: { readonly reason: unknown } | undefined;
  #fires: Set<Fire> | undefined;
  #savepointIsOpen = false;
  #isAbandoned = false;
  #closed = false;
  #databaseChecked: Promise<void> | undefined;

  constructor(core: Core, storageTx: StorageTransaction<Client>, joined = false) {
    this.core = core;
    this.storageTx = storageTx;
    this.#joined = joined;
    this.#ownKey = joined ? undefined : keyOf(storageTx.client);
    if (this.#ownKey) ownScopes.set(this.#ownKey, this as TxScope);
    bindMethods(this, "savepoint");
  }

  /** The scope whose client this is, if the outbox opened that transaction and has yet to end it. */
  static ownerOf<Client>(core: Core<Client>, client: unknown): TxScope<Client> | undefined {
    const scope = ownScopes.get(keyOf(client));
    return scope?.core === core ? scope as TxScope<Client> : undefined;
  }

  /** The scope of a transaction that the application opened with a driver or an ORM. */
  static join<Client>(core: Core<Client>, trx: unknown): TxScope<Client> {
    return new TxScope(core as Core, joinAny(core.storage, trx), true);
  }

  get client(): Client {
    return this.storageTx.client;
  }

  get [inside](): FiringSource {
    return this as unknown as FiringSource;
  }

  fireIn<R>(given: (scope: TxScope) => Promise<R>, callsBack = true): Promise<R> {
    const work = this.#joined ? this.#inOwnDatabase(given) : given;
    return this.track(async () => {
      this.#requireNoOpenSavepoint("fire in");
      const fire: Fire = { done: undefined, outer: callsBack ? enclosingFire.getStore() : undefined };
      const scope = this as unknown as TxScope;
      const fired = callsBack ? enclosingFire.run(fire, work, scope) : work(scope);
      fire.done = fired;
      (this.#fires ??= new Set()).add(fire);
      try {
        return await fired;
      } finally {
        this.#fires.delete(fire);
      }
    });
  }

  #inOwnDatabase<R>(work: (scope: TxScope) => Promise<R>): (scope: TxScope) => Promise<R> {
    return async (scope) => {
      try {
        return await withOutboxName(this.core.name, () => work(scope));
      } finally {
        // Also after a failure, since the tables that another database lacks are not the real problem.
        await this.requireOwnDatabase();
      }
    };
  }

  /**
   * Vetoes a joined transaction that is on another database. Call it after writing: the check uses the reply to the
   * join, and waiting for that first would cost a round trip. Undefined if the outbox opened the transaction.
   */
  requireOwnDatabase(): Promise<void> | undefined {
    if (!this.#joined) return undefined;
    return this.#databaseChecked ??= findOtherDatabase(this.core, this.storageTx).then(async (refusal) => {
      if (refusal === undefined) return;
      await this.markRollbackOnly(refusal);
      throw refusal;
    });
  }

  /**
   * Call this before throwing `DuplicateEvent` on a server with a synchronous standby. A receiver's transaction needs
   * nothing more, because its rollback is followed by the write of its outcome.
   */
  async confirmDuplicate(server: string): Promise<void> {
    if (this.#joined) await confirmBesideJoined(this.core.storage, server);
    else this.duplicateOn = server;
  }

  // Savepoints nest per connection. Rolling one back would also undo concurrent work of the outer scope or of a sibling
  // savepoint.
  #requireNoOpenSavepoint(what: string): void {
    if (!this.#savepointIsOpen) return;
    throw new TypeError(
      `Cannot ${what} a transaction while a savepoint of it is open: use the savepoint's own handle, or await it first`,
    );
  }

  /** Delays the commit until `work` finishes, and prevents it if `work` failed without being awaited. */
  track<R>(work: () => Promise<R>): Promise<R> {
    if (this.#closed) return Promise.reject(new TypeError("Cannot fire: the transaction has ended"));
    return this.#tracker.track(work);
  }

  /**
   * Vetoes the commit, even if the caller catches the error. A joined transaction is aborted in the database
   * immediately, because user code commits it.
   */
  async markRollbackOnly(reason: unknown): Promise<void> {
    this.#veto ??= { reason };
    if (this.#joined) await this.storageTx.markRollbackOnly();
  }

  /** Drops the post-commit work of vetoed events. */
  forget(eventIds: readonly string[]): void {
    // Our own scope commits nothing after a veto, and filtering for each of many failing fires would take long.
    if (this.#veto && !this.#joined) this.afterCommit = [];
    else this.afterCommit = this.afterCommit.filter((one) => !eventIds.includes(one.eventId));
  }

  /** The first veto, if any. */
  get veto(): { readonly reason: unknown } | undefined {
    return this.#veto;
  }

  /** Whether the work has ended. A veto then comes too late to prevent the commit. */
  get isClosed(): boolean {
    return this.#closed;
  }

  /** How many fires and savepoints the commit has yet to wait for. */
  get pendingCount(): number {
    return this.#tracker.pendingCount;
  }

  /** Waits for pending work. */
  async quiet(): Promise<void> {
    if (this.#tracker.open) await this.#tracker.quiet();
  }

  /**
   * Waits for pending fires and closes the scope. Call it after the work returns and before the commit.
   *
   * @throws the reason of a veto, or the error of an unawaited fire
   */
  async finish(): Promise<void> {
    // Yield even when idle, so that work which just finished can start more.
    await (this.#tracker.open ? this.#tracker.quiet() : null);
    this.#close();
    if (this.#veto) throw this.#veto.reason;
    if (this.#tracker.open) await this.#tracker.finish();
    if (this.storageTx.flush) await this.storageTx.flush();
  }

  /** Closes the scope after the work threw. Waits for pending fires and ignores their errors. */
  async fail(): Promise<void> {
    this.#close();
    if (!this.#isAbandoned) await this.#tracker.quiet();
  }

  /**
   * Closes the scope of an interrupted handler without waiting, since it may never finish. After the rollback, the
   * guarded handle rejects its statements.
   */
  abandon(): void {
    this.#close();
    this.#isAbandoned = true;
  }

  #close(): void {
    this.#closed = true;
    // A client may be reused, so the entry can already belong to a later scope.
    if (this.#ownKey && ownScopes.get(this.#ownKey) === this) ownScopes.delete(this.#ownKey);
  }

  savepoint<R>(work: (tx: TxScope<Client>) => Promise<R> | R): Promise<R> {
    return this.track(async () => {
      this.#requireNoOpenSavepoint("set a savepoint in");
      this.#savepointIsOpen = true;
      try {
        return await this.#savepoint(work);
      } finally {
        this.#savepointIsOpen = false;
      }
    });
  }

  async #savepoint<R>(work: (tx: TxScope<Client>) => Promise<R> | R): Promise<R> {
    // Let unawaited fires finish first, except those enclosing this call, which would deadlock.
    const others = new Set(this.#fires);
    for (let fire = enclosingFire.getStore(); fire !== undefined; fire = fire.outer) others.delete(fire);
    await Promise.allSettled([...others].map((fire) => fire.done));
    const { result, fired } = await this.storageTx.savepoint(async (storageTx) => {
      const scope = new TxScope(this.core, storageTx, this.#joined);
      try {
        return { result: await runScope(scope, work), fired: scope.afterCommit };
      } finally {
        this.duplicateOn ??= scope.duplicateOn;
      }
    });
    this.afterCommit.push(...fired);
    return result;
  }
}

/** Runs work in a scope up to the point where it may commit. */
export async function runScope<R, Client>(
  scope: TxScope<Client>,
  work: (tx: TxScope<Client>) => Promise<R> | R,
): Promise<R> {
  try {
    const result = await work(scope);
    await scope.finish();
    return result;
  } catch (error) {
    await scope.fail();
    throw error;
  }
}
