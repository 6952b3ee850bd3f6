// deno-lint-ignore-file require-await -- the driver is synchronous, and its errors must become rejections
import { type GuardState, inspect } from "../../connection/guard.ts";
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import type { OpenTransaction, Row, Statement } from "./client.ts";
import { transactionEnded } from "./errors.ts";
import { checkForeignKeys } from "./foreign_keys.ts";
import { keepingLastRowid } from "./last_rowid.ts";

/** Connection methods whose first argument is SQL. */
const TAKES_SQL: ReadonlySet<PropertyKey> = new Set(["exec", "run", "prepare", "query"]);
/** Methods whose result can run SQL later. */
const RETURNS_HANDLE: ReadonlySet<PropertyKey> = new Set([
  "prepare",
  "query",
  "iterate",
  Symbol.iterator,
  "createTagStore",
]);
/** In `better-sqlite3`, these lead from an iterator to its statement, and from a statement to the connection. */
const PARENTS: ReadonlySet<PropertyKey> = new Set(["statement", "database"]);
const CLOSES: ReadonlySet<PropertyKey> = new Set(["close", Symbol.dispose]);

/** The transaction behind each connection that application code was given. */
const guarded = new WeakMap<object, BuiltinTransaction<SqliteDatabase>>();

/**
 * A transaction on a built-in driver. These drivers have no transaction object, so a late statement would autocommit or
 * land in the connection's next transaction. Every call therefore checks that this transaction is still open.
 */
export class BuiltinTransaction<Db extends SqliteDatabase> implements OpenTransaction<Db> {
  readonly handle: Db;
  readonly #connection: BuiltinConnection<Db>;
  readonly #iterators: Iterator<unknown>[] = [];
  #hasEnded = false;
  #isDetached = false;
  #hasCheckedKeys = false;
  /** How many calls of the driver's `db.transaction(fn)` are running. */
  #nativeSavepoints = 0;

  constructor(connection: BuiltinConnection<Db>) {
    this.handle = connection.db;
    this.#connection = connection;
  }

  /** The storage's own transaction, if `client` is its guarded connection. */
  static ownerOf(client: object): BuiltinTransaction<SqliteDatabase> | undefined {
    return guarded.get(client);
  }

  get isOpen(): boolean {
    return !this.#isDetached && this.isOpenForOwner;
  }

  get isOpenForOwner(): boolean {
    // Remember the end, so that the connection's next transaction is not mistaken for this one.
    this.#hasEnded ||= !this.#connection.inTransaction;
    return !this.#hasEnded;
  }

  async run(statements: readonly Statement[]): Promise<Row[][]> {
    return this.runSync(statements);
  }

  runSync(statements: readonly Statement[]): Row[][] {
    this.#requireOpen();
    return keepingLastRowid(this.#connection, () => statements.map((statement) => this.#connection.all(statement)));
  }

  async change(statement: Statement): Promise<number> {
    this.#requireOpen();
    return this.#connection.change(statement);
  }

  async script(sql: string): Promise<void> {
    this.#requireOpen();
    this.#connection.exec(sql);
  }

  async commit(): Promise<void> {
    this.#requireOpen();
    this.#closeIterators();
    this.#connection.exec("commit");
    this.#hasEnded = true;
  }

  async rollback(): Promise<void> {
    this.#closeIterators();
    if (!this.isOpen) return;
    this.#connection.rollback();
    this.#hasEnded = true;
  }

  /** Rejects all further use. */
  detach(): void {
    this.#isDetached = true;
  }

  guard(state: GuardState): Db {
    const client = this.#guard(this.handle, state);
    guarded.set(client, this);
    return client;
  }

  /**
   * Wraps the connection, or a statement or iterator that came from it, for application code. Each call first checks
   * that the transaction is open and that its SQL does not end it. A call that fails is reported to `state`.
   */
  #guard<T extends object>(object: T, state: GuardState): T {
    const isConnection = object as object === this.handle;
    const hasParent = !isConnection && this.#connection.driver === "better-sqlite3";
    // The parent is a frozen property, for which a proxy of the object itself may not return another value.
    const proxy: T = new Proxy(hasParent ? Object.create(object) : object, {
      get: (_, property) => {
        const value: unknown = Reflect.get(object, property, object);
        if (hasParent && PARENTS.has(property) && value) return this.#guard(value, state);
        if (typeof value !== "function" || property === "constructor") return value;
        if (!isConnection && (CLOSES.has(property) || property === "finalize")) return value.bind(object);
        return (...args: unknown[]): unknown => {
          if (!this.#hasCheckedKeys && this.isOpen) {
            checkForeignKeys(this.#connection);
            this.#hasCheckedKeys = true;
          }
          this.#requireUsable(state);
          if (isConnection && CLOSES.has(property)) {
            throw new TypeError("Cannot close this connection: the outbox owns it; close the outbox");
          }
          if (isConnection && TAKES_SQL.has(property)) inspect(String(args[0]), state);
          // The result of Node's `createTagStore()` takes its SQL as a tagged template.
          else if (Array.isArray(args[0]) && "raw" in args[0]) inspect(args[0].join("?"), state);
          let result: object;
          try {
            result = Reflect.apply(value, object, args);
          } catch (error) {
            if (this.#nativeSavepoints === 0) state.failed?.(error);
            throw error;
          }
          if (result === object) return proxy;
          if (isConnection && property === "transaction") return this.#guardNested(result as Callback, state);
          if (!RETURNS_HANDLE.has(property)) return result;
          if ("next" in result) this.#iterators.push(result as Iterator<unknown>);
          return this.#guard(result, state);
        };
      },
    });
    return proxy;
  }

  /** Wraps the result of the driver's `db.transaction(fn)`. It runs in a savepoint here, which undoes its own failures. */
  #guardNested(nested: Callback, state: GuardState): Callback {
    const run: Callback = (...args) => {
      this.#requireUsable(state);
      state.foreignSavepoints.wereSet = true;
      this.#nativeSavepoints += 1;
      try {
        return nested(...args);
      } finally {
        this.#nativeSavepoints -= 1;
      }
    };
    return Object.assign(run, { default: run, deferred: run, immediate: run, exclusive: run });
  }

  /** An unfinished iterator pins its snapshot. After another connection's commit, this one's writes would fail. */
  #closeIterators(): void {
    for (const iterator of this.#iterators.splice(0)) {
      try {
        iterator.return?.();
      } catch { /* its statement was already finalized */ }
    }
  }

  #requireUsable({ refusal }: GuardState): void {
    if (refusal !== null) throw new TypeError(refusal);
    this.#requireOpen();
  }

  #requireOpen(): void {
    if (!this.isOpen) throw transactionEnded();
  }
}

type Callback = (...args: unknown[]) => unknown;
