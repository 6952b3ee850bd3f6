/** Locks and deletes batches of rows `d`. */
import type { MysqlSession, TextRow } from "../session.ts";
import { columns, integers, raw, sql, type SqlText } from "../sql.ts";
import { lockRows } from "./fragments.ts";
import { deleteRows } from "./lists.ts";

/** A longer list could exceed the range optimizer's memory, and the statement would scan the table. */
const LOCKED_AT_ONCE = 5000;

/** The first rows of an index that meet a condition. */
export interface IndexSearch {
  readonly table: SqlText;
  readonly index: string;
  readonly condition: SqlText;
  /** The columns of the index that follow those which the condition fixes. */
  readonly order: string;
}

/** Finds ids without locking their rows. */
export async function findIds(
  session: MysqlSession,
  { table, index, condition, order }: IndexSearch,
  limit: number,
  except: readonly string[] = [],
): Promise<string[]> {
  // The addition keeps the list out of the index range.
  const isNew = except.length === 0 ? true : sql`d.id + 0 not in (${integers(except)})`;
  const rows = await session.query(sql`select ${columns("d.id")} from ${table} d force index (${raw(index)})
    where ${condition} and ${isNew} order by ${raw(order)} limit ${limit}`);
  return rows.map(([id]) => id!);
}

/** Locks the first `limit` rows that are not locked, and returns them in order. The first column must be the id. */
export async function lockFirst(
  tx: MysqlSession,
  search: IndexSearch,
  limit: number,
  selected: SqlText = columns("d.id"),
): Promise<TextRow[]> {
  const locked = new Map<string, TextRow>();
  let seen: string[] = [];
  for (let hasMore = true; hasMore && locked.size < limit;) {
    const wanted = Math.min(limit - locked.size, LOCKED_AT_ONCE);
    const ids = await findIds(tx, search, wanted, seen);
    for (const row of await lockRows(tx, search.table, ids, selected, search.condition)) locked.set(row[0]!, row);
    seen = seen.concat(ids);
    hasMore = ids.length === wanted;
  }
  return seen.map((id) => locked.get(id)).filter((row) => row !== undefined);
}

/** Deletes rows that this transaction has locked. */
export function deleteIds(tx: MysqlSession, table: SqlText, ids: readonly string[]): Promise<void> {
  return deleteRows(tx, table, "id", integers(ids).map((id) => [id]));
}

/** The first column of each row. */
export function idsOf(rows: readonly TextRow[]): string[] {
  return rows.map(([id]) => id!);
}
