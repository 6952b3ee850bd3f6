/** Runs MySQL selects whose result columns have names. */
import { type Column, type ColumnsOf, rowDecoder } from "../sql/columns.ts";
import type { MysqlSession } from "./session.ts";
import { columns as selectList, type SqlText } from "./sql.ts";

/** A select as it is written. */
export interface Select<Row> {
  /** Gets the select list for `columns`. */
  readonly sql: (columns: SqlText) => SqlText;
  readonly columns: ColumnsOf<Row>;
}

/** Runs a select, and returns each row in the shape of its `columns`. */
export async function select<Row>(session: MysqlSession, { sql, columns }: Select<Row>): Promise<Row[]> {
  const expressions = Object.values<Column<unknown>>(columns).map(({ expression }) => expression);
  const rows = await session.query(sql(selectList(...expressions)));
  return rows.map(rowDecoder(columns, (time) => BigInt(time as string)));
}
