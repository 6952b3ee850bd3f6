import { MigrationsMissing } from "../../errors.ts";

/**
 * What the database rejected for a reason that waiting does not fix. A constraint or trigger rejects a `row`. A missing
 * table, column or privilege rejects the `statement`, whichever rows it names.
 */
export type RejectionScope = "row" | "statement";

/** SQLSTATE classes for data, constraints, triggers and functions. */
const ROW_CODES = /^(09|22|23|27|2F|38|39|44|54|P0)\w{3}$|^SQLITE_(CONSTRAINT|TOOBIG|MISMATCH)/;
/** SQLSTATEs for names, privileges and a missing replica identity. 42P05 comes from poolers and passes. */
const STATEMENT_CODES = /^(?!42P05)(3F|42)\w{3}$|^55000$|^SQLITE_AUTH/;
/** SQLite gives these its generic code. */
const STATEMENT_TEXTS = /no such (table|column|index|function)|has no column named/;

/** Classifies a storage error. Returns undefined for an outage, and for any error that might be one. */
export function rejectionScope(error: unknown): RejectionScope | undefined {
  if (error instanceof MigrationsMissing) return "statement";
  // Bun.sql puts the SQLSTATE in `errno`.
  const { code, errno, message } = (error ?? {}) as Partial<Record<"code" | "errno" | "message", unknown>>;
  const state = String(typeof errno === "string" ? errno : code);
  if (ROW_CODES.test(state)) return "row";
  return STATEMENT_CODES.test(state) || STATEMENT_TEXTS.test(String(message)) ? "statement" : undefined;
}
