/**
 * Stands in for an application's transaction that was rolled back during a fire. A synchronous driver has no transaction
 * object, so if the application caught the error and went on, each of its remaining writes would commit by itself.
 *
 * We cannot see when the application is done, so the stand-in is a transaction whose ROLLBACK removes every obstacle:
 * temporary triggers refuse writes, and a violated deferred foreign key refuses COMMIT.
 */
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import { areForeignKeysOn } from "./foreign_keys.ts";

type Connection = BuiltinConnection<SqliteDatabase>;

interface NativeStatement {
  run(): unknown;
  finalize?(): void;
}

const CREATE_TABLE = `
  create temp table if not exists owed_refused (
    id integer primary key,
    parent_id integer references owed_refused deferrable initially deferred
  )`;
const VIOLATE_KEY = "insert into temp.owed_refused (id, parent_id) values (1, 2)";
const TABLES = `
  select schema, name from pragma_table_list
  where type = 'table' and schema <> 'temp' and name not glob 'sqlite_*'`;
const REFUSAL = "Cannot write: a fire failed and undid this transaction; roll it back, and let such an error propagate";

/** Opens a transaction that can only be rolled back. The connection must have none open. Never throws. */
export function beginRefusedTransaction(connection: Connection): void {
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
