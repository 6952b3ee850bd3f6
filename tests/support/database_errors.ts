/** Patterns for errors that each database or driver words differently. */

export function missingTable(name: string): RegExp {
  return new RegExp(`no such table: \\S*${name}|${name}" does not exist|${name}' doesn't exist`);
}

/** A statement was sent in a transaction that had been committed or rolled back. */
export const TRANSACTION_ENDED: RegExp = /transaction(: it)? (has ended|is closed|is not open)/;

/** A rollback-only transaction or savepoint could not commit. On Postgres, a failing statement has aborted it. */
export const ROLLBACK_ONLY: RegExp = /was refused|a statement in it had failed|current transaction is aborted/;

/** The session was ended. Timing decides whether the driver first sees the server's notice or the closed socket. */
export const SESSION_ENDED: RegExp =
  /terminating connection|connection[ _](closed|destroyed|terminated)|is not queryable|ECONNRESET|EPIPE/i;

const STALE_PLAN = "cached plan must not change result type";
const STALE_FIELDS = { severity: "ERROR", code: "0A000", routine: "RevalidateCachedQuery" };

/** What a Postgres driver throws for a statement that was prepared before its table changed. */
export const staleStatement = (): Error => Object.assign(new Error(STALE_PLAN), STALE_FIELDS);

/** A handler's errors that pass on what a partner said about its own database. */
export const PARTNER_ERRORS: readonly Error[] = [
  ...[
    STALE_PLAN,
    "Prepared statement needs to be re-prepared",
    "SQLITE_BUSY: database is locked",
    "cannot execute INSERT in a read-only transaction",
    "Connection terminated unexpectedly",
    "sorry, too many clients already",
    "Lock wait timeout exceeded; try restarting transaction",
  ].map((text) => new Error(`The partner answered 500: ${text}`)),
  new Error("The partner answered 500", { cause: { message: STALE_PLAN, ...STALE_FIELDS } }),
  Object.assign(new Error(STALE_PLAN), { name: "PostgrestError", code: "0A000" }),
];
