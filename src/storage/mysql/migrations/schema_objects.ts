/** Names the parts of a schema: `table owed_events`, `column owed_events.id` and `index owed_events.causation`. */
import { OWN_DATABASE } from "../own_database.ts";
import type { MysqlSession } from "../session.ts";
import { columns, sql } from "../sql.ts";
import { type MysqlTables, TABLE_NAMES } from "../identifiers.ts";

const TABLE = /create table if not exists `(\w+)` \(\n([\s\S]*?)\n\)/g;
const COLUMN = /^ {2}(?!(?:primary|unique|index)\b)`?(\w+)`? /gm;
const INDEX = /^ {2}(?:(primary) key|(?:unique )?index (\w+)) /gm;

/** The objects that the SQL creates, by table. Expects one column or index per line, indented by two spaces. */
export function objectsCreatedBy(text: string): Map<string, string[]> {
  return new Map([...text.matchAll(TABLE)].map(([, table, body]) => [table!, [
    `table ${table}`,
    ...[...body!.matchAll(COLUMN)].map(([, name]) => `column ${table}.${name}`),
    ...[...body!.matchAll(INDEX)].map(([, primary, name]) => `index ${table}.${primary ?? name}`),
  ]]));
}

/** The objects under the outbox's names that this user can see. An invisible index is of no use, and is omitted. */
export async function existingObjects(session: MysqlSession, { prefix }: MysqlTables): Promise<Set<string>> {
  const isOurs = sql`table_schema = ${OWN_DATABASE} and table_name in (${TABLE_NAMES.map((name) => prefix + name)})`;
  const rows = await session.query(sql`
    select ${columns("'column'", "table_name", "lower(column_name)")} from information_schema.columns where ${isOurs}
    union all
    select ${columns("'index'", "table_name", "lower(index_name)")} from information_schema.statistics
    where ${isOurs} and is_visible = 'YES'`);
  return new Set(rows.flatMap(([kind, table, name]) => [`table ${table}`, `${kind} ${table}.${name}`]));
}
