/** Patterns for errors that each database or driver words differently. */

export function missingTable(name: string): RegExp {
  return new RegExp(`no such table: \\S*${name}|${name}" does not exist|${name}' doesn't exist`);
}

/** A statement was sent in a transaction that had been committed or rolled back. */
export const TRANSACTION_ENDED: RegExp = /transaction(: it)? (has ended|is closed|is not open)/;

/** A transaction or savepoint could not commit after `doom`, which on Postgres runs a failing statement. */
export const DOOMED: RegExp = /was refused|a statement in it had failed|current transaction is aborted/;

/** The session was ended. Timing decides whether the driver first sees the server's notice or the closed socket. */
export const SESSION_ENDED: RegExp =
  /terminating connection|connection[ _](closed|destroyed|terminated)|is not queryable|ECONNRESET|EPIPE/i;
