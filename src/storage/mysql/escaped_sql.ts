/**
 * Builds SQL text with its values escaped into it, unlike the tag `sql` of `../sql/template.ts`, which keeps them
 * apart. Values are written as literals that mean the same under every character set and SQL mode, which the driver's
 * escaping does not.
 */
import { Buffer } from "node:buffer";
import { isInstance } from "../../util/realm.ts";
import type { Now } from "../sql/backend_queries/query.ts";
import { Sql } from "../sql/template.ts";

/** SQL text whose values are already escaped. */
export class SqlText extends Sql {
  readonly text: string;

  constructor(text: string) {
    super([text]);
    this.text = text;
  }
}

/** An array becomes a list separated by commas, or `null` if it is empty. */
export type SqlValue =
  | Sql
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  | null
  | undefined
  | readonly SqlValue[];

/** Text in which neither an SQL mode nor a pool's `queryFormat` sees anything special. */
const PLAIN_TEXT = /^[\w .#-]*$/;

/** Escapes each value of a template. Drops an opening line break, so that a statement starts with its keyword. */
export function escapedSql(parts: TemplateStringsArray, ...values: readonly SqlValue[]): SqlText {
  let text = parts[0]!.startsWith("\n") ? parts[0]!.trimStart() : parts[0]!;
  for (let index = 0; index < values.length; index++) text += literal(values[index]) + parts[index + 1];
  return new SqlText(text);
}

/** SQL that contains nothing from outside this library. */
export function raw(text: string): SqlText {
  return new SqlText(text);
}

/** Quotes an identifier. */
export function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/**
 * Adds a hint to a select that keeps the session's `sql_select_limit` from dropping rows. MySQL reads only one comment
 * of hints, so any hints that the select already has move into the new comment.
 */
export function withAllRows(text: string): string {
  return text.replace(
    /^([\s(]*select)\b(?:\s+\/\*\+(.*?)\*\/)?/s,
    "$1 /*+ set_var(sql_select_limit = 18446744073709551615)$2 */",
  );
}

/** Joins fragments with a keyword, such as `union all`. */
export function joinSql(fragments: readonly SqlText[], keyword: string): SqlText {
  return raw(fragments.map(({ text }) => text).join(` ${keyword} `));
}

function literal(value: SqlValue): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") {
    return PLAIN_TEXT.test(value) ? `_utf8mb4'${value}'` : `_utf8mb4 ${hexadecimal(value)}`;
  }
  if (typeof value !== "object") return String(value);
  if (value instanceof SqlText) return value.text;
  if (value instanceof Sql) return value.render(literal);
  if (isInstance<Uint8Array>(value, Uint8Array)) return hexadecimal(value);
  return value.length === 0 ? "null" : value.map(literal).join(",");
}

function hexadecimal(value: string | Uint8Array): string {
  return `x'${Buffer.from(value as string).toString("hex")}'`;
}

/**
 * A select list. Each column is sent as bytes, so that the session's character set cannot alter it. The session decodes
 * them as UTF-8.
 */
export function columns(...expressions: readonly (string | Sql)[]): SqlText {
  return raw(expressions.map((one) => `cast(${typeof one === "string" ? one : literal(one)} as binary)`).join(", "));
}

/** The database's clock in microseconds since 1970. It is constant within a statement, and ignores the time zone. */
export const DATABASE_CLOCK: SqlText = raw("timestampdiff(microsecond, '1970-01-01', utc_timestamp(6))");

/** A test's time, or else the database's. */
export function clock(now: Now): SqlText {
  return now === null || now === undefined ? DATABASE_CLOCK : raw(`(${now})`);
}

/** Converts milliseconds to the unit of the time columns. */
export function micros(ms: number): bigint {
  return BigInt(Math.round(ms * 1000));
}

/** Row ids as integers. MySQL would compare text with them as floating-point numbers. */
export function integers(ids: readonly string[]): bigint[] {
  return ids.map(BigInt);
}

/** The condition, or true if its filter is omitted. */
export function when<T>(filter: T | null | undefined, condition: (filter: T) => SqlText): SqlText {
  return filter === null || filter === undefined ? raw("true") : condition(filter);
}

/**
 * A derived table with these rows, of which there must be at least one. `name` lists the columns, as in `listed (id)`.
 */
export function valuesTable(name: string, rows: readonly (readonly SqlValue[])[]): SqlText {
  return escapedSql`(values ${rows.map((row) => escapedSql`row(${row})`)}) ${raw(name)}`;
}

/** Runs several selects, each with its own order and limit, as one statement. */
export function unionAll(selects: readonly SqlText[]): SqlText {
  return selects.length === 1 ? selects[0]! : joinSql(selects.map((select) => escapedSql`(${select})`), "union all");
}
