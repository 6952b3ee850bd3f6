/**
 * Warns of foreign keys that the storage's connection does not enforce. Only `bun:sqlite` opens connections with them
 * off. Turning them on is the application's decision: its `insert or replace` would start to delete child rows.
 */
import { logger } from "../../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../../util/once.ts";
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import type { Row } from "./client.ts";

const log = logger(["storage", "sqlite"]);

/** The outbox's own tables have no foreign keys. */
const TABLE_WITH_KEY = `
  select listed.name from sqlite_master listed, pragma_foreign_key_list(listed.name)
  where listed.type = 'table' limit 1`;

/** The schema version at which a connection had no foreign keys, or "done" if it needs no further check. */
const checked = new WeakMap<object, unknown>();

/** Call this when application code first uses the connection in a transaction. Never throws. */
export function warnOfUnenforcedKeys(connection: BuiltinConnection<SqliteDatabase>): void {
  if (connection.driver !== "bun:sqlite" || checked.get(connection) === "done") return;
  const firstRow = (sql: string): Row | undefined => connection.all({ sql, args: [] })[0];
  try {
    // The application may create its tables after its first transaction, or in it.
    const version = firstRow("pragma schema_version")?.schema_version;
    if (checked.get(connection) === version) return;
    checked.set(connection, "done");
    if (Number(firstRow("pragma foreign_keys")?.foreign_keys) === 1) return;
    const table = firstRow(TABLE_WITH_KEY)?.name;
    if (table === undefined) return void checked.set(connection, version);
    warnOnce(THIS_PROCESS, "unenforced foreign keys", connection.path, () =>
      log.warn(
        "foreign keys, such as that of table {table}, are not enforced in the outbox's transactions, so ON DELETE " +
          'CASCADE does not run there; if you rely on them, run "pragma foreign_keys = on" in the function that you ' +
          "give sqliteStorage",
        { table },
      ));
  } catch { /* the application's own statement reports a connection that is unusable */ }
}
