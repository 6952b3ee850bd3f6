/** Builds and runs Postgres statements with named parameters and result columns; see `sql/statement.ts`. */
import { type Column, rowDecoder } from "../../sql/columns.ts";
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
import type { Sql } from "../../sql/template.ts";
import type { Parameter, Prepare, Row as DriverRow, Run, Session, Statement } from "../drivers/client.ts";
import { digest } from "../identifiers.ts";
import { replanned } from "../replanned.ts";
import { encodeInstant, instant } from "../timestamps.ts";

/** A statement that knows the names and types of its parameters and columns. */
export interface PostgresStatement<Arguments, Row = unknown> extends Statement {
  readonly bind: (args: Arguments) => Parameter[];
  readonly decode: (rows: readonly DriverRow[]) => Row[];
}

/** A Postgres statement as it is written. */
export interface PostgresDefinition<Arguments, Row> extends StatementDefinition<Arguments, Row, Parameter> {
  /** Part of the prepared statement's name. */
  readonly name: string;
  /**
   * Whether the server may cache the plan, which is the default. A statement that looks up rows in the application's
   * session needs "each execution", because we cannot change the planner's settings there; see `replanned`.
   */
  readonly plan?: "cached" | "each execution";
  /** See `Statement.mayInline`. A relay's statement is prepared on a shared `pg` pool only if this is set. */
  readonly mayInline?: true;
}

/** Postgres's statements for the shared `Queries`. */
export type PostgresQueries = {
  readonly [Name in QueryName]: Steps<
    Queries[Name]["arguments"],
    PostgresStatement<Queries[Name]["arguments"], Queries[Name]["row"]>,
    PostgresStatement<Queries[Name]["arguments"], NoColumns>
  >;
};

/** Statements of any name. Those that are named after a shared query must match it. */
export type SomeStatements = Partial<PostgresQueries> & Record<string, unknown>;

const SYNTAX: StatementSyntax = {
  placeholder: (position) => `$${position}`,
  selectList: (columns) =>
    Object.entries(columns)
      .map(([field, column]) => `${columnAsText(column, (sql) => sql.constantText())} as ${aliasOf(field)}`)
      .join(", "),
};

/**
 * ORMs return rows as objects, so each column needs its own name. Without the prefix, `order by id` would sort by the
 * text of the result column instead of the table's column.
 */
function aliasOf(field: string): string {
  return `result_${field}`;
}

/** The names under which the server returns these columns. It folds unquoted names to lower case. */
export function columnNamesOf(columns: object): string[] {
  return Object.keys(columns).map((field) => aliasOf(field).toLowerCase());
}

/** Selects a column as text, so that no driver's type parsers apply. */
export function columnAsText({ expression, isTime }: Column<unknown>, render: (sql: Sql) => string): string {
  return isTime ? encodeInstant(render(expression)) : `(${render(expression)})::text`;
}

/** Declares a statement, which is built when it is first used. */
export function statement<Arguments = NoArguments, Row = NoColumns>(
  definition: PostgresDefinition<Arguments, Row>,
): PostgresStatement<NoInfer<Arguments>, NoInfer<Row>> {
  const built = onFirstUse(() => build(definition));
  return {
    mayInline: definition.mayInline,
    get text(): string {
      return built().text;
    },
    get name(): string {
      return built().name;
    },
    get columnNames(): readonly string[] | undefined {
      return built().columnNames;
    },
    get backendPidAt(): number | undefined {
      return built().backendPidAt;
    },
    bind: (args) => built().bind(args),
    decode: (rows) => built().decode(rows),
  };
}

function build<Arguments, Row>(definition: PostgresDefinition<Arguments, Row>): PostgresStatement<Arguments, Row> {
  const resolved = resolveStatement(definition, SYNTAX);
  const text = definition.plan === "each execution" ? replanned(resolved.text) : resolved.text;
  const decodeRow = rowDecoder(resolved.columns, instant);
  const backendPidAt = Object.values<Column<unknown>>(resolved.columns)
    .findIndex(({ expression }) => expression.constantText() === "pg_backend_pid()");
  return {
    ...prepared(definition.name, text),
    columnNames: columnNamesOf(resolved.columns),
    backendPidAt: backendPidAt === -1 ? undefined : backendPidAt,
    bind: resolved.values,
    decode: (rows) => Array.from(rows, decodeRow),
  };
}

/** Postgres cuts a name at 63 bytes. This leaves room for the digest, and for the suffix of a pool or a connection. */
const MAX_NAME_LENGTH = 26;

/** Names SQL text for the driver. The name includes the text's digest, because `pg` rejects one name for two texts. */
export function prepared(name: string, text: string): Statement {
  return { name: `owed_${name.slice(0, MAX_NAME_LENGTH)}_${digest(text).slice(0, 16)}`, text };
}

/**
 * Runs a statement and decodes its rows. It is sent before this returns, or else this throws, so the caller can safely
 * pipeline COMMIT behind it.
 */
export function query<Arguments, Row>(
  run: Run,
  statement: PostgresStatement<Arguments, Row>,
  args: NoInfer<Arguments>,
): Promise<Row[]> {
  return run(statement, statement.bind(args)).then(statement.decode);
}

/**
 * Like `query`, for rows with payloads. Empties the driver's result, which postgres.js retains long after it is read.
 */
export async function queryPayloads<Arguments, Row>(
  run: Run,
  statement: PostgresStatement<Arguments, Row>,
  args: NoInfer<Arguments>,
): Promise<Row[]> {
  const result = await run(statement, statement.bind(args)) as unknown[][];
  const rows = statement.decode(result);
  for (const values of result) values.length = 0;
  result.length = 0;
  return rows;
}

/** Runs statements on a pool or in a transaction. */
export function runOn(session: Session, prepare: Prepare): Run {
  return (statement, parameters) => session.run(statement, parameters, prepare);
}
