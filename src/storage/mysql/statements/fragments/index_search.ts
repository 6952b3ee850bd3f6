/** Does the work of `select ... limit n for update skip locked`, without locking the rows that the scan only passes. */
import { type ColumnsOf, text } from "../../../sql/columns.ts";
import { select } from "../../select.ts";
import type { MysqlSession } from "../../session.ts";
import { escapedSql, integers, raw, type SqlText } from "../../escaped_sql.ts";
import { idsOf, lockRows } from "./rows.ts";

/** A longer list could exceed the range optimizer's memory, and the statement would scan the table. */
const LOCKED_AT_ONCE = 5000;

/** The first rows of an index that meet a condition. */
export interface IndexSearch {
  readonly table: SqlText;
  /** What `where`, `orderBy` and the selected columns call a row. */
  readonly alias: string;
  readonly index: string;
  readonly where: SqlText;
  /** The columns of the index that follow those which `where` fixes. */
  readonly orderBy: string;
  readonly limit: number;
}

/** Finds ids without locking their rows. */
export async function findIds(
  session: MysqlSession,
  { table, alias, index, where, orderBy, limit }: IndexSearch,
  except: readonly string[] = [],
): Promise<string[]> {
  const row = raw(alias);
  // Adding 0 keeps the optimizer from splitting the index range at each listed id.
  const isNew = except.length === 0 ? true : escapedSql`${row}.id + 0 not in (${integers(except)})`;
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${table} ${row} force index (${raw(index)})
      where ${where} and ${isNew}
      order by ${raw(orderBy)}
      limit ${limit}`,
    columns: { id: text(`${alias}.id`) },
  });
  return idsOf(rows);
}

/** Locks the first `limit` rows that no other transaction has locked, and returns them in the index's order. */
export async function lockFirst<Row extends { readonly id: string }>(
  tx: MysqlSession,
  search: IndexSearch & { readonly columns: ColumnsOf<Row> },
): Promise<Row[]> {
  const locked = new Map<string, Row>();
  let seen: string[] = [];
  let hasMore = true;
  while (hasMore && locked.size < search.limit) {
    const wanted = Math.min(search.limit - locked.size, LOCKED_AT_ONCE);
    const ids = await findIds(tx, { ...search, limit: wanted }, seen);
    for (const row of await lockRows<Row>(tx, { ...search, ids })) locked.set(row.id, row);
    seen = seen.concat(ids);
    hasMore = ids.length === wanted;
  }
  return seen.map((id) => locked.get(id)).filter((row) => row !== undefined);
}
