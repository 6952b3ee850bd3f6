/**
 * Drives `@libsql/client` on a file or in memory. Two properties of that driver shape this module:
 *
 * - It waits for locks on the JavaScript thread, so waiting for a lock held in this process freezes the holder too.
 * - A prepared statement that gets SQLITE_BUSY stays unfinished on its pooled connection, where later writes resolve
 *   but never commit. Scripts always finish their statements, so the lock is only ever taken by a script.
 */
import { isError } from "../../../util/realm.ts";
import { codeOf, messageOf } from "./errors.ts";
import type {
  BegunTransaction,
  DatabaseLocation,
  OpenTransaction,
  Preamble,
  Row,
  SqliteClient,
  Statement,
} from "./client.ts";
import type { LibsqlClient, LibsqlResult, LibsqlStatement, LibsqlTransaction } from "./libsql.ts";
import { borrowed, closeQuietly, copyOf, isTransaction, LibsqlOpenTransaction } from "./libsql_transaction.ts";

/** Takes the write lock in any database and changes nothing, at the cost of rewriting the header page. */
const SCHEMALESS_LOCK = "savepoint owed_lock; pragma user_version = 0; rollback to owed_lock; release owed_lock";

/** How a SAVEPOINT or COMMIT fails on a connection with an unfinished statement. */
const UNFINISHED = /SQL statements in progress/;

/** A busy timeout blocks the thread, so we turn the client's off while we take the lock, unless it is this short. */
const SHORT_WAIT_MS = 20;

/** Options of the local driver. */
export interface LocalLibsqlOptions {
  /** A statement that takes the write lock and changes nothing. */
  readonly lock?: string;
  /** Called when `locate` finds that the database is a file. */
  readonly onFile?: (path: string) => void;
}

/** The driver for `file:` and `:memory:` clients. Call `locate` before writing. */
export class LocalLibsql<Tx extends LibsqlTransaction> implements SqliteClient<Tx> {
  readonly #client: LibsqlClient<Tx>;
  readonly #lock: string;
  readonly #onFile: ((path: string) => void) | undefined;
  #busyTimeoutMs = 0;
  /** False once the client turns out to be wrapped by code that defers its calls. */
  #isSynchronous = true;

  constructor(client: LibsqlClient<Tx>, { lock = SCHEMALESS_LOCK, onFile }: LocalLibsqlOptions = {}) {
    this.#client = client;
    this.#lock = lock;
    this.#onFile = onFile;
  }

  get identity(): object {
    return this.#client;
  }

  async locate(): Promise<DatabaseLocation> {
    const databases = await this.read({ sql: "pragma database_list", args: [] });
    const path = databases.find((row) => row.name === "main")?.file;
    // Before any further query, which could find the only connection taken by the application's first transaction.
    if (typeof path !== "string" || path === "") return { kind: "memory" };
    const [busy] = await this.read({ sql: "pragma busy_timeout", args: [] });
    this.#busyTimeoutMs = Number(busy?.timeout ?? 0);
    this.#onFile?.(path);
    return { kind: "file", path };
  }

  async read(statement: Statement): Promise<Row[]> {
    return (await this.#client.execute(copyOf(statement))).rows;
  }

  async script(sql: string): Promise<void> {
    await this.#client.executeMultiple(sql);
  }

  async batch(statements: readonly Statement[]): Promise<Row[][]> {
    return (await this.write(statements.map(copyOf))).map((result) => result.rows);
  }

  /**
   * Locks, runs the statements and commits without yielding, so no other code runs while the lock is held.
   *
   * The driver does its work synchronously, but reports a failure through a promise. Awaiting that would yield, so all
   * three steps are started without knowing whether the previous one failed. Savepoints make this safe: a step sets one
   * as its last statement, and the next step begins by releasing it. After a failure the savepoint is missing, so the
   * remaining steps fail too, and nothing commits.
   */
  async write(statements: readonly LibsqlStatement[]): Promise<LibsqlResult[]> {
    const tx = await this.#client.transaction("deferred");
    const chained = [{ sql: "release owed_locked", args: [] }, ...statements, { sql: "savepoint owed_done", args: [] }];
    const lock = () => this.#withoutWaiting(tx, `${this.#lock}; savepoint owed_locked`);
    const run = () => tx.batch(chained);
    const commit = () => tx.executeMultiple("release owed_done; commit");
    const isSynchronous = this.#isSynchronous;
    try {
      const steps = isSynchronous
        ? [lock(), run(), commit()] as const
        : [await lock(), await run(), await commit()] as const;
      closeQuietly(tx);
      for (const step of await Promise.allSettled(steps)) if (step.status === "rejected") throw step.reason;
      const [, results] = steps;
      // Leave out the results of the two savepoint statements.
      return (await results).slice(1, -1);
    } catch (error) {
      this.#discard(tx, error);
      if (!isSynchronous || codeOf(error) !== "TRANSACTION_CLOSED") throw withCallerIndex(error);
      // A wrapper around the client delayed a step until after `closeQuietly` had rolled back. Nothing was committed,
      // so try again, and await each step from now on.
      this.#isSynchronous = false;
      return await this.write(statements);
    }
  }

  async begin({ setUp = [], query }: Preamble = {}): Promise<BegunTransaction<Tx>> {
    const tx = await this.transaction(setUp.join("; "));
    const open = new LibsqlOpenTransaction(tx, borrowed(tx), () => tx.executeMultiple("commit"));
    try {
      return { open, rows: query ? (await tx.execute(copyOf(query))).rows : [] };
    } catch (error) {
      await open.rollback();
      throw error;
    }
  }

  /** Opens a transaction that holds the write lock, or fails at once with SQLITE_BUSY. */
  async transaction(setUp = "", lock: string = this.#lock): Promise<Tx> {
    const tx = await this.#client.transaction("deferred");
    try {
      // A connection with an unfinished statement cannot commit. The savepoint makes it fail now, before any work.
      await this.#withoutWaiting(tx, `${lock}; savepoint owed_locked; release owed_locked; ${setUp}`);
      return tx;
    } catch (error) {
      this.#discard(tx, error);
      if (lock === SCHEMALESS_LOCK || !messageOf(error).includes("no such table")) throw error;
      // The usual lock statement needs a table that does not exist until the database is migrated.
      return await this.transaction(setUp, SCHEMALESS_LOCK);
    }
  }

  join(client: unknown): OpenTransaction<Tx> | null {
    return isTransaction(client) ? new LibsqlOpenTransaction(client, client as Tx) : null;
  }

  reconnect(): void {
    this.#client.reconnect();
  }

  close(): void {
    this.#client.close();
  }

  /** Runs a script with the busy timeout off, and restores the timeout even if the script fails. */
  #withoutWaiting(tx: Tx, script: string): Promise<unknown> {
    if (this.#busyTimeoutMs <= SHORT_WAIT_MS) return tx.executeMultiple(script);
    return Promise.all([
      tx.executeMultiple(`pragma busy_timeout = 0; ${script}`),
      tx.executeMultiple(`pragma busy_timeout = ${this.#busyTimeoutMs}`),
    ]);
  }

  /** Rolls back. Only reconnecting clears an unfinished statement that the application left behind. */
  #discard(tx: Tx, error: unknown): void {
    closeQuietly(tx);
    if (UNFINISHED.test(messageOf(error))) this.#client.reconnect();
  }
}

/** Corrects a batch error's index for the statement that `write` prepends. */
function withCallerIndex(error: unknown): unknown {
  if (isError(error) && "statementIndex" in error && typeof error.statementIndex === "number") {
    error.statementIndex -= 1;
  }
  return error;
}
