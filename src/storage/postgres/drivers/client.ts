/** The interfaces that each driver adapter in this folder implements. */
import type { TrimmablePool } from "../../connection/pool_trimmer.ts";

/** SQL text, and the name to prepare it under. */
export interface Statement {
  readonly name: string;
  readonly text: string;
  /** The names of the result columns, in order. Prisma 8 returns only the columns that are named here. */
  readonly columnNames?: readonly string[] | undefined;
  /** The index of the result column that is `pg_backend_pid()`, if any. It shows whether a `pg` connection is direct. */
  readonly backendPidAt?: number | undefined;
  /** Whether its parameters hold none of the application's data, and so may appear in SQL text, which gets logged. */
  readonly mayInline?: boolean | undefined;
}

/** A bind parameter. Instants, arrays and JSON are passed as text. */
export type Parameter = string | number | null;

/** A row as an array, which the user's column name transforms cannot affect. */
export type Row = readonly unknown[];

/** Whether to prepare a statement. Null uses the client's setting, or with `pg` does so where that is safe. */
export type Prepare = boolean | null;

/** The arguments of a transaction's first statement, which a driver may send together with BEGIN. */
export type FirstStatement = Parameters<Session["run"]>;

/** A pool or transaction that runs statements. */
export interface Session {
  run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]>;
}

/** Runs a statement on a connection that the caller chose. */
export type Run = (statement: Statement, parameters: readonly Parameter[]) => Promise<readonly Row[]>;

/** An open transaction or savepoint, whether the application or this library opened it. */
export interface Joined<Tx> extends Session {
  /** The driver's own object, for the user's statements. */
  readonly handle: Tx;
  /**
   * Whether an ORM runs the statements. It returns rows as objects, with its own type conversions, and only the
   * statements that fire or acknowledge are written to cope with that.
   */
  readonly throughOrm?: boolean;
  /**
   * Whether to set the transaction's `JoinedMark` before each use instead of once. An ORM's savepoint could overtake
   * the statement that sets it at the join, and rolling back would then remove it. Safe only if the ORM rejects
   * statements after the transaction has ended, since a late one would mark the connection's next transaction.
   */
  readonly marksEachUse?: boolean;
  /** Whether an ORM still has the transaction open, if it can tell. */
  readonly isOpen?: (() => boolean | undefined) | undefined;
  /** Whether the application still holds this connection of a storage's pool, and that pool has no other to spare. */
  holdsFullPool?(): boolean;
  /** Runs work in a savepoint, and rolls back if it throws or one of its statements failed. */
  savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R>;
  /**
   * Sends a statement that is awaited only at the end of the transaction, and fails the transaction if it fails. Absent
   * in joined transactions and savepoints.
   */
  defer?(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): void;
  /**
   * Sends a statement that fails if the transaction is aborted. Pipeline it directly before COMMIT: awaiting it would
   * let other statements in between. Absent if the driver or adapter checks the result of COMMIT.
   *
   * @throws {Uncommitted} if the transaction is aborted. Never causes an unhandled rejection.
   */
  readonly confirm?: (() => Promise<void>) | null;
}

/** A transaction that this storage opened. */
export interface Begun<Tx> extends Joined<Tx> {
  /**
   * Whether statements are sent in call order across all handles. With `pg` ours are queued, and the user's could
   * overtake them.
   */
  readonly sendsAtOnce: boolean;
  /**
   * Releases the transaction's first savepoint after its callback has ended; null if the driver does that itself.
   * postgres.js never releases one, so later statements run in its subtransaction. If they change a row that the outer
   * transaction locked, the server has to create a MultiXact and clean it up later.
   */
  readonly release: (() => Promise<unknown>) | null;
  /** Gives up the connection, which fails the transaction. Null for a database without connections. */
  readonly cut: (() => void) | null;
  /** The result of the first statement, if it was sent with BEGIN. */
  readonly firstRows?: readonly Row[] | undefined;
}

/** How a client that a factory made is set up. */
export interface Setup {
  /** Whether to add the relay pools' `lock_timeout` to the start-up options. */
  readonly limitsLockWaits?: boolean;
  /** Start-up options. They apply only if the client has not connected yet. */
  readonly startup: string | undefined;
  /** Whether statements are prepared: null leaves it to the client. */
  readonly prepare: boolean | null;
  /** Whether it runs users' statements. Ours need no type information. */
  readonly runsUserStatements: boolean;
}

/** A pool of connections. */
export interface Client<Tx> extends Session {
  /** How many connections it may open. */
  readonly max: number;
  /** The database address, without the password. */
  readonly address: string;
  /**
   * Whether its connections give different prepared statements the same name. A pooler that does not track prepared
   * statements would then run one connection's statement in place of another's, without an error.
   */
  readonly reusesStatementNames?: boolean;
  /** If the driver can, it closes a connection that has not responded after `timeoutMs`, which frees its slot. */
  run(
    statement: Statement,
    parameters: readonly Parameter[],
    prepare: Prepare,
    timeoutMs?: number,
  ): Promise<readonly Row[]>;
  /**
   * Like `run`, for a relay's statement on a pool whose sessions belong to the application. Prepares it only if its plan
   * can be pinned without changing the session. Absent if the driver cannot do that in one round trip.
   */
  runPinned?(statement: Statement, parameters: readonly Parameter[], timeoutMs: number): Promise<readonly Row[]>;
  /**
   * Begins at READ COMMITTED, commits when the work resolves, rolls back when it throws. `timeoutMs` is for BEGIN.
   * Unless `firstRows` is set, the work must run `first` itself.
   */
  transaction<R>(work: (tx: Begun<Tx>) => Promise<R>, timeoutMs?: number, first?: FirstStatement): Promise<R>;
  /** Closes the idle connections that do not respond within `timeoutMs`. Absent if the driver cannot. */
  readonly evictSilent?: ((timeoutMs: number) => Promise<unknown>) | undefined;
  /**
   * Listens on a connection of its own until the signal aborts or the connection ends; resolves when it ends.
   * `listening` is called each time the server has confirmed.
   */
  listen(
    channel: string,
    onNotification: (payload: string) => void,
    listening: () => void,
    signal: AbortSignal,
  ): Promise<void>;
  /**
   * Closes the idle connections on which `test` returns a row, and returns whether there were any. Tests at least one
   * connection, and interrupts no query or transaction.
   */
  evict(test: Statement): Promise<boolean>;
  /** Closes each connection when its transaction ends, or forcibly after `cutAfterSeconds`. */
  end(cutAfterSeconds?: number): Promise<void>;
}

/** Lets `idle_connections.ts` shrink the pool of a driver that does not tell how many connections are open or busy. */
export interface DriverPool extends Omit<TrimmablePool, "inUse"> {
  /** Starts a request, which brings the number of busy connections to `inUse`. */
  start<R>(request: () => Promise<R>, inUse: number): Promise<R>;
}

/**
 * The address of a URL whose password contains a slash. The rest of the password is parsed as part of the path, and
 * must not be shown.
 */
export function withoutSecret(path: string): string {
  return `postgres://${path.slice(path.lastIndexOf("@") + 1)}`;
}

/**
 * The statement that rolls back to a savepoint. It starts with a comment because test libraries that simulate
 * transactions take any text that starts with ROLLBACK for the end of one, and would then let the next COMMIT through.
 */
export function rollbackTo(savepoint: string): string {
  return `/* owed */ rollback to savepoint ${savepoint}`;
}

/** Runs `evictOne` for `count` connections, at least one. The calls are concurrent, so each gets its own connection. */
export async function evictEach(count: number, evictOne: () => Promise<boolean>): Promise<boolean> {
  return (await Promise.all(Array.from({ length: Math.max(1, count) }, evictOne))).includes(true);
}
