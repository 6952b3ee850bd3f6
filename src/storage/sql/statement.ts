/**
 * Statements whose parameters and result columns have names. Drivers only know positions, so the names are resolved
 * here, once, when a statement is built. Postgres and SQLite build their statements on this; MySQL writes values into
 * the text instead, and shares only the columns.
 */
import type { Column, ColumnsOf } from "./columns.ts";

/** How an argument of type `T` reaches the database, as a driver's `Value`. */
export interface ParameterType<T, Value> {
  /** The SQL that reads the parameter, such as `$1::text::uuid` for the placeholder `$1`. */
  readonly sql: (placeholder: string) => string;
  readonly encode: (argument: T) => Value;
}

/** For each parameter's name, the SQL that reads it. */
export type ParameterSql<Arguments> = { readonly [Name in keyof Arguments]: string };

/** The arguments of a statement without parameters. */
export type NoArguments = Record<never, never>;

/** A row of a statement that declares no columns. Such rows can only be counted. */
export type NoColumns = Record<string, never>;

/**
 * A statement as it is written.
 *
 * @example
 * ```js
 * statement({
 *   parameters: { worker: parameter.text },
 *   sql: ({ worker }, columns) => `
 *     select ${columns}
 *     from deliveries delivery
 *     where delivery.claimed_by = ${worker}`,
 *   columns: { id: text("delivery.id"), claimedAt: instant("delivery.claimed_at") },
 * });
 * ```
 */
export interface StatementDefinition<Arguments, Row, Value> {
  readonly parameters?: { readonly [Name in keyof Arguments]: ParameterType<Arguments[Name], Value> };
  /** Gets the SQL of each parameter, never its value, and the select list for `columns`. */
  readonly sql: (parameters: ParameterSql<Arguments>, columns: string) => string;
  readonly columns?: ColumnsOf<Row> | ((parameters: ParameterSql<Arguments>) => ColumnsOf<Row>);
}

/** How a backend writes parameters and result columns. */
export interface StatementSyntax {
  /** Positions start at 1. */
  placeholder(position: number): string;
  selectList(columns: Readonly<Record<string, Column<unknown>>>): string;
}

/** A statement whose parameters have positions. */
export interface ResolvedStatement<Arguments, Row, Value> {
  readonly text: string;
  /** Encodes the arguments in the order of their positions. */
  readonly values: (args: Arguments) => Value[];
  readonly columns: ColumnsOf<Row>;
}

/**
 * Numbers a statement's parameters in the order of their declaration. One that the SQL does not use gets no position,
 * because databases reject surplus values.
 */
export function resolveStatement<Arguments, Row, Value>(
  definition: StatementDefinition<Arguments, Row, Value>,
  syntax: StatementSyntax,
): ResolvedStatement<Arguments, Row, Value> {
  const declared = Object.entries(definition.parameters ?? {}) as [string, ParameterType<unknown, Value>][];
  const parameters = Object.fromEntries(
    declared.map(([name, type]) => [name, type.sql(markerOf(name))]),
  ) as ParameterSql<Arguments>;
  const columns = typeof definition.columns === "function"
    ? definition.columns(parameters)
    : definition.columns ?? {} as ColumnsOf<Row>;

  let text = compact(definition.sql(parameters, syntax.selectList(columns)));
  const used = declared.filter(([name]) => text.includes(markerOf(name)));
  for (const [index, [name]] of used.entries()) {
    text = text.replaceAll(markerOf(name), () => syntax.placeholder(index + 1));
  }
  return { text, columns, values: (args) => used.map(([name, type]) => type.encode(args[name as keyof Arguments])) };
}

/** Stands for a parameter until it has a position. No schema or table name can contain a NUL. */
function markerOf(name: string): string {
  return `\0${name}\0`;
}

/** Removes `--` comments and indentation, which an unprepared statement would send each time. Keeps quoted text. */
export function compact(text: string): string {
  return text.replace(/("[^"]*"|'[^']*')|(?:\s|--.*)+/g, (_, quoted?: string) => quoted ?? " ").trim();
}

/** A parameter that also accepts null and undefined. The statement sees both as null. */
export function optional<T, Value>(type: ParameterType<T, Value>): ParameterType<T | null | undefined, Value | null> {
  return {
    sql: type.sql,
    encode: (argument) => argument === null || argument === undefined ? null : type.encode(argument),
  };
}

/**
 * Puts off building a statement until it is used. A backend has over a hundred, and a process that only fires needs a
 * few, so building them all would slow down each start.
 */
export function onFirstUse<Statement extends object>(build: () => Statement): () => Statement {
  let statement: Statement | undefined;
  return () => statement ??= build();
}

/**
 * Caches the variants of a statement whose text depends on something, such as a limit that must be a literal. Each
 * distinct `variant` is kept forever, so there must be few.
 */
export function variants<Variant, Statement>(build: (variant: Variant) => Statement): (variant: Variant) => Statement {
  const built = new Map<string, Statement>();
  return (variant) => {
    const key = JSON.stringify(variant);
    let statement = built.get(key);
    if (statement === undefined) built.set(key, statement = build(variant));
    return statement;
  };
}
