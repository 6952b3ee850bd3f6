import { failureCauseOf } from "../../util/failure_policy.ts";
import { type ForeignSavepoints, guard, type GuardState } from "../connection/guard.ts";
import type { Fence } from "../contract/settlement.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import { failureOf } from "./drivers/errors.ts";
import type { OpenTransaction, Row, Statement } from "./drivers/client.ts";

/** Random, because an application savepoint with the same name would shadow ours. */
const SAVEPOINT = `owed_${crypto.randomUUID().replaceAll("-", "")}`;

/** The savepoint set by the preamble of a receiver's transaction. */
export const FIRST_SAVEPOINT: string = `${SAVEPOINT}_0`;

const SAVEPOINT_ENDED = "Cannot use this transaction: its savepoint has ended";

/** State shared by all scopes of a transaction. */
interface Root<Tx> {
  readonly open: OpenTransaction<Tx>;
  /** Whether the application opened it. Its handle is then not guarded. */
  readonly isForeign: boolean;
  /** Counter for unique savepoint names. */
  savepoints: number;
}

/** A transaction, or a savepoint scope within one. */
export class SqliteTransaction<Tx> implements StorageTransaction<Tx> {
  readonly client: Tx;
  readonly state: ScopeState;
  /** The claims acknowledged by this scope and its enclosing scopes. */
  readonly acknowledges: readonly Fence[];
  readonly #root: Root<Tx>;
  readonly #outer: SqliteTransaction<Tx> | undefined;
  #isRollbackOnly = false;

  private constructor(root: Root<Tx>, outer?: SqliteTransaction<Tx>, acknowledged: readonly Fence[] = []) {
    this.acknowledges = [...outer?.acknowledges ?? [], ...acknowledged];
    this.#root = root;
    this.#outer = outer;
    this.state = new ScopeState(outer?.state);
    const { handle } = root.open;
    this.client = root.isForeign ? handle : root.open.guard?.(this.state) ?? guard(handle as object, this.state) as Tx;
  }

  /** Wraps a transaction opened by the storage. */
  static own<Tx>(open: OpenTransaction<Tx>): SqliteTransaction<Tx> {
    return new SqliteTransaction({ open, isForeign: false, savepoints: 0 });
  }

  /** Wraps a transaction opened by the application. */
  static foreign<Tx>(open: OpenTransaction<Tx>): SqliteTransaction<Tx> {
    return new SqliteTransaction({ open, isForeign: true, savepoints: 0 });
  }

  /** Narrows the `tx` or `within` argument of a storage method. */
  static of(tx: StorageTransaction): SqliteTransaction<unknown> {
    if (tx instanceof SqliteTransaction) return tx;
    if (tx?.wrapped !== undefined) return SqliteTransaction.of(tx.wrapped);
    throw new TypeError("Cannot use this transaction: it belongs to a different storage");
  }

  /** The error that ended the whole transaction, or that of a statement which found the database full. */
  get databaseFailure(): unknown {
    const error = this.state.failure?.cause;
    const isFull = (failureCauseOf(error) ?? failureOf(error)?.cause) === "full";
    return this.#root.open.abortedBy ?? (isFull ? error : undefined);
  }

  get isOpen(): boolean {
    const { open } = this.#root;
    return open.isOpenForOwner ?? open.isOpen;
  }

  isStillOpen(): Promise<boolean> {
    return Promise.resolve(this.#root.open.isOpen);
  }

  get hadForeignSavepoints(): boolean {
    return this.state.foreignSavepoints.wereSet;
  }

  get isRollbackOnly(): boolean {
    return this.#isRollbackOnly;
  }

  /** Creates a nested scope with its own handle, optionally acknowledging claims. */
  scope(acknowledged?: readonly Fence[]): SqliteTransaction<Tx> {
    return new SqliteTransaction(this.#root, this, acknowledged);
  }

  /** Runs statements. Throws if the scope has ended. */
  async run(statements: readonly Statement[]): Promise<Row[][]> {
    return await this.#open.run(statements);
  }

  /** Whether the driver is synchronous, and so supports `runSync`. */
  get isSynchronous(): boolean {
    return this.#root.open.runSync !== undefined;
  }

  /** Like `run`, without yielding. */
  runSync(statements: readonly Statement[]): Row[][] {
    return this.#open.runSync!(statements);
  }

  /** Runs one statement that returns no rows, and returns the number of changed rows. */
  async change(statement: Statement): Promise<number> {
    return await this.#open.change(statement);
  }

  /** Keeps the application from committing its own transaction in the middle of `writing`, which it returns. */
  beforeCommit<R>(writing: Promise<R>): Promise<R> {
    if (this.#root.isForeign) this.#root.open.delayCommit?.(writing);
    return writing;
  }

  get #open(): OpenTransaction<Tx> {
    const { refusal } = this.state;
    if (refusal !== null) throw new TypeError(refusal);
    return this.#root.open;
  }

  async savepoint<R>(work: (tx: SqliteTransaction<Tx>) => Promise<R>): Promise<R> {
    const name = await this.beginSavepoint();
    const inner = this.scope();
    try {
      const result = await work(inner);
      if (inner.isRollbackOnly) throw rollbackOnlyError("savepoint");
      await this.releaseSavepoint(name);
      inner.state.mergeIntoOuter();
      return result;
    } catch (error) {
      // The work may still be running. A statement that it sent behind the rollback would commit with the outer scope.
      inner.state.invalidate(SAVEPOINT_ENDED);
      await this.undoSavepoint(name);
      throw error;
    } finally {
      inner.state.invalidate(SAVEPOINT_ENDED);
    }
  }

  /** Sets a savepoint and returns its name. */
  async beginSavepoint(): Promise<string> {
    const name = `${SAVEPOINT}_${this.#root.savepoints += 1}`;
    await this.run([{ sql: `savepoint ${name}`, args: [] }]);
    return name;
  }

  /** Removes the savepoint and keeps its changes. */
  async releaseSavepoint(name: string): Promise<void> {
    await this.#root.open.run([{ sql: `release ${name}`, args: [] }]);
  }

  /** Rolls back to the savepoint and keeps it. Does nothing if the transaction has ended. */
  async returnToSavepoint(name: string): Promise<void> {
    const { open } = this.#root;
    if (open.isOpen) await open.run([{ sql: `rollback to ${name}`, args: [] }]);
  }

  /** Rolls back to the savepoint and removes it. */
  async undoSavepoint(name: string): Promise<void> {
    await this.returnToSavepoint(name);
    if (this.#root.open.isOpen) await this.releaseSavepoint(name);
  }

  /** Marks this scope as rollback-only. Our own scopes roll back when they end, and a joined transaction at once. */
  async markRollbackOnly(): Promise<void> {
    this.#isRollbackOnly = true;
    const { open, isForeign } = this.#root;
    if (!isForeign || this.#outer) return;
    await open.rollback();
    if (open.isOpen) throw new Error("Cannot roll the joined transaction back: it is still open after rollback()");
  }
}

/** Thrown instead of committing a rollback-only scope. */
export function rollbackOnlyError(what: "transaction" | "savepoint"): Error {
  return new Error(`Cannot commit the ${what}: it was refused while it was open, and has been rolled back`);
}

/** Tracks whether a scope has ended and whether a statement failed in it. */
class ScopeState implements GuardState {
  readonly dialect = "sqlite";
  readonly foreignSavepoints: ForeignSavepoints;
  readonly #outer: ScopeState | undefined;
  #refusal: string | null = null;
  #failure: { readonly cause: unknown } | undefined;

  /** `outer` is the enclosing scope. */
  constructor(outer?: ScopeState) {
    this.#outer = outer;
    this.foreignSavepoints = outer?.foreignSavepoints ?? { wereSet: false };
  }

  get refusal(): string | null {
    return this.#refusal ?? this.#outer?.refusal ?? null;
  }

  /** The first statement that failed. */
  get failure(): { readonly cause: unknown } | undefined {
    return this.#failure;
  }

  /** Makes every later use throw with this message. */
  invalidate(reason: string): void {
    this.#refusal ??= reason;
  }

  failed(cause: unknown): void {
    this.#failure ??= { cause };
  }

  /** Called when the savepoint is released. The outer scope inherits a failure even if the application caught it. */
  mergeIntoOuter(): void {
    if (this.#failure) this.#outer?.failed(this.#failure.cause);
  }
}
