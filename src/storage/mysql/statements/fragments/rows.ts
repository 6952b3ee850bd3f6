/**
 * Locks and writes rows by their primary key. MySQL has no `returning`, and a locking scan of a secondary index also
 * locks rows that it does not return. So most changes take three steps: find ids with a plain read, lock those rows
 * while checking the condition again, and write the rows that were locked.
 */
import type { ColumnsOf } from "../../../sql/columns.ts";
import { select } from "../../select.ts";
import type { MysqlSession } from "../../session.ts";
import { escapedSql, integers, quoted, raw, type SqlText, type SqlValue, valuesTable } from "../../escaped_sql.ts";

/** How many rows one statement writes. */
const ROWS_PER_WRITE = 1000;

/** Rows of a table whose primary key is an integer `id`. */
export interface RowsById {
  readonly table: SqlText;
  /** What the caller's conditions, columns and assignments call a row, such as `delivery`. */
  readonly alias: string;
  readonly ids: readonly string[];
  readonly where?: SqlText;
}

/** A row's id, and its new values by column name. */
export type RowValues = { readonly id: bigint } & Readonly<Record<string, SqlValue>>;

/** Locks the rows that meet the condition, and returns their columns. By default, skips those that are locked. */
export async function lockRows<Row>(
  tx: MysqlSession,
  { table, alias, ids, where, columns }: RowsById & { readonly columns: ColumnsOf<Row> },
  ifLocked: "skip" | "wait" = "skip",
): Promise<Row[]> {
  if (ids.length === 0) return [];
  const row = raw(alias);
  return await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${table} ${row} force index (primary)
      where ${row}.id in (${integers(ids)}) and ${where ?? true}
      for update of ${row} ${raw(ifLocked === "skip" ? "skip locked" : "")}`,
    columns,
  });
}

/**
 * Applies the same assignments to rows that this transaction has locked. MySQL evaluates them from left to right, so an
 * assignment sees the new values of the columns before it.
 */
export async function updateRows(
  tx: MysqlSession,
  { table, alias, ids, where, set }: RowsById & { readonly set: SqlText },
): Promise<void> {
  if (ids.length === 0) return;
  const row = raw(alias);
  await tx.execute(escapedSql`
    update ${table} ${row} force index (primary)
    set ${set}
    where ${row}.id in (${integers(ids)}) and ${where ?? true}`);
}

/** Gives each locked row its own values. All `rows` must have the same columns, in the same order. */
export async function writeRows(
  tx: MysqlSession,
  { table, rows, where }: { readonly table: SqlText; readonly rows: readonly RowValues[]; readonly where?: SqlText },
): Promise<void> {
  if (rows.length === 0) return;
  const names = Object.keys(rows[0]!);
  const assignments = names.filter((name) => name !== "id").map((name) => raw(`existing.${name} = updated.${name}`));
  await tx.execute(escapedSql`
    update ${valuesTable(`updated (${names})`, rows.map(Object.values))}
    straight_join ${table} existing force index (primary) on existing.id = updated.id
    set ${assignments}
    where ${where ?? true}`);
}

/**
 * Deletes rows by their primary key, and locks no other row.
 *
 * @param keys each row's primary key by column name, such as `{ digest, slot }`
 */
export async function deleteRows(
  tx: MysqlSession,
  table: SqlText,
  keys: readonly Readonly<Record<string, SqlValue>>[],
): Promise<void> {
  for (const batch of batchesOf(keys)) {
    const keyColumns = Object.keys(batch[0]!).map(quoted).join(", ");
    await tx.execute(escapedSql`
      delete existing
      from ${valuesTable(`listed (${keyColumns})`, batch.map(Object.values))}
      straight_join ${table} existing force index (primary) using (${raw(keyColumns)})`);
  }
}

/** Like `deleteRows`, for a table whose primary key is an integer `id`. */
export function deleteIds(tx: MysqlSession, table: SqlText, ids: readonly string[]): Promise<void> {
  return deleteRows(tx, table, integers(ids).map((id) => ({ id })));
}

/** Splits rows into groups that are small enough for one statement. */
export function* batchesOf<T>(rows: readonly T[]): Generator<T[]> {
  for (let start = 0; start < rows.length; start += ROWS_PER_WRITE) yield rows.slice(start, start + ROWS_PER_WRITE);
}

/** The id of each row. */
export function idsOf(rows: readonly { readonly id: string }[]): string[] {
  return rows.map(({ id }) => id);
}
