import type { TableLock } from "../sql/backend_queries/reads.ts";
import { isReadOnly } from "./drivers/errors.ts";
import { TABLE_NAMES } from "./identifiers.ts";
import { ownTable } from "./own_database.ts";
import type { MysqlSession } from "./session.ts";
import { escapedSql } from "./escaped_sql.ts";
import { rejectionScope } from "../connection/errors.ts";

const LOCK_WAIT_TIMEOUT = 1205;

/**
 * Lists the tables that cannot be written because of a metadata lock. Only administrators may list such locks, so each
 * table is tried. Any of them blocks `missingPrivileges`, which explains writes.
 */
export async function tableLocks(session: MysqlSession, prefix: string): Promise<TableLock[]> {
  for (const [index, first] of TABLE_NAMES.entries()) {
    if (!await isLocked(session, prefix + first)) continue;
    // Each locked table takes a second, and a backup locks them all, so the rest are tried together.
    const rest = TABLE_NAMES.slice(index + 1);
    const areLocked = await Promise.all(rest.map((table) => isLocked(session, prefix + table)));
    return [first, ...rest.filter((_, i) => areLocked[i])].map((table) => ({ table, blocksCheck: true, holder: null }));
  }
  return [];
}

/** Takes the metadata lock of a write, and touches no row. False for a table that is missing or may not be written. */
async function isLocked(session: MysqlSession, table: string): Promise<boolean> {
  const probe = escapedSql`select /*+ set_var(lock_wait_timeout = 1) */ 1 from ${
    ownTable(table)
  } where false for update`;
  try {
    return await session.tryQuery(probe, LOCK_WAIT_TIMEOUT) === null;
  } catch (error) {
    if (rejectionScope(error) !== undefined || isReadOnly(error)) return false;
    throw error;
  }
}
