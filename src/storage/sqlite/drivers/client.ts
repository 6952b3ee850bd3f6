/** The interface between this backend and a SQLite driver. */
import type { GuardState } from "../../connection/guard.ts";

/** A parameter value. Integers are bigints, because a number would be bound as a float. */
export type Value = string | bigint | null;

/** One statement; its parameters are numbered `?1`, `?2` ... */
export interface Statement {
  readonly sql: string;
  readonly args: readonly Value[];
}

/** Reads a counter that changes when another connection commits. */
export const DATA_VERSION: Statement = { sql: "pragma data_version", args: [] };

/** A row by column name. Statements cast integers to text, so that no driver's integer mode matters. */
export type Row = Readonly<Record<string, unknown>>;

/** Where the database is. */
export type DatabaseLocation =
  /** Has one connection, so an open transaction blocks all other statements. */
  | { readonly kind: "memory" }
  /** A file, by its full path. */
  | { readonly kind: "file"; readonly path: string }
  /** A server, which waits for locks itself. */
  | { readonly kind: "remote" };

/** A write transaction that is open. */
export interface OpenTransaction<Tx = unknown> {
  /** The driver's own object. */
  readonly handle: Tx;
  /** False after a commit or rollback, including one by the application or the database. */
  readonly isOpen: boolean;
  /** Whether the application can still use its transaction. That can outlast `isOpen`, which ends with `joining`. */
  readonly isOpenForOwner?: boolean;
  /** The failure with which a server ended the transaction, if any. */
  readonly abortedBy?: unknown;
  /** Wraps the handle for application code. Default: the shared guard, which expects an asynchronous driver. */
  guard?(state: GuardState): Tx;
  /** Runs statements in order, stopping at the first failure. */
  run(statements: readonly Statement[]): Promise<Row[][]>;
  /** Like `run`, without yielding. Only on a synchronous driver, whose `rollback` must not yield either. */
  runSync?(statements: readonly Statement[]): Row[][];
  /** Runs a statement that returns no rows, and returns the number of changed rows. Cheaper than `run`. */
  change(statement: Statement): Promise<number>;
  /** Runs a script of statements without parameters. */
  script(sql: string): Promise<void>;
  /** Makes the application's commit wait for `writing`, and fail with it. Only for a joined libSQL transaction. */
  delayCommit?(writing: Promise<unknown>): void;
  commit(): Promise<void>;
  /** Rolls back and frees the connection. Idempotent; never throws. */
  rollback(): Promise<void>;
}

/** What a transaction runs first, under the lock. A server gets all of it in the same request as BEGIN. */
export interface Preamble {
  /** Statements without parameters or results, one to a string. */
  readonly setUp?: readonly string[];
  /** Runs after `setUp`. */
  readonly query?: Statement;
}

/** A transaction that has run its preamble. */
export interface BegunTransaction<Tx> {
  readonly open: OpenTransaction<Tx>;
  /** The result of the preamble's query; empty without one. */
  readonly rows: readonly Row[];
}

/** A driver's client. */
export interface SqliteClient<Tx = unknown> {
  /** Equal for storages that share a client. */
  readonly identity: object;
  /** Where the database is, if the driver knows that without a call of `locate`. */
  readonly location?: DatabaseLocation | undefined;
  /** Determines where the database is, without locking. */
  locate(): Promise<DatabaseLocation>;
  /** Runs one query outside any transaction, however large its result. */
  read(statement: Statement): Promise<Row[]>;
  /** Runs a script without parameters, outside any transaction. */
  script(sql: string): Promise<void>;
  /**
   * Runs statements in one write transaction. A local driver must not yield between locking and committing, and fails
   * at once with the code SQLITE_BUSY if the lock is taken. A remote driver makes one round trip.
   */
  batch(statements: readonly Statement[]): Promise<Row[][]>;
  /** Opens a write transaction that holds the lock and can commit. Rolls it back if the preamble fails. */
  begin(preamble?: Preamble): Promise<BegunTransaction<Tx>>;
  /** Wraps an application's transaction. Returns null if the value is not a transaction of this driver. */
  join(client: unknown): OpenTransaction<Tx> | null;
  /** Runs application code that may call `join`, for a driver that has to clean up afterwards. */
  joining?<R>(work: () => Promise<R>): Promise<R>;
  /** Replaces connections that an error has left unusable. */
  reconnect(): void;
  /** Closes the client. Called only if a factory created it. */
  close(): void;
}
