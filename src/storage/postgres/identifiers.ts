import { createHash } from "node:crypto";
import { splitAtPlaceholders } from "../connection/placeholders.ts";

/** Postgres silently truncates longer identifiers. */
const MAX_NAME_BYTES = 63;

/**
 * Validates a schema name.
 *
 * @throws {TypeError} if Postgres would reject or alter it.
 */
export function checkedSchema(schema: unknown): string {
  if (typeof schema !== "string") throw new TypeError(`Cannot use schema ${String(schema)}: expected a string`);
  if (schema === "") throw new TypeError(`Cannot use schema "": expected a name`);
  if (schema.includes("\0")) throw new TypeError(`Cannot use schema ${JSON.stringify(schema)}: it contains a NUL`);
  if (!schema.isWellFormed()) throw new TypeError(`Cannot use schema ${JSON.stringify(schema)}: it is not well formed`);
  const bytes = new TextEncoder().encode(schema).length;
  if (bytes > MAX_NAME_BYTES) {
    throw new TypeError(
      `Cannot use schema "${schema}": ${bytes} bytes long, but Postgres allows at most ${MAX_NAME_BYTES}`,
    );
  }
  if (schema.startsWith("pg_")) {
    throw new TypeError(`Cannot use schema "${schema}": names that begin with pg_ belong to Postgres`);
  }
  return schema;
}

/** Quotes an identifier. Every name in SQL must go through this. */
export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Quotes a string literal, for SQL that cannot take a parameter. */
export function literal(text: string): string {
  return `E'${text.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;
}

/** Prepares SQL to follow `--`. A name may contain line breaks, which would end the comment. */
export function commented(sql: string): string {
  return sql.replaceAll(/[\r\n]/g, "$&-- ");
}

/** Quotes a parameter, for a message that cannot carry any. */
export function literalOf(parameter: string | number | null): string {
  return parameter === null ? "null" : literal(String(parameter));
}

/** Replaces a statement's parameters with literals. */
export function withLiterals(text: string, parameters: readonly (string | number | null)[]): string {
  const { fragments, values } = splitAtPlaceholders(text, parameters.map(literalOf));
  return String.raw({ raw: fragments }, ...values);
}

/** The notification channel of a schema. */
export function channelOf(schema: string): string {
  const channel = `owed:${schema}`;
  return new TextEncoder().encode(channel).length <= MAX_NAME_BYTES ? channel : `owed:${digest(schema).slice(0, 32)}`;
}

/** The key of the advisory lock under which a schema is migrated, as a signed 64-bit number in text. */
export function lockOf(schema: string): string {
  return BigInt.asIntN(64, BigInt(`0x${digest(`owed migrations of ${schema}`).slice(0, 16)}`)).toString();
}

/** SHA-256 as hexadecimal text. */
export function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
