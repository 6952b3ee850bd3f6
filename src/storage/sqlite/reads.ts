/** Sends the reads that are written once for all backends to SQLite; see `Reader`. */
import { type Column, instantFromMicros, rowDecoder } from "../sql/columns.ts";
import type { Dialect } from "../sql/dialect.ts";
import type { Read, ReadSession } from "../sql/runner.ts";
import { compact } from "../sql/statement.ts";
import { joined, raw, type Scalar, type Sql, sql } from "../sql/template.ts";
import type { Row as DriverRow, Statement, Value } from "./drivers/client.ts";
import { IS_FILE_HELD } from "./statements/fragments/leases.ts";
import * as parameter from "./statements/parameter.ts";

/** Renders each read as a statement with parameters, and decodes the rows that `run` returns for it. */
export function readSessionOn(dialect: Dialect, run: (statement: Statement) => Promise<DriverRow[]>): ReadSession {
  return {
    async select(read) {
      const rows = await run(bound(selectAsJson(read)));
      const decodeRow = rowDecoder(read.columns, instantFromMicros);
      return rows.map(({ row }) => decodeRow(JSON.parse(String(row))));
    },
    async selectPacked(read) {
      const [packed] = await run(bound(sql`
        select '[' || coalesce(group_concat(row), '') || ']' as row
        from (${selectAsJson(read)})`));
      const rows: unknown[][] = JSON.parse(String(packed!.row));
      return rows.map(rowDecoder(read.columns, instantFromMicros));
    },
    // A transaction locks the whole file, so no row needs examining. `run` resolves `IS_FILE_HELD` if it matters.
    examineLeases: (_source, now) =>
      Promise.resolve(sql`(
        ${dialect.isRunning("delivery", now)}
        or delivery.leased_until is not null and ${raw(IS_FILE_HELD)}
      )`),
  };
}

/** Selects each row as one JSON array of texts, so that the driver's integer mode cannot round a value. */
function selectAsJson<Row>(read: Read<Row>): Sql {
  const values = Object.values<Column<unknown>>(read.columns).map(({ expression }) => sql`cast(${expression} as text)`);
  return read.sql(sql`json_array(${joined(values, ", ")}) as row`);
}

/** A statement with a parameter for each of its values. */
export function bound(statement: Sql): Statement {
  const args: Value[] = [];
  const text = statement.render((value) => {
    args.push(driverValueOf(value));
    return `?${args.length}`;
  });
  return { sql: compact(text), args };
}

/** The numbers of a read are integers, which a driver could otherwise bind as floating-point values. */
function driverValueOf(value: Scalar): Value {
  return typeof value === "number" ? parameter.number.encode(value) : value;
}
