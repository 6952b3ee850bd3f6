/**
 * Stands in for an application's transaction that was rolled back during a fire. A synchronous driver has no transaction
 * object, so if the application caught the error and went on, each of its remaining writes would commit by itself.
 *
 * We cannot see when the application is done, so the stand-in is a transaction whose ROLLBACK removes every obstacle:
 * temporary triggers refuse writes, and a violated deferred foreign key refuses COMMIT. SQLite has no way to give that
 * refusal a message of our own. The stand-in lacks the application's savepoints, so a nested `db.transaction()` fails
 * with "no such savepoint".
 */
import { logger } from "../../../util/log.ts";
import { nativeTimers } from "../../../util/shared_timer.ts";
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import { areForeignKeysOn } from "./foreign_keys.ts";

type Connection = BuiltinConnection<SqliteDatabase>;

interface NativeStatement {
  run(): unknown;
  finalize?(): void;
}

const log = logger(["storage", "sqlite"]);

/** By then the application has given its transaction up without a ROLLBACK, and needs the connection for other work. */
const ABANDONED_AFTER_MS = 10_000;

const CREATE_TABLE = `
  create temp table if not exists owed_refused (
    id integer primary key,
    parent_id integer references owed_refused deferrable initially deferred
  )`;
const VIOLATE_KEY = "insert into temp.owed_refused (id, parent_id) values (1, 2)";
const VIOLATION = "select id from temp.owed_refused";
const TABLES = `
  select schema, name from pragma_table_list
  where type = 'table' and schema <> 'temp' and name not glob 'sqlite_*'`;
const REFUSAL = "Cannot write: a fire failed and undid this transaction; roll it back, and let such an error propagate";

/** Opens a storage's stand-ins, and ends those that the application leaves open. */
export class RefusedTransactions {
  /** For each connection's latest stand-in. */
  readonly #timers = new Map<Connection, ReturnType<typeof nativeTimers.setTimeout>>();

  /** Opens a transaction that can only be rolled back. The connection must have none open. Never throws. */
  begin(connection: Connection): void {
    beginStandIn(connection);
    nativeTimers.clearTimeout(this.#timers.get(connection));
    const timer = nativeTimers.setTimeout(() => {
      this.#timers.delete(connection);
      endIfAbandoned(connection);
    }, ABANDONED_AFTER_MS);
    timer.unref();
    this.#timers.set(connection, timer);
  }

  /** Clears the timers, which Deno's test sanitizers would report. */
  close(): void {
    for (const timer of this.#timers.values()) nativeTimers.clearTimeout(timer);
    this.#timers.clear();
  }
}

function beginStandIn(connection: Connection): void {
  try {
    connection.exec(CREATE_TABLE);
    const violation = prepareWithForeignKeys(connection, VIOLATE_KEY);
    connection.exec("begin");
    violation.run();
    violation.finalize?.();
    if (!commits(connection)) refuseWrites(connection);
  } catch {
    // A transaction that can commit would be worse than none, in which at least COMMIT fails.
    connection.rollback();
  }
}

function endIfAbandoned(connection: Connection): void {
  try {
    // The row exists only inside a stand-in, so a later transaction of the application is left alone.
    if (!connection.inTransaction || connection.all({ sql: VIOLATION, args: [] }).length === 0) return;
  } catch {
    // The application has closed its connection.
    return;
  }
  connection.rollback();
  log.error(
    "rolled back a transaction that a failed fire had undone, because it was left open. Until then its writes " +
      'failed, and so did its COMMIT, with "FOREIGN KEY constraint failed". Run ROLLBACK after any error of a fire',
  );
}

/**
 * Compiles a statement that checks foreign keys even if the connection has them off. That setting cannot change inside a
 * transaction, so it is restored first. Compiling the pragma does that; running it would also recompile the statement.
 */
function prepareWithForeignKeys(connection: Connection, sql: string): NativeStatement {
  const prepare = (text: string): NativeStatement => connection.db.prepare(text) as NativeStatement;
  if (areForeignKeysOn(connection)) return prepare(sql);
  connection.exec("pragma foreign_keys = on");
  try {
    return prepare(sql);
  } finally {
    prepare("pragma foreign_keys = off").finalize?.();
  }
}

/** Confirms the violation, since SQLite does not promise when a pragma takes effect. */
function commits(connection: Connection): boolean {
  try {
    connection.exec("commit");
    return true;
  } catch {
    return false;
  }
}

function refuseWrites(connection: Connection): void {
  const triggers = connection.all({ sql: TABLES, args: [] }).flatMap(({ schema, name }, index) =>
    ["insert", "update", "delete"].map((operation) => `
      create temp trigger owed_refused_${operation}_${index} before ${operation} on ${quote(schema)}.${quote(name)}
      begin select raise(abort, '${REFUSAL}'); end;`)
  );
  connection.exec(triggers.join(""));
}

function quote(name: unknown): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}
