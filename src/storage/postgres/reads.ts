/** Sends the reads that are written once for all backends to Postgres; see `Reader`. */
import { type Column, rowDecoder } from "../sql/columns.ts";
import type { Read, ReadSession } from "../sql/runner.ts";
import { compact } from "../sql/statement.ts";
import { raw, type Scalar, type Sql } from "../sql/template.ts";
import type { Parameter, Row as DriverRow, Run } from "./drivers/client.ts";
import { instant, stamp } from "./timestamps.ts";
import { columnAsText, columnNamesOf, prepared } from "./statements/statement.ts";

/** Renders each read as a statement with parameters, and decodes the rows that `run` returns for it. */
export function readSessionOn(run: Run): ReadSession {
  return {
    async select(read) {
      const columnNames = columnNamesOf(read.columns);
      const named = (value: string, index: number): string => `${value} as ${columnNames[index]}`;
      const { text, parameters } = render(read, (values) => values.map(named).join(", "));
      const rows = await run({ ...prepared("read", text), columnNames }, parameters);
      return Array.from(rows, rowDecoder(read.columns, instant));
    },
    async selectPacked(read) {
      const { text, parameters } = render(read, (values) => `array[${values.join(", ")}] as row_values`);
      const packed = `select coalesce(json_agg(packed.row_values), '[]')::text as all_rows from (${text}) packed`;
      const [onlyValue] = (await run({ ...prepared("read", packed), columnNames: ["all_rows"] }, parameters)).flat();
      const rows: DriverRow[] = JSON.parse(String(onlyValue));
      return rows.map(rowDecoder(read.columns, instant));
    },
  };
}

/** @param selectListOf gets the columns' expressions */
function render<Row>(
  read: Read<Row>,
  selectListOf: (values: readonly string[]) => string,
): { text: string; parameters: Parameter[] } {
  const parameters: Parameter[] = [];
  const textOf = (part: Sql): string =>
    part.render((value) => {
      parameters.push(typeof value === "bigint" ? stamp(value) : value);
      return `$${parameters.length}::${castOf(value)}`;
    });
  const values = Object.values<Column<unknown>>(read.columns).map((column) => columnAsText(column, textOf));
  const selectList = raw(selectListOf(values));
  return { text: compact(textOf(read.sql(selectList))), parameters };
}

/** A bigint is an `Instant`. It is sent as text, because a driver's own timestamps would lose the microseconds. */
function castOf(value: Scalar): string {
  if (typeof value === "bigint") return "text::timestamptz";
  return typeof value === "number" ? "int" : "text";
}
