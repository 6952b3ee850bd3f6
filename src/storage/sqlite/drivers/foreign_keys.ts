/**
 * Finds foreign keys that the storage's connection does not enforce. Only `bun:sqlite` opens connections with them off.
 * Turning them on is the application's decision: its `insert or replace` would start to delete child rows.
 */
import { logger } from "../../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../../util/once.ts";
import type { BuiltinConnection, SqliteDatabase } from "./builtin_connection.ts";
import type { Row } from "./client.ts";

type Connection = BuiltinConnection<SqliteDatabase>;

const log = logger(["storage", "sqlite"]);

const REMEDY = 'run "pragma foreign_keys = on" in the function that you give sqliteStorage';

const ACTIONS = "('CASCADE', 'SET NULL', 'SET DEFAULT')";

/** A table with a foreign key, preferably one that changes rows. The outbox's own tables have none. */
const TABLE_WITH_KEY = `
  select listed.name,
    reference.on_delete in ${ACTIONS} or reference.on_update in ${ACTIONS} as has_action
  from sqlite_master listed, pragma_foreign_key_list(listed.name) reference
  where listed.type = 'table'
  order by has_action desc limit 1`;

/** The schema version at which a connection passed the check, or "enforced" if it needs no further one. */
const checked = new WeakMap<object, unknown>();

/** Whether the connection enforces foreign keys. */
export function areForeignKeysOn(connection: Connection): boolean {
  // Not the plain pragma, whose result is fixed when it is compiled.
  return Number(firstRow(connection, "select foreign_keys from pragma_foreign_keys")?.foreign_keys) === 1;
}

/**
 * Checks the connection at startup, and before application code uses it in a transaction, since the application may
 * create its tables later. A key without an action causes only a warning: the application may not enforce it either.
 *
 * @throws {TypeError} if a declared `CASCADE`, `SET NULL` or `SET DEFAULT` would not run
 */
export function checkForeignKeys(connection: Connection): void {
  if (connection.driver !== "bun:sqlite" || checked.get(connection) === "enforced") return;
  const version = firstRow(connection, "pragma schema_version")?.schema_version;
  if (checked.get(connection) === version) return;
  if (areForeignKeysOn(connection)) return void checked.set(connection, "enforced");
  const { name: table, has_action: hasAction } = firstRow(connection, TABLE_WITH_KEY) ?? {};
  if (Number(hasAction) === 1) {
    throw new TypeError(
      `Cannot use the database at ${connection.path || ":memory:"}: its connection has foreign keys off, so the ` +
        `ON DELETE or ON UPDATE action of table ${table} would not run in the outbox's transactions; ${REMEDY}`,
    );
  }
  checked.set(connection, version);
  if (table === undefined) return;
  warnOnce(THIS_PROCESS, "unenforced foreign keys", connection.path, () => {
    log.warn(
      "foreign keys, such as that of table {table}, are not checked in the outbox's transactions; " +
        `if you rely on them, ${REMEDY}`,
      { table },
    );
  });
}

function firstRow(connection: Connection, sql: string): Row | undefined {
  return connection.all({ sql, args: [] })[0];
}
