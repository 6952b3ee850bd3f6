import { text } from "../sql/columns.ts";
import type { StoredColumn } from "../sql/backend_queries/reads.ts";
import type { Migration } from "../contract/storage.ts";
import { existingObjects, objectsExpectedAfter } from "./migrations/schema_objects.ts";
import { isDenied } from "./privileges.ts";
import type { MysqlSession } from "./session.ts";
import { type MysqlTables, TABLE_NAMES } from "./identifiers.ts";
import { OWN_DATABASE } from "./own_database.ts";
import { select } from "./select.ts";
import { escapedSql } from "./escaped_sql.ts";

/** Lists the tables, columns and indexes that the migrations create and the database lacks. */
export async function missingObjects(
  session: MysqlSession,
  tables: MysqlTables,
  migrations: readonly Migration[],
): Promise<string[]> {
  const existing = await existingObjects(session, tables);
  const missing: string[] = [];
  for (const [table, expected] of objectsExpectedAfter(migrations.map(({ sql }) => sql).join(""))) {
    const absent = expected.filter((label) => !existing.has(label));
    // The catalogue hides a table on which this user has no privilege, so such a table may well exist.
    if (absent.length > 0 && !await isDenied(session, table, "select")) missing.push(...absent);
  }
  return missing;
}

/** Lists the columns of the tables that this user can see in the storage's database. */
export async function storedColumns(session: MysqlSession, { prefix }: MysqlTables): Promise<StoredColumn[]> {
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`select ${columns} from information_schema.columns where table_schema = ${OWN_DATABASE}`,
    columns: { table: text("table_name"), column: text("lower(column_name)") },
  });
  return rows.map((row) => ({ ...row, outboxTable: TABLE_NAMES.find((name) => prefix + name === row.table) ?? null }));
}
