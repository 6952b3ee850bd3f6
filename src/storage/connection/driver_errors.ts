/** Recognises a few errors of every database, also inside an ORM's or the application's own error. */
import { isError } from "../../util/realm.ts";

type ErrorFields = Partial<
  Record<"name" | "code" | "errno" | "routine" | "severity" | "message" | "cause" | "driverError", unknown>
>;

const MAX_DEPTH = 6;

const STALE_MESSAGE = /cached plan must not change result type|Prepared statement needs to be re-prepared/;

/** The errors of drivers and ORMs that keep the server's message, but may drop or rename its other fields. */
const DATABASE_ERROR_NAMES: readonly unknown[] = [
  "PostgresError",
  "MySQLError",
  "PrismaClientKnownRequestError",
  "PrismaClientUnknownRequestError",
  "SequelizeDatabaseError",
];

/**
 * Whether a statement was prepared before its table was altered. The same statement works once the driver has prepared
 * it again. Only a driver's or ORM's error counts: a partner's response may quote the same message, or the same fields.
 */
export function isStaleStatement(error: unknown): boolean {
  return hasCause(error, (cause) => {
    const { name, code, routine, severity, message } = cause;
    if (!isError(cause)) return false;
    // Postgres uses a generic code and translates the message, so its routine is the most reliable sign.
    if (routine === "RevalidateCachedQuery" || code === "ER_NEED_REPREPARE" || code === "SQLITE_SCHEMA") return true;
    const isFromDatabase = DATABASE_ERROR_NAMES.includes(name) || (code === "0A000" && severity === "ERROR");
    return isFromDatabase && STALE_MESSAGE.test(String(message));
  });
}

/** Names the server's timeout that ended a statement, if one did: its limit for a lock, or for the whole statement. */
export function serverTimeoutOf(error: unknown): "locked" | "blocked" | undefined {
  // Bun.sql puts the SQLSTATE in `errno`.
  const hasCode = (...codes: unknown[]): boolean =>
    hasCause(error, ({ code, errno }) => codes.includes(code) || codes.includes(errno));
  if (hasCode("55P03", "ER_LOCK_WAIT_TIMEOUT", "SQLITE_BUSY")) return "locked";
  return hasCode("57014", "ER_QUERY_TIMEOUT") ? "blocked" : undefined;
}

/** Whether Postgres or its proxy sent the error to refuse or end a session, and not in reply to a statement. */
export function isFatal(error: unknown): boolean {
  return (error as { readonly severity?: unknown } | null | undefined)?.severity === "FATAL";
}

function hasCause(error: unknown, matches: (error: ErrorFields) => boolean): boolean {
  try {
    for (let depth = 0; depth < MAX_DEPTH && error; depth++) {
      const fields = error as ErrorFields;
      if (matches(fields)) return true;
      // TypeORM has its own name for the cause.
      error = fields.cause ?? fields.driverError;
    }
  } catch {
    // An application's error may have getters that throw.
  }
  return false;
}
