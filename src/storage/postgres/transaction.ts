import { guard, type GuardState, scopeOf } from "../connection/guard.ts";
import type { Fence } from "../contract/settlement.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Begun, Joined, Parameter, Prepare, Statement } from "./drivers/client.ts";
import { refuseForeignHelpers } from "./drivers/postgresjs/foreign_helpers.ts";
import { isPostgresJsTransaction } from "./drivers/postgresjs/adapter.ts";
import type { EndWatch } from "./connection/transaction_watch.ts";
import { StatementTracker } from "./connection/statement_tracker.ts";
import { failAtCommit } from "./statements/fragments/session.ts";
import { query, runOn } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

/**
 * An open Postgres transaction or savepoint. There are two kinds, and each stops late statements in its own way:
 *
 * - One that this library opened has a `GuardState`, which makes its `client` throw after the end.
 * - One that the application opened, and this library joined, has a `JoinedMark`, which statements check on the server.
 */
export class PostgresTransaction<Tx> implements StorageTransaction<Tx> {
  readonly client: Tx;
  /** The claims that this transaction and its enclosing ones acknowledge. */
  readonly acknowledges: readonly Fence[];
  readonly #joined: Joined<Tx>;
  readonly #statements: Statements;
  readonly #state: GuardState | null;
  readonly #mark: JoinedMark | null;
  readonly #begun: Pick<Begun<Tx>, "release"> | null;
  /** Whether this library set the first savepoint. Undefined until it sets one. */
  #ownsFirstSavepoint: boolean | undefined;

  /** With a `state`, this transaction and its `client` reject all use once the guard is closed. */
  constructor(
    joined: Joined<Tx>,
    statements: Statements,
    state: GuardState | null = null,
    mark: JoinedMark | null = null,
    acknowledges: readonly Fence[] = [],
    begun: Pick<Begun<Tx>, "release"> | null = null,
  ) {
    this.#begun = begun;
    this.acknowledges = acknowledges;
    this.#mark = mark;
    this.#joined = joined;
    this.#statements = statements;
    this.#state = state;
    const checkArguments = isPostgresJsTransaction(joined.handle) ? refuseForeignHelpers : undefined;
    this.client = state === null ? joined.handle : guard(joined.handle as object, state, checkArguments) as Tx;
  }

  /**
   * Where statements of this library run.
   *
   * @throws {TypeError} when the transaction has ended.
   */
  get joined(): Joined<Tx> {
    const refusal = this.#state?.refusal ?? null;
    if (refusal !== null) throw new TypeError(refusal);
    return this.#joined;
  }

  /**
   * Sends a statement that returns nothing and whose failure fails the transaction, without waiting if possible. Waits
   * once the user has set a savepoint, because its rollback could hide the failure.
   */
  async send(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<void> {
    const { joined } = this;
    if (joined.defer !== undefined && !this.hadForeignSavepoints) joined.defer(statement, parameters, prepare);
    else await joined.run(statement, parameters, prepare);
  }

  /**
   * Returns the token with which a statement checks that it still runs in this joined transaction; null if we own the
   * transaction. The first call pipelines a statement that sets it.
   */
  mark(prepare: Prepare): string | null {
    if (this.#mark === null) return null;
    if (!this.#mark.isSet) {
      this.#mark.isSet = !this.#joined.marksEachUse;
      const { token, transaction } = this.#mark;
      transaction.databaseId = query(runOn(this.joined, prepare), this.#statements.markJoined, { mark: token })
        .then(([row]) => {
          transaction.id ??= row?.transactionId ?? undefined;
          return row?.databaseId ?? undefined;
        })
        // If this fails, so does the next statement.
        .catch(() => undefined);
    }
    return this.#mark.token;
  }

  /** The id of a joined transaction's database, which the mark's statement returns. */
  async databaseId(prepare: Prepare): Promise<string | undefined> {
    if (this.#mark?.transaction.databaseId === undefined) this.mark(prepare);
    return await this.#mark?.transaction.databaseId;
  }

  get id(): string | undefined {
    return this.#mark?.transaction.id;
  }

  get isOpen(): boolean | undefined {
    const watch = this.#mark?.watch;
    return watch?.seesEveryEnd || watch?.hasEnded ? !watch.hasEnded : this.#joined.isOpen?.();
  }

  get holdsFullPool(): boolean {
    return this.#joined.holdsFullPool?.() ?? false;
  }

  get endedEarly(): boolean {
    return this.#mark?.watch?.endedEarly ?? false;
  }

  get hasNestedCommit(): boolean {
    return this.#mark?.watch?.hasNestedCommit ?? false;
  }

  async isStillOpen(): Promise<boolean> {
    const watch = this.#mark?.watch;
    if (watch?.hasEnded) return false;
    const rows = await query(runOn(this.joined, false), this.#statements.isJoined, { mark: this.mark(false) });
    // Prefer the watch: rolling back the savepoint that set the mark removes it from a transaction that is still open.
    return watch?.seesEveryEnd ? !watch.hasEnded : rows.length > 0;
  }

  /** Undefined for a joined transaction. */
  get tracker(): StatementTracker | undefined {
    return this.#state?.observer instanceof StatementTracker ? this.#state.observer : undefined;
  }

  get hadForeignSavepoints(): boolean {
    return this.#state?.foreignSavepoints.wereSet ?? false;
  }

  async savepoint<R>(work: (tx: StorageTransaction<Tx>) => Promise<R>): Promise<R> {
    this.#ownsFirstSavepoint ??= !this.hadForeignSavepoints;
    const state = this.#state === null ? null : scopeOf(this.#state);
    const run = async (inner: Joined<Tx>): Promise<R> => {
      try {
        return await work(
          new PostgresTransaction(inner, this.#statements, state, inside(this.#mark), this.acknowledges),
        );
      } finally {
        // Close the guard before the savepoint ends; a statement sent later would commit with the outer transaction.
        state?.end();
      }
    };
    const scopes = state?.scopes;
    if (scopes === undefined) return await this.joined.savepoint(run);
    return await scopes.opened(this.joined.savepoint((inner) => scopes.runCallback(() => run(inner))));
  }

  /**
   * Returns to the top level, if the driver has stayed in a savepoint that has ended; see `Begun.release`. Does not
   * wait, because a failure also fails the next statement.
   */
  releaseSavepoints(): void {
    if (this.#ownsFirstSavepoint) this.#begun?.release?.().catch(() => {});
    this.#ownsFirstSavepoint = false;
  }

  /**
   * Marks the transaction as rollback-only. A statement that fails aborts it, and the driver then rejects its COMMIT.
   * An ORM may take the server's answer to that COMMIT for a success, so there the COMMIT itself is made to fail.
   */
  async markRollbackOnly(): Promise<void> {
    const run = runOn(this.#joined, false);
    try {
      const mark = this.mark(false);
      if (this.#joined.throughOrm && mark !== null) await run(failAtCommit(mark), []);
      else await query(run, this.#statements.markRollbackOnly, { mark });
    } catch {
      // The transaction is now aborted, or has ended.
    }
  }
}

/**
 * Identifies a transaction that the application commits or rolls back. The token is stored in a transaction-local
 * setting on the server. A fire that arrives after the transaction has ended does not find it and writes nothing, where
 * it would otherwise autocommit or land in the connection's next transaction.
 */
export interface JoinedMark {
  readonly token: string;
  readonly watch: EndWatch | undefined;
  /** Filled in by the statement that sets the mark, and shared with savepoints. */
  readonly transaction: { id?: string | undefined; databaseId?: Promise<string | undefined> };
  /** Whether the statement that stores the token has been sent, and need not be repeated. */
  isSet: boolean;
}

let markPrefix: string | undefined;
let markCount = 0;

/**
 * Creates a mark whose token is this process's UUID and a counter, so that later tokens sort after it. See
 * `isInMarkedTransaction`.
 */
export function joinedMark(watch?: EndWatch): JoinedMark {
  markPrefix ??= crypto.randomUUID();
  return { token: markPrefix + String(++markCount).padStart(16, "0"), watch, transaction: {}, isSet: false };
}

// Copied because a mark set inside a savepoint may be rolled back with it, while an outer mark also holds inside.
function inside(mark: JoinedMark | null): JoinedMark | null {
  return mark === null ? null : { ...mark };
}

/** @throws {TypeError} if the transaction belongs to another storage. */
export function asPostgres<Tx>(tx: StorageTransaction): PostgresTransaction<Tx> {
  if (tx instanceof PostgresTransaction) return tx;
  if (tx?.wrapped !== undefined) return asPostgres(tx.wrapped);
  throw new TypeError("Cannot use this transaction on Postgres: it was opened by another storage");
}
