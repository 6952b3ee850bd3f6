/** Errors that all backends throw, and the classification of driver errors. */
import { DatabaseUnreachable, MigrationsMissing } from "../../errors.ts";

/**
 * The database responds but is locked for too long, read-only, or full. Extends `DatabaseUnreachable` so that it counts
 * as an outage, not a receiver failure.
 */
export class DatabaseUnavailable extends DatabaseUnreachable {
  constructor(message: string, address: string, cause: unknown) {
    super("", address, cause);
    this.message = message;
    // Recapture the stack, which still starts with the superclass's message.
    Error.captureStackTrace?.(this, DatabaseUnavailable);
  }
}

/** The server is at its connection limit, and no connection became free in time. Nothing was executed. */
export class TooManyConnections extends DatabaseUnavailable {
  constructor(what: string, address: string, cause: unknown) {
    super(
      `Cannot ${what}: the database at ${address} has too many connections (53300); raise its limit, or lower ` +
        `maxConnections or the pool sizes of its clients`,
      address,
      cause,
    );
  }
}

/**
 * What the database rejected for a reason that waiting does not fix. A constraint or trigger rejects a `row`. A missing
 * table, column or privilege rejects the `statement`, whichever rows it names.
 */
export type RejectionScope = "row" | "statement";

/** SQLSTATE classes for data, constraints, triggers and functions. */
const ROW_CODES = /^(09|22|23|27|2F|38|39|44|45|54|P0)\w{3}$|^SQLITE_(CONSTRAINT|TOOBIG|MISMATCH)/;
/** SQLSTATEs for names, privileges and a missing replica identity. 42P05 comes from poolers and passes. */
const STATEMENT_CODES = /^(?!42P05)(3F|42)\w{3}$|^55000$|^SQLITE_AUTH/;
/** SQLite gives these its generic code. */
const STATEMENT_TEXTS = /no such (table|column|index|function)|has no column named/;

/** Classifies a storage error. Returns undefined for an outage, and for any error that might be one. */
export function rejectionScope(error: unknown): RejectionScope | undefined {
  if (error instanceof MigrationsMissing) return "statement";
  // Bun.sql puts the SQLSTATE in `errno`, and mysql2 in `sqlState`, which is generic for a CHECK constraint.
  const { code, errno, sqlState, message } = (error ?? {}) as Partial<Record<string, unknown>>;
  const state = String(typeof errno === "string" ? errno : sqlState ?? code);
  if (ROW_CODES.test(state) || code === "ER_CHECK_CONSTRAINT_VIOLATED") return "row";
  return STATEMENT_CODES.test(state) || STATEMENT_TEXTS.test(String(message)) ? "statement" : undefined;
}
