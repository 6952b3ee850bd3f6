import type { Migration } from "../contract/storage.ts";
import { existingObjects, objectsExpectedAfter } from "./migrations/schema_objects.ts";
import { isDenied } from "./privileges.ts";
import type { MysqlSession } from "./session.ts";
import type { MysqlTables } from "./identifiers.ts";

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
