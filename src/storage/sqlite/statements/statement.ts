/**
 * Builds SQLite statements with named parameters and result columns; see `sql/statement.ts`.
 *
 * A result row is sent as one JSON array of texts, called `row`. So the driver's integer mode is irrelevant, and
 * nothing above 2^53 is rounded. Large columns are sent beside it, which saves escaping them.
 */
import { type Column, instantFromMicros, rowDecoder } from "../../sql/columns.ts";
import type { Queries, QueryName } from "../../sql/backend_queries/all.ts";
import type { Steps } from "../../sql/runner.ts";
import {
  type NoArguments,
  type NoColumns,
  onFirstUse,
  resolveStatement,
  type StatementDefinition,
  type StatementSyntax,
} from "../../sql/statement.ts";
import type { Row as DriverRow, Statement, Value } from "../drivers/client.ts";

/** A statement that knows the names and types of its parameters and columns. */
export interface SqliteStatement<Arguments, Row = unknown> {
  readonly text: string;
  /** Whether it needs the write lock. */
  readonly isWrite: boolean;
  readonly bind: (args: Arguments) => Statement;
  readonly decode: (rows: readonly DriverRow[]) => Row[];
}

/** SQLite's statements for the shared `Queries`. */
export type SqliteQueries = {
  readonly [Name in QueryName]: Steps<
    Queries[Name]["arguments"],
    SqliteStatement<Queries[Name]["arguments"], Queries[Name]["row"]>,
    SqliteStatement<Queries[Name]["arguments"], NoColumns>
  >;
};

/** Statements of any name. Those that are named after a shared query must match it. */
export type SomeStatements = Partial<SqliteQueries> & Record<string, unknown>;

const SYNTAX: StatementSyntax = { placeholder: (position) => `?${position}`, selectList };

/** The select list for result columns. `statement` supplies it, so only a further branch of a UNION needs this. */
export function selectList(columns: Readonly<Record<string, Column<unknown>>>): string {
  const fields = Object.entries(columns);
  const large = fields.filter(([, { isLarge }]) => isLarge)
    .map(([field, { expression }]) => `${expression.constantText()} as ${field}`);
  if (large.length > 0 && large.length === fields.length) return large.join(", ");
  // A null keeps a large column's position. Unlike a cast, `|| ''` also turns a JSON function's result into plain text.
  const small = fields.map(([, { expression, isLarge }]) => isLarge ? "null" : `(${expression.constantText()}) || ''`);
  return [`json_array(${small.join(", ")}) as row`, ...large].join(", ");
}

/** Declares a statement, which is built when it is first used. */
export function statement<Arguments = NoArguments, Row = NoColumns>(
  definition: StatementDefinition<Arguments, Row, Value>,
): SqliteStatement<NoInfer<Arguments>, NoInfer<Row>> {
  const built = onFirstUse(() => build(definition));
  return {
    get text(): string {
      return built().text;
    },
    get isWrite(): boolean {
      return built().isWrite;
    },
    bind: (args) => built().bind(args),
    decode: (rows) => built().decode(rows),
  };
}

function build<Arguments, Row>(
  definition: StatementDefinition<Arguments, Row, Value>,
): SqliteStatement<Arguments, Row> {
  const { text, values, columns } = resolveStatement(definition, SYNTAX);
  const decodeRow = rowDecoder(columns, instantFromMicros);
  const fields = Object.entries<Column<unknown>>(columns);
  const large = fields.flatMap(([field, { isLarge }], position) => isLarge ? [{ field, position }] : []);
  const valuesOf = (row: DriverRow): unknown[] => {
    const all: unknown[] = large.length === fields.length ? [] : JSON.parse(String(row.row));
    for (const { field, position } of large) all[position] = row[field];
    return all;
  };
  return {
    text,
    isWrite: /(^|\s)(insert|update|delete)\s/.test(text),
    bind: (args) => ({ sql: text, args: values(args) }),
    decode: (rows) => rows.map((row) => decodeRow(valuesOf(row))),
  };
}
