/** Recognises a few errors of every database, also inside an ORM's or the application's own error. */

type ErrorFields = Partial<Record<"code" | "errno" | "routine" | "message" | "cause" | "driverError", unknown>>;

const MAX_DEPTH = 6;

/**
 * Whether a statement was prepared before its table was altered. The same statement works once the driver has prepared
 * it again. Postgres uses a generic code and translates the message, while some ORMs keep only the message.
 */
export function isStaleStatement(error: unknown): boolean {
  return hasCause(
    error,
    ({ code, routine, message }) =>
      routine === "RevalidateCachedQuery" || code === "ER_NEED_REPREPARE" || code === "SQLITE_SCHEMA" ||
      /cached plan must not change result type|Prepared statement needs to be re-prepared/.test(String(message)),
  );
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
