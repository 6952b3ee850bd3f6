/** Hides the differences between `node:sqlite`, `bun:sqlite` and `better-sqlite3`. All are typed structurally. */
import type { Row, Statement, Value } from "./client.ts";
import { codeOf, messageOf } from "./errors.ts";

/** The members of a connection of `node:sqlite`, `bun:sqlite` or `better-sqlite3` that the storage uses. */
export interface SqliteDatabase {
  /** Compiles one statement. */
  prepare(sql: string): unknown;
  /** Runs a script. */
  exec(sql: string): unknown;
  /** Closes the connection. */
  close(): unknown;
  /** Whether a transaction is open, in `node:sqlite`. */
  readonly isTransaction?: boolean;
  /** Whether a transaction is open, in `bun:sqlite` and `better-sqlite3`. */
  readonly inTransaction?: boolean;
}

type DriverName = "node:sqlite" | "bun:sqlite" | "better-sqlite3";

interface NativeStatement {
  /** Whether the statement returns rows, in `better-sqlite3`. */
  readonly reader?: boolean;
  all(...parameters: unknown[]): Row[];
  run(...parameters: unknown[]): { readonly changes: number | bigint };
  setReturnArrays?(enabled: boolean): void;
  finalize?(): void;
}

interface CachedStatement {
  readonly native: NativeStatement;
  readonly bind: (args: readonly Value[]) => unknown[];
  /** `better-sqlite3` refuses `all` for a statement that returns no rows. */
  readonly needsRun: boolean;
}

/** Savepoint names vary, so the cache needs a bound. */
const MAX_CACHED_STATEMENTS = 256;

/** `better-sqlite3` throws this before it runs the statement. */
const BUSY_ITERATING = /^This database connection is busy executing a query/;

/** Result codes that the backend acts on. Messages identify them because Deno omits the number from some errors. */
const CODES: readonly { number: number; code: string; text: RegExp }[] = [
  { number: 5, code: "SQLITE_BUSY", text: /^database is locked/ },
  { number: 6, code: "SQLITE_LOCKED", text: /^database (table|schema) is locked/ },
  { number: 8, code: "SQLITE_READONLY", text: /^attempt to write a readonly database/ },
  { number: 10, code: "SQLITE_IOERR", text: /^disk I\/O error/ },
  { number: 11, code: "SQLITE_CORRUPT", text: /^database disk image is malformed/ },
  { number: 13, code: "SQLITE_FULL", text: /^database or disk is full/ },
  { number: 14, code: "SQLITE_CANTOPEN", text: /^unable to open database file/ },
  { number: 19, code: "SQLITE_CONSTRAINT", text: /^[A-Z ]+ constraint failed/ },
  { number: 26, code: "SQLITE_NOTADB", text: /^file is not a database/ },
];

/** Runs a driver call, and gives its error the primary result code as `code`, as libSQL does. */
export function withErrorCode<R>(call: () => R): R {
  try {
    return call();
  } catch (error) {
    const code = primaryCodeOf(error);
    throw code ? Object.assign(new Error(messageOf(error), { cause: error }), { code }) : error;
  }
}

/** Undefined unless it is one of `CODES`. */
function primaryCodeOf(error: unknown): string | undefined {
  const [name, message] = [codeOf(error), messageOf(error)];
  // `better-sqlite3` checks this itself, and throws a TypeError.
  if (message === "Cannot open database because the directory does not exist") return "SQLITE_CANTOPEN";
  if (!name.includes("SQLITE_")) return undefined;
  // `node:sqlite` calls the number `errcode`, and `bun:sqlite` calls it `errno`.
  const { errno, errcode = errno } = error as { errno?: number; errcode?: number };
  // The low byte of an extended result code is the primary code.
  if (errcode) return CODES.find(({ number }) => (errcode & 0xff) === number)?.code;
  // `better-sqlite3` gives only the extended code's name, such as SQLITE_BUSY_SNAPSHOT.
  return (CODES.find(({ code }) => name.startsWith(code)) ?? CODES.find(({ text }) => text.test(message)))?.code;
}

/** Recognises a connection by its shape. */
export function isSqliteDatabase(value: unknown): value is SqliteDatabase {
  const db = value as Partial<SqliteDatabase> | null | undefined;
  return typeof db?.prepare === "function" && typeof db.exec === "function" &&
    typeof (db.isTransaction ?? db.inTransaction) === "boolean";
}

/** Names a connection's driver by its public members. Any other driver is used like `bun:sqlite`. */
function driverOf(db: SqliteDatabase): DriverName {
  if (db.isTransaction !== undefined) return "node:sqlite";
  // Two imitations of `better-sqlite3` bind `?1` by position: the `libsql` package, and subclasses of Bun's `Database`.
  const isImitation = "sync" in db && "syncUntil" in db || "fileControl" in db;
  return "unsafeMode" in db && !isImitation ? "better-sqlite3" : "bun:sqlite";
}

/** One synchronous connection and its prepared statements. */
export class BuiltinConnection<Db extends SqliteDatabase> {
  readonly db: Db;
  readonly driver: DriverName;
  readonly #statements = new Map<string, CachedStatement>();
  #path: string | undefined;

  constructor(db: Db) {
    this.db = db;
    this.driver = driverOf(db);
  }

  get inTransaction(): boolean {
    try {
      return (this.driver === "node:sqlite" ? this.db.isTransaction : this.db.inTransaction) === true;
    } catch {
      return false; // The connection is closed.
    }
  }

  /** The file's full path; empty for an in-memory database. */
  get path(): string {
    return this.#path ??= String(this.all({ sql: "pragma database_list", args: [] })[0]?.file ?? "");
  }

  all({ sql, args }: Statement): Row[] {
    return this.#call(() => {
      const { native, bind, needsRun } = this.#prepare(sql);
      if (!needsRun) return native.all(...bind(args));
      native.run(...bind(args));
      return [];
    });
  }

  change({ sql, args }: Statement): number {
    return this.#call(() => {
      const { native, bind } = this.#prepare(sql);
      return Number(native.run(...bind(args)).changes);
    });
  }

  exec(sql: string): void {
    this.#call(() => this.db.exec(sql));
  }

  /** Rolls back if a transaction is open. Never throws. */
  rollback(): void {
    try {
      if (this.inTransaction) this.exec("rollback");
    } catch { /* the next BEGIN reports a connection that is unusable */ }
  }

  close(): void {
    this.#clearStatements();
    this.db.close();
  }

  /**
   * While the application has an unfinished iterator, `better-sqlite3` refuses writes that the other drivers run. That
   * includes `rollback to`, so a failed savepoint's work could commit. Its unsafe mode lifts the restriction.
   */
  #call<R>(call: () => R): R {
    try {
      return withErrorCode(call);
    } catch (error) {
      if (this.driver !== "better-sqlite3" || !BUSY_ITERATING.test(messageOf(error))) throw error;
    }
    const db = this.db as Db & { unsafeMode(enabled: boolean): unknown };
    db.unsafeMode(true);
    try {
      return withErrorCode(call);
    } finally {
      db.unsafeMode(false);
    }
  }

  #prepare(sql: string): CachedStatement {
    const cached = this.#statements.get(sql);
    if (cached) return cached;
    if (this.#statements.size >= MAX_CACHED_STATEMENTS) this.#clearStatements();
    const native = this.db.prepare(sql) as NativeStatement;
    native.setReturnArrays?.(false);
    const needsRun = this.driver === "better-sqlite3" && native.reader === false;
    const statement = { native, bind: binderFor(sql, this.driver), needsRun };
    this.#statements.set(sql, statement);
    return statement;
  }

  #clearStatements(): void {
    for (const { native } of this.#statements.values()) native.finalize?.();
    this.#statements.clear();
  }
}

/**
 * Returns a function that puts arguments into the form that the driver takes for this statement.
 *
 * The drivers reject arguments that a statement does not use. `node:sqlite` treats `?1` as a name, and so does
 * `better-sqlite3`, without the `?`. The names in `bun:sqlite` depend on its `strict` option, so it gets positions.
 */
function binderFor(sql: string, driver: DriverName): CachedStatement["bind"] {
  // Strings and comments are matched too, so that a `?1` inside one is not taken for a parameter.
  const tokens = new Set(sql.match(/'[^']*'|--[^\n]*|\?\d+/g));
  const used = [...tokens].filter((token) => token[0] === "?").map((name) => [name, Number(name.slice(1))] as const);
  const count = Math.max(0, ...used.map(([, position]) => position));
  if (driver === "bun:sqlite" || count === 0) return (args) => args.slice(0, count);
  return (args) => {
    const named: Record<string, Value | undefined> = {};
    for (const [name, position] of used) named[driver === "node:sqlite" ? name : position] = args[position - 1];
    return [named];
  };
}
