// deno-lint-ignore-file require-await -- the driver is synchronous, and its errors must become rejections
import { AsyncLocalStorage } from "node:async_hooks";
import { isPromise } from "../../../util/realm.ts";
import { BuiltinConnection, isSqliteDatabase, type SqliteDatabase, withErrorCode } from "./builtin_connection.ts";
import { BuiltinTransaction } from "./builtin_transaction.ts";
import {
  type BegunTransaction,
  DATA_VERSION,
  type DatabaseLocation,
  type OpenTransaction,
  type Preamble,
  type Row,
  type SqliteClient,
  type Statement,
} from "./client.ts";
import { checkForeignKeys } from "./foreign_keys.ts";
import { RefusedTransactions } from "./refused_transaction.ts";

type Connection = BuiltinConnection<SqliteDatabase>;

interface Connections<Db extends SqliteDatabase> {
  readonly writer: BuiltinConnection<Db>;
  /** Never sees uncommitted rows. In memory it is the writer, and reads wait in the write queue. */
  readonly reader: BuiltinConnection<Db>;
}

/** A call of `joining`, in which the application runs its own transaction. */
interface JoiningCall {
  isActive: boolean;
  readonly joined: JoinedTransaction<SqliteDatabase>[];
}

const joiningCall = new AsyncLocalStorage<JoiningCall>();

const FIRE_SYNC_ADVICE = "In a synchronous transaction, which cannot await, call fireSync(outbox, db, event) of " +
  "@owed/outbox/sqlite. See docs/guides/sqlite.md";

/** An application's transaction that a fire writes in. If the fire ends it, the application can only roll back. */
class JoinedTransaction<Db extends SqliteDatabase> extends BuiltinTransaction<Db> {
  readonly #connection: Connection;
  readonly #refused: RefusedTransactions;

  constructor(connection: BuiltinConnection<Db>, refused: RefusedTransactions) {
    super(connection);
    this.#refused = refused;
    this.#connection = connection;
  }

  override runSync(statements: readonly Statement[]): Row[][] {
    if (!this.isOpen) {
      // It was probably a synchronous one.
      const error = new Error(`Cannot use this transaction: it has ended. ${FIRE_SYNC_ADVICE}`);
      throw Object.assign(error, { code: "TRANSACTION_CLOSED" });
    }
    try {
      return super.runSync(statements);
    } catch (error) {
      // SQLite rolls back by itself after some errors, such as a full disk.
      if (!this.isOpen) this.#refuseRest();
      throw error;
    }
  }

  override async rollback(): Promise<void> {
    if (!this.isOpen) return;
    void super.rollback();
    this.#refuseRest();
  }

  #refuseRest(): void {
    // The guard of the storage's own transaction refuses ROLLBACK, and every statement after the end.
    const owner = BuiltinTransaction.ownerOf(this.handle);
    if (owner) void owner.rollback();
    else this.#refused.begin(this.#connection);
  }
}

/**
 * The driver for `node:sqlite`, `bun:sqlite` and `better-sqlite3`. A transaction includes every statement on its
 * connection, so the driver opens private connections, and application code reaches them only through a guarded
 * transaction.
 */
export class BuiltinSqlite<Db extends SqliteDatabase> implements SqliteClient<Db> {
  readonly identity: object = this;
  readonly #open: () => Db;
  readonly #joined = new WeakMap<object, BuiltinConnection<Db>>();
  readonly #refused = new RefusedTransactions();
  #opened: Connections<Db> | undefined;

  constructor(open: () => Db) {
    this.#open = open;
  }

  get location(): DatabaseLocation | undefined {
    return this.#opened && locationOf(this.#opened.writer);
  }

  async locate(): Promise<DatabaseLocation> {
    const { writer } = this.#connections;
    checkForeignKeys(writer);
    return locationOf(writer);
  }

  async read(statement: Statement): Promise<Row[]> {
    const { reader, writer } = this.#connections;
    // The reader would count the writer's commits as changes, and the relay would wake itself.
    return (statement === DATA_VERSION ? writer : reader).all(statement);
  }

  async script(sql: string): Promise<void> {
    this.#connections.writer.exec(sql);
  }

  async batch(statements: readonly Statement[]): Promise<Row[][]> {
    return this.#locked((writer) => {
      const results = statements.map((statement) => writer.all(statement));
      writer.exec("commit");
      return results;
    });
  }

  async begin({ setUp = [], query }: Preamble = {}): Promise<BegunTransaction<Db>> {
    return this.#locked((writer) => {
      for (const sql of setUp) writer.exec(sql);
      const rows = query ? writer.all(query) : [];
      return { open: new BuiltinTransaction(writer), rows };
    });
  }

  join(client: unknown): OpenTransaction<Db> | null {
    if (!isSqliteDatabase(client)) return null;
    const connection = this.#connectionOf(client);
    if (!connection.inTransaction) {
      throw new TypeError(
        `Cannot join this transaction: the connection has none open; run "begin immediate" first. ${FIRE_SYNC_ADVICE}`,
      );
    }
    const { writer } = this.#connections;
    if (!isSameFile(connection, writer)) {
      throw new TypeError("Cannot join this transaction: it is not on the outbox's file; use outbox.transaction()");
    }
    // For compatibility, `fire` allows `bun:sqlite` beside `node:sqlite`.
    if ([connection.driver, writer.driver].includes("better-sqlite3")) requireSameDriver(connection, writer);
    const tx = new JoinedTransaction(connection, this.#refused);
    const call = joiningCall.getStore();
    if (call?.isActive) call.joined.push(tx);
    return tx;
  }

  /** Like `join`, for `fireSync`, whose mistakes have other remedies. */
  joinSync(client: unknown): OpenTransaction<Db> {
    const connection = isSqliteDatabase(client) ? this.#connectionOf(client) : undefined;
    if (!connection?.inTransaction) {
      throw new TypeError(
        "Cannot fire: the second argument of fireSync must be Drizzle's transaction, or a connection that has one " +
          "open; call it inside db.transaction(), whose callback must not be async. With the outbox's own tx or ctx, " +
          "use fire. See docs/guides/sqlite.md",
      );
    }
    const { writer } = this.#connections;
    if (!isSameFile(connection, writer)) {
      const [theirs, ours] = [connection, writer].map(({ path }) => path || "its own :memory:");
      throw new TypeError(
        `Cannot fire: fireSync needs one shared file, but the transaction is on ${theirs} and the outbox on ${ours}; ` +
          "open the same file for both, in tests a temporary one",
      );
    }
    requireSameDriver(connection, writer);
    return new JoinedTransaction(connection, this.#refused);
  }

  /** Keeps one wrapper for each of the application's connections, so that statements are prepared once. */
  #connectionOf(client: SqliteDatabase): BuiltinConnection<Db> {
    let connection = this.#joined.get(client);
    if (!connection) this.#joined.set(client, connection = new BuiltinConnection(client as Db));
    return connection;
  }

  async joining<R>(work: () => Promise<R>): Promise<R> {
    const call: JoiningCall = { isActive: true, joined: [] };
    try {
      return await joiningCall.run(call, work);
    } finally {
      call.isActive = false;
      for (const tx of call.joined.splice(0)) tx.detach();
    }
  }

  reconnect(): void {
    this.#disconnect();
  }

  close(): void {
    this.#refused.close();
    this.#disconnect();
  }

  #disconnect(): void {
    const connections = new Set([this.#opened?.reader, this.#opened?.writer]);
    this.#opened = undefined;
    for (const connection of connections) connection?.close();
  }

  /** Takes the write lock or fails at once with SQLITE_BUSY. Rolls back if `work` throws. */
  #locked<R>(work: (writer: BuiltinConnection<Db>) => R): R {
    const { writer } = this.#connections;
    writer.exec("begin immediate");
    try {
      return work(writer);
    } catch (error) {
      writer.rollback();
      throw error;
    }
  }

  /** Opens the connections on first use. */
  get #connections(): Connections<Db> {
    if (this.#opened) return this.#opened;
    const writer = this.#connect();
    let reader: BuiltinConnection<Db> | undefined;
    try {
      // Opened for an in-memory database too, to detect a factory that returns the application's connection.
      reader = this.#connect();
      if (reader.db === writer.db) throw factoryRequired("the function returned the same connection twice");
      // SQLite's own wait for a lock would block the event loop.
      for (const connection of [writer, reader]) connection.exec("pragma busy_timeout = 0");
      if (writer.path !== "") return this.#opened = { writer, reader };
    } catch (error) {
      if (reader?.db !== writer.db) [reader, writer].forEach((connection) => connection?.close());
      throw error;
    }
    // A second connection to `:memory:` is a different, empty database.
    reader.close();
    return this.#opened = { writer, reader: writer };
  }

  #connect(): BuiltinConnection<Db> {
    const db = withErrorCode(this.#open);
    // Turso's drivers have the same method names.
    if (isPromise(db) || db?.exec?.constructor.name === "AsyncFunction") {
      throw new TypeError(
        "Cannot make a SQLite storage: the function or its driver is asynchronous; return a connection of " +
          "node:sqlite, bun:sqlite or better-sqlite3, or use libsqlStorage with @libsql/client",
      );
    }
    if (isSqliteDatabase(db)) return new BuiltinConnection(db);
    throw factoryRequired("the function did not return a connection of node:sqlite, bun:sqlite or better-sqlite3");
  }
}

/** Never true in memory, where each connection is another database. */
function isSameFile({ path }: Connection, outbox: Connection): boolean {
  return path !== "" && path === outbox.path;
}

/** Two drivers may each have their own copy of SQLite. In one process, both can then hold a file's write lock. */
function requireSameDriver({ driver }: Connection, outbox: Connection): void {
  if (driver === outbox.driver) return;
  throw new TypeError(
    `Cannot join this transaction: it uses ${driver} and the outbox uses ${outbox.driver}. Two drivers may not see ` +
      `each other's locks, and can lose committed rows; open the connections of sqliteStorage with ${driver}`,
  );
}

function locationOf({ path }: Connection): DatabaseLocation {
  return path === "" ? { kind: "memory" } : { kind: "file", path };
}

/** Thrown when the storage cannot open connections of its own. */
export function factoryRequired(problem: string): TypeError {
  return new TypeError(
    `Cannot make a SQLite storage: ${problem}; pass a function that opens a new connection, such as ` +
      `() => new DatabaseSync("app.db"), so that unrelated writes stay out of the outbox's transactions`,
  );
}
