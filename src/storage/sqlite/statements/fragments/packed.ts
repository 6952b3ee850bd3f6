import { type Column, type ColumnsOf, instantFromMicros, largeText, mapped, rowDecoder } from "../../../sql/columns.ts";

/**
 * An aggregate that sends all of a query's rows as one JSON value, because drivers have a high overhead for each row.
 *
 * To save work, only times are cast to text. So a `text` column must cast an integer itself, and `flag` cannot be used.
 */
export function packedRows<Row>(columns: ColumnsOf<Row>): Column<Row[]> {
  const values = Object.values<Column<unknown>>(columns).map(({ expression, isTime }) =>
    isTime ? `cast(${expression.constantText()} as text)` : expression.constantText()
  );
  const decodeRow = rowDecoder(columns, instantFromMicros);
  return mapped(
    largeText(`json_group_array(json_array(${values.join(", ")}))`),
    (packed) => (JSON.parse(packed) as unknown[][]).map(decodeRow),
  );
}
