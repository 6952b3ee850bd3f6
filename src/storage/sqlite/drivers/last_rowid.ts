/**
 * Keeps the outbox's inserts from changing `last_insert_rowid()`, which the application's next statement may use.
 *
 * Only an insert can set that value, so a row with the old id is written to `sqlite_sequence`. SQLite lets applications
 * write to that table, and a fire changes its page anyway. A temporary table or a savepoint would be plainer, but
 * creating the one, or rolling back to the other, can abort a query that the application is iterating over.
 */
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import type { Statement } from "./client.ts";

const READ: Statement = { sql: "select cast(last_insert_rowid() as text) as id", args: [] };

/** Rewrites the row with this id unchanged or, if there is none, adds one without a name. */
const INSERT = `
  replace into main.sqlite_sequence (rowid, name, seq)
  values (
    ?1,
    (select name from main.sqlite_sequence where rowid = ?1),
    (select seq from main.sqlite_sequence where rowid = ?1)
  )`;

const DELETE_ADDED: Statement = { sql: "delete from main.sqlite_sequence where name is null", args: [] };

/** Runs `work` in the open transaction, and then restores the connection's value, even if `work` throws. */
export function keepingLastRowid<R>(connection: BuiltinConnection<SqliteDatabase>, work: () => R): R {
  const before = lastRowidOf(connection);
  try {
    return work();
  } finally {
    if (connection.inTransaction && lastRowidOf(connection) !== before) restore(connection, before);
  }
}

function lastRowidOf(connection: BuiltinConnection<SqliteDatabase>): string {
  return String(connection.all(READ)[0]!.id);
}

function restore(connection: BuiltinConnection<SqliteDatabase>, id: string): void {
  try {
    connection.all({ sql: INSERT, args: [id] });
    connection.all(DELETE_ADDED);
  } catch (error) {
    // The caller would take the error to mean that its own statements wrote nothing.
    connection.rollback();
    throw error;
  }
}
