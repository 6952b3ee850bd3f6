/** Reads what the manual says about owed's tables, for comparison with migrated databases. */
import assert from "node:assert/strict";
import { readText } from "./source_files.ts";

type Database = "Postgres" | "MySQL" | "SQLite";

const PAGES: readonly string[] = ["docs/reference/tables.md", "docs/contributing/schema.md"];

/**
 * Asserts that the pages together list exactly these columns for the database.
 *
 * @param columns rows with `table_name` (without a prefix), `column_name`, `type` and `is_nullable`
 */
export function assertColumnsDocumented(database: Database, columns: readonly Record<string, unknown>[]): void {
  const actual = columns.map((row) => `${row.table_name}.${row.column_name} ${row.type}${row.is_nullable ? "?" : ""}`);
  assert.ok(actual.length > 0);
  assert.deepEqual(documentedColumns(database).sort(), actual.sort());
}

/** The SQL blocks in the database's section of docs/operations/removing.md. */
export function removalScripts(database: Database): string[] {
  const section = readText("docs/operations/removing.md").split(/^## /m).find((text) =>
    text.startsWith(`${database}\n`)
  );
  assert.ok(section, `Add a section "## ${database}"`);
  return sqlBlocks(section);
}

/** The contents of the fenced SQL blocks, in order. */
export function sqlBlocks(markdown: string): string[] {
  return [...markdown.matchAll(/^```sql\n(.+?)^```$/gms)].map(([, sql]) => sql!);
}

/** Entries such as `events.key text?`. A heading may name several tables, and a row several columns. */
function documentedColumns(database: Database): string[] {
  const columns: string[] = [];
  for (const section of PAGES.flatMap((page) => readText(page).split(/^### /m).slice(1))) {
    const [heading, ...lines] = section.split("\n");
    const [header, _rule, ...rows] = lines.filter((line) => line.startsWith("|")).map(cellsOf);
    if (!header!.includes(database)) continue;
    for (const row of rows) {
      const type = row[header!.indexOf(database)];
      if (type === "–") continue;
      for (const table of namesIn(heading!)) {
        columns.push(...namesIn(row[0]!).map((column) => `${table}.${column} ${type}`));
      }
    }
  }
  return columns;
}

function cellsOf(line: string): string[] {
  return line.split("|").slice(1, -1).map((cell) => cell.trim());
}

function namesIn(text: string): string[] {
  return [...text.matchAll(/`(\w+)`/g)].map(([, name]) => name!);
}
