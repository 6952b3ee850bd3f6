/**
 * Parses migration SQL into the objects it creates: `table events`, `column events.id`, `index deliveries_owed`, `view
 * every_delivery`. `checkOutbox` compares the list with the live schema.
 *
 * Expects one column per line, indented by two spaces. A test against a migrated database catches other formatting.
 */
export function expectedSchemaObjects(migrations: readonly { readonly sql: string }[]): string[] {
  const sql = migrations.map((migration) => migration.sql).join("\n");
  const all = (pattern: RegExp): string[][] => [...sql.matchAll(pattern)].map(([, ...groups]) => groups as string[]);
  const tables = all(new RegExp(`create table ${NAME} \\(\n([\\s\\S]*?)\n\\)`, "g"));
  const indexes = new Set(all(new RegExp(`create (?:unique )?index (?:if not exists )?${NAME} on`, "g")).flat());
  for (const [index] of all(new RegExp(`alter index ${NAME} rename`, "g"))) indexes.delete(index!);
  return [
    ...tables.flatMap(([table, columns]) => [
      `table ${table}`,
      ...[...columns!.matchAll(COLUMN)].map(([, column]) => `column ${table}.${column}`),
    ]),
    ...all(new RegExp(`alter table ${NAME} add column (\\w+)`, "g")).map(([table, name]) => `column ${table}.${name}`),
    ...[...indexes].map((index) => `index ${index}`),
    ...all(new RegExp(`create view ${NAME} as`, "g")).map(([view]) => `view ${view}`),
  ];
}

// With or without a schema, quoted or not.
const NAME = '(?:"(?:[^"]|"")*"\\.)?"?(\\w+)"?';
const COLUMN = /^ {2}(?!(?:constraint|primary|unique|check|foreign)\b)([a-z_]+) /gm;
