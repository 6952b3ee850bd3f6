/** Runs MySQL selects whose result columns have names. */
import { type ColumnsOf, instantFromMicros, rowDecoder } from "../sql/columns.ts";
import type { MysqlSession } from "./session.ts";
import { columns as selectList, escapedSql, type SqlText, unionAll } from "./escaped_sql.ts";

/** A select as it is written. */
export interface Select<Row> {
  /** Gets the select list for `columns`. */
  readonly sql: (columns: SqlText) => SqlText;
  readonly columns: ColumnsOf<Row>;
}

/** Runs a select, and returns each row in the shape of its `columns`. */
export function select<Row>(session: MysqlSession, statement: Select<Row>): Promise<Row[]> {
  return selectUnion(session, [statement]);
}

/** Selects expressions that need no table, such as `database()`. */
export async function selectValues<Row>(session: MysqlSession, columns: ColumnsOf<Row>): Promise<Row> {
  const [row] = await select<Row>(session, { sql: (columns) => escapedSql`select ${columns}`, columns });
  return row!;
}

/**
 * Runs selects, each with its own order and limit, as one `union all`. Sends nothing if there are none. The first
 * select's columns decode all rows, so the others may differ from them only in their expressions.
 */
export async function selectUnion<Row>(session: MysqlSession, selects: readonly Select<Row>[]): Promise<Row[]> {
  const [first] = selects;
  if (first === undefined) return [];
  const fields = Object.keys(first.columns) as (keyof Row)[];
  const texts = selects.map(({ sql, columns }) => sql(selectList(...fields.map((field) => columns[field].expression))));
  const rows = await session.query(unionAll(texts));
  return rows.map(rowDecoder(first.columns, instantFromMicros));
}
