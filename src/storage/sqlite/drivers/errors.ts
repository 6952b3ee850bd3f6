/** Classifies the errors of SQLite drivers and libSQL servers, and translates them into ones that say what to do. */
import { DatabaseUnreachable, MigrationsMissing, OutcomeUnknown } from "../../../errors.ts";
import { blameFor, type FailureCause, withFailureCause } from "../../../util/failure_policy.ts";
import { isError } from "../../../util/realm.ts";
import type { Migration } from "../../contract/storage.ts";
import { type DatabaseFailure, translateFailure, unavailable } from "../../connection/errors.ts";
import type { DatabaseLocation } from "./client.ts";
import { isTursoError, isTursoStreamLost } from "./turso_serverless.ts";

/** Details included in translated errors. */
export interface ErrorDetails {
  /** The verb in "Cannot ... the database", such as "write to" or "read". */
  readonly what: string;
  readonly address: string;
  readonly storage: string;
  readonly prefix: string;
  readonly migrations: readonly Migration[];
}

/** The driver's error code, or the empty string. For a batch, the code of the failed statement. */
export function codeOf(error: unknown): string {
  if (error instanceof DatabaseUnreachable) return "";
  const code = (error as { code?: unknown } | null)?.code;
  return typeof code === "string" ? code : "";
}

/** Whether the lock or the connection is in use, so that a retry may succeed. */
export function isBusy(error: unknown): boolean {
  const code = codeOf(error);
  return code === "SQLITE_BUSY" || code === "SQLITE_LOCKED" || code === "TRANSACTION_ACTIVE" ||
    code === "CLIENT_CLOSED" && /in flight/.test(messageOf(error));
}

/** Whether open transactions occupy all of the client's connections. */
export function hasNoConnection(error: unknown): boolean {
  return codeOf(error) === "TRANSACTION_ACTIVE";
}

/** Whether a constraint was violated. At COMMIT this leaves the transaction open. */
export function isConstraint(error: unknown): boolean {
  return codeOf(error) === "SQLITE_CONSTRAINT";
}

/**
 * Whether a server rolled the transaction back because it was open or idle for too long. Ask only about a transaction
 * that has begun: before that, a 404 means that the database does not exist.
 */
export function isExpired(error: unknown): boolean {
  if (failureOf(error)?.cause === "serverTimeout" || isTursoStreamLost(error)) return true;
  // `@libsql/client` keeps only the status of Turso's reply to a lost stream.
  return codeOf(error) === "SERVER_ERROR" && /HTTP status (404|410)/.test(textOf(error));
}

/** Whether the result exceeded a server's limit on the size of a reply. */
export function isReplyTooLarge(error: unknown): boolean {
  return codeOf(error) === "RESPONSE_TOO_LARGE";
}

/** Thrown instead of sending a statement that would run outside its transaction. Uses the driver's code. */
export function transactionEnded(cause?: unknown): Error {
  const reason = cause === undefined ? "has ended" : `was rolled back (${messageOf(cause)})`;
  const error = new Error(`Cannot use this transaction: it ${reason}; run it again, and keep it short`, { cause });
  return Object.assign(error, { code: "TRANSACTION_CLOSED" });
}

/** The primary codes from SQLite's "Result and Error Codes", then those of a libSQL server. */
const CAUSES: readonly (readonly [FailureCause, RegExp, remedy?: string])[] = [
  ["full", /^SQLITE_FULL/, "free disk space or raise max_page_count; nothing was lost"],
  ["readOnly", /^SQLITE_(READONLY|PERM)/, "let this process write to the file and its directory; nothing was lost"],
  ["unreachable", /^SQLITE_(CANTOPEN|IOERR|NOLFS)/],
  ["readOnly", /^BLOCKED$/, "check the server's settings and quota"],
  ["credentialsRejected", /^AUTH_/],
  ["serverTimeout", /^(TRANSACTION_TIMEOUT|STREAM_EXPIRED)$/],
];

/**
 * HTTP statuses and socket errors, which differ by runtime. When a gateway sends a JSON body with a `message`, the
 * driver reports that text and drops the status.
 */
const CAUSES_BY_TEXT: readonly (readonly [FailureCause, RegExp])[] = [
  ["credentialsRejected", /HTTP status 40[13]|UNKNOWN: (Unauthorized|Forbidden)/i],
  ["unreachable", /HTTP status 429|UNKNOWN: Too Many Requests/i],
  [
    "unreachable",
    /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|Connection ?refused|Unable to connect|error \(Connect\)/i,
  ],
  ["gatewayError", /HTTP status 50[23]|UNKNOWN: (Bad Gateway|Service Unavailable)/i],
  ["noReply", /HTTP status 504|UNKNOWN: Gateway Time-?out|ETIMEDOUT/i],
  ["connectionLost", /ECONNRESET|EPIPE|fetch failed|error sending request|socket connection was closed/],
  ["connectionLost", /ConnectionFailed|HRANA_WEBSOCKET_ERROR|HRANA_CLOSED_ERROR/],
];

/** Describes a driver's error. Undefined if it is about the statement's text or data, or was translated already. */
export function failureOf(error: unknown): DatabaseFailure | undefined {
  if (error instanceof DatabaseUnreachable) return undefined;
  const code = codeOf(error);
  const [cause, , remedy] = CAUSES.find(([, codes]) => codes.test(code)) ?? [];
  if (cause !== undefined) return { cause, code, remedy };
  // An SQL error can quote the application's data, which must not be mistaken for a network error below.
  if (code.startsWith("SQL")) return undefined;
  const text = textOf(error);
  const [byText] = CAUSES_BY_TEXT.find(([, texts]) => texts.test(text)) ?? [];
  return byText && { cause: byText, code };
}

/** Whether a request may have been applied although the server or a gateway returned no result. */
export function mayHaveApplied(error: unknown): boolean {
  const cause = failureOf(error)?.cause;
  if (cause !== undefined) return blameFor(cause) === "either";
  return (codeOf(error) === "SERVER_ERROR" || isTursoError(error)) && /status 5\d\d/.test(textOf(error));
}

/**
 * Whether a failed COMMIT may still have been applied. That includes an expired stream: Deno resends a request after a
 * connection reset, and the server reports the already committed transaction as expired.
 */
export function leavesCommitUnknown(error: unknown): boolean {
  if (error instanceof DatabaseUnreachable || blameFor(failureOf(error)?.cause ?? "unknown") === "outage") return false;
  // These codes are a definite refusal of the COMMIT.
  return !/^(SQL|TRANSACTION_)/.test(codeOf(error));
}

function textOf(error: unknown): string {
  // Reworded as `@libsql/client` would put it, so that one list of texts serves both clients.
  if (isTursoError(error)) return `UNKNOWN: ${error.message.replace("HTTP error! status:", "HTTP status")}`;
  const { cause } = (error ?? {}) as { cause?: unknown };
  return [error, cause].map((each) => `${codeOf(each)} ${messageOf(each)}`).join(" ");
}

/** Returns an actionable error for a known failure, and any other error unchanged. */
function translateError(error: unknown, { what, address, storage, prefix, migrations }: ErrorDetails): unknown {
  const code = codeOf(error);
  const message = messageOf(error);
  if (error instanceof DatabaseUnreachable) return error;
  if (code === "SQLITE_NOTADB" || code === "SQLITE_CORRUPT") {
    return new Error(
      `Cannot ${what} the database at ${address}: the file is not a SQLite database or is damaged; check the path`,
      { cause: error },
    );
  }
  if (message.includes("cannot determine type of expression in CHECK constraint")) {
    return new Error(
      `Cannot ${what} the database at ${address}: Turso's new engine rejects the outbox's tables; ` +
        "use a SQLite or libSQL database, through @libsql/client, node:sqlite or bun:sqlite",
      { cause: error },
    );
  }
  const unapplied = unappliedMigrations(message, prefix, migrations);
  if (unapplied.length > 0) {
    const missing = new MigrationsMissing({ name: storage, address }, unapplied);
    missing.cause = error;
    return missing;
  }
  return translateFailure(`${what} the database`, address, error, failureOf(error));
}

/** If the message reports a missing table or column of ours: the migration that adds it, and all later ones. */
function unappliedMigrations(message: string, prefix: string, migrations: readonly Migration[]): readonly Migration[] {
  const indexOf = (text: string): number => migrations.findIndex(({ sql }) => sql.includes(text));
  const table = /no such table: (\S+)/.exec(message)?.[1];
  if (table?.startsWith(prefix)) return migrations.slice(Math.max(0, indexOf(table)));
  const column = /(?:no such column:|has no column named) (?:\w+\.)?(\w+)/.exec(message)?.[1];
  const index = column === undefined ? -1 : indexOf(`add column ${column} `);
  return index < 0 ? [] : migrations.slice(index);
}

/** Thrown when waiting for the lock times out. */
function lockTimedOut(what: string, address: string, waitedMs: number, cause: unknown): Error {
  return unavailable(
    "locked",
    `Cannot ${what} the database at ${address}: it stayed locked for ${Math.round(waitedMs / 1000)} s; ` +
      "a call inside your own open transaction waits for that transaction, so fire there with " +
      "fire(joinTransaction(outbox, trx), event) or fireSync; otherwise look for one that is left open",
    address,
    cause,
  );
}

/** Thrown while no file exists at the path of the opened database. */
export function fileGone(address: string): Error {
  return unavailable(
    "unreachable",
    `Cannot use the database at ${address}: the file was moved or deleted; restore it, or put a migrated database there`,
    address,
  );
}

/** Thrown instead of committing to a replaced file. The next use opens the new file. */
export function fileReplaced(address: string): Error {
  return unavailable(
    "unreachable",
    `Cannot commit to the database at ${address}: its file was replaced by another one while the transaction was open, ` +
      `so nothing was committed; run the transaction again`,
    address,
  );
}

/** The message of an error, or the empty string. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : "";
}

/** `address` is set only if the user configured one. */
interface DatabaseDetails extends Omit<ErrorDetails, "what" | "address"> {
  readonly address: string | undefined;
}

/** Turns driver errors into errors that name the database and say what to do. */
export class ErrorTranslator {
  /** Undefined until the database has been located. */
  location: DatabaseLocation | undefined;
  readonly #details: DatabaseDetails;

  constructor(details: DatabaseDetails) {
    this.#details = details;
  }

  /** The database's name in messages. */
  get address(): string {
    const { location } = this;
    if (this.#details.address !== undefined) return this.#details.address;
    if (location?.kind === "file") return location.path;
    return location?.kind === "memory" ? ":memory:" : "the URL of its client";
  }

  /** Returns a factory for the error thrown when waiting for the lock times out. */
  timeoutError(what: string): (waitedMs: number, cause: unknown) => Error {
    return (waitedMs, cause) => lockTimedOut(what, this.address, waitedMs, cause);
  }

  /** `leavesUnknown` identifies errors after which a server may still have applied the request. */
  translateError(what: string, error: unknown, leavesUnknown?: (error: unknown) => boolean): unknown {
    const { address } = this;
    if (this.location?.kind === "remote" && leavesUnknown?.(error)) {
      const cause = failureOf(error)?.cause === "noReply" ? "noReply" : "connectionLost";
      return withFailureCause(new OutcomeUnknown(`${what} the database`, address, error), cause);
    }
    return translateError(error, { ...this.#details, what, address });
  }
}
