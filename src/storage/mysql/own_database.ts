/**
 * Keeps statements to the storage's database, although a `USE` may have moved their connection. Statements are built
 * before the name is known, so they carry a comment in its place. No value can contain one; see `PLAIN_TEXT`.
 */
import { escapedSql, quoted, raw, type SqlText } from "./escaped_sql.ts";

const QUALIFIER = "/*own.*/";

/** The name of the storage's database, as an expression. */
export const OWN_DATABASE: SqlText = raw("/*own*/database()");

/** A database's name as the server compares it. */
export function comparableName(name: SqlText): SqlText {
  return escapedSql`cast(if(@@lower_case_table_names, lower(${name}), ${name}) as binary)`;
}

/** The condition that the session has selected the storage's database. */
export const IS_OWN_DATABASE_SELECTED: SqlText = escapedSql`${comparableName(raw("database()"))} <=> ${
  comparableName(OWN_DATABASE)
}`;

/** A table in the storage's database. The name must need no escaping. */
export function ownTable(name: string): SqlText {
  return raw(`${QUALIFIER}\`${name}\``);
}

/** The quoted name of such a table, for a message. */
export function nameOfTable({ text }: SqlText): string {
  return text.slice(QUALIFIER.length);
}

/** Writes the database's name into a statement. */
export function inDatabase(text: string, name: string): string {
  // In this order, because a quoted name can contain either comment.
  return text.replaceAll(OWN_DATABASE.text, () => escapedSql`${name}`.text).replaceAll(
    QUALIFIER,
    () => `${quoted(name)}.`,
  );
}
