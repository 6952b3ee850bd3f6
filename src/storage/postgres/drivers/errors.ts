/** Classifies driver errors, by code where possible: messages vary with the server's language and the runtime. */
import { isError, isInstance } from "../../../util/realm.ts";

/** Codes of a failed or lost connection. */
const LOST: ReadonlySet<string> = new Set([
  "ECONNREFUSED",
  "ECONNRESET",
  "ECONNABORTED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "ENETUNREACH",
  "EHOSTUNREACH",
  "ETIMEDOUT",
  "EPIPE",
  "ENOENT",
  "EPERM",
  "CONNECTION_CLOSED",
  "CONNECTION_DESTROYED",
  "CONNECTION_ENDED",
  "CONNECT_TIMEOUT",
  "QUEUE_TIMEOUT",
  "CANCEL_UNANSWERED",
  // Bun.sql.
  "ERR_POSTGRES_CONNECTION_CLOSED",
  "ERR_POSTGRES_CONNECTION_FAILED",
  "ERR_POSTGRES_CONNECTION_REFUSED",
  "ERR_POSTGRES_CONNECTION_TIMEOUT",
  "ERR_POSTGRES_IDLE_TIMEOUT",
  "ERR_POSTGRES_LIFETIME_TIMEOUT",
  // The server ends sessions, or is starting or stopping.
  "57P01",
  "57P02",
  "57P03",
  "57P05",
  // Too many connections; idle-in-transaction timeout.
  "53300",
  "25P03",
]);

/** `pg` gives these no code. */
const LOST_TEXTS =
  /^(Connection terminated|Client has encountered a connection error|timeout exceeded when trying to connect|Client was closed|Cannot use a pool after|The server did not answer)/;

const STARTUP_OPTION_TEXTS =
  /start-?up (parameter|option)|command-line (option|argument)|unrecognized configuration parameter|permission denied to set parameter/i;

/** The SQLSTATE or the driver's code of an error; "" when it has none. */
export function codeOf(error: unknown): string {
  const { code, errno, cause } = (error ?? {}) as Partial<Record<"code" | "errno" | "cause", unknown>>;
  // Bun.sql puts the SQLSTATE in `errno`.
  if (typeof errno === "string" && typeof code === "string" && code.startsWith("ERR_POSTGRES_")) return errno;
  // postgres.js 4 cancels a statement after `query_timeout`. The cause shows whether the server responded.
  if (code === "QUERY_TIMEOUT") return codeOf(cause);
  return typeof code === "string" ? code : "";
}

/** Whether the connection failed or was lost, leaving the statement's outcome unknown. */
export function isConnectionLoss(error: unknown): boolean {
  if (isInstance(error, AggregateError) && error.errors.length > 0) return error.errors.every(isConnectionLoss);
  const code = codeOf(error);
  if (code !== "") return LOST.has(code) || code.startsWith("08") || code.startsWith("28") || code === "3D000";
  return isError(error) && LOST_TEXTS.test(error.message);
}

/**
 * Whether the statement's own session has ended. A user's statement can raise the other connection errors on a live
 * session, for example through a foreign table.
 */
export function isSessionEnd(error: unknown): boolean {
  return isConnectionLoss(error) &&
    /^(|57P0[12]|ECONNRESET|EPIPE|(ERR_POSTGRES_)?CONNECTION_CLOSED)$/.test(codeOf(error));
}

/** Whether the server, the database or the role has reached its connection limit. */
export function isConnectionLimit(error: unknown): boolean {
  return codeOf(error) === "53300";
}

/** Whether the pool may need replacing. A queue timeout or a connection limit only means that connections are busy. */
export function isConnectionBroken(error: unknown): boolean {
  return isConnectionLoss(error) && codeOf(error) !== "QUEUE_TIMEOUT" && !isConnectionLimit(error);
}

/** Whether the server rejected the statement itself, so that part of its batch may succeed alone. */
export function isStatementError(error: unknown): boolean {
  return /^[0-9A-Z]{5}$/.test(codeOf(error)) && !isConnectionLoss(error);
}

/**
 * Whether a retry may succeed later: the server is a standby (25006), is out of memory, disk or sessions (53...), or
 * timed out on a lock (55P03, 57014).
 */
export function isTransient(error: unknown): boolean {
  const code = codeOf(error);
  return isReadOnly(error) || code.startsWith("53") || code === "55P03" || code === "57014";
}

/** Whether a write was rejected because the server or the transaction is read-only. */
export function isReadOnly(error: unknown): boolean {
  return codeOf(error) === "25006";
}

/** Like `isReadOnly`, but also guesses from the causes and message of an ORM's or application's error. */
export function mentionsReadOnly(error: unknown, depth = 5): boolean {
  try {
    if (depth === 0 || !isError(error)) return false;
    return isReadOnly(error) || /\b25006\b|read-only transaction/.test(error.message) ||
      mentionsReadOnly(error.cause, depth - 1);
  } catch {
    // An application's error may have getters that throw.
    return false;
  }
}

/** Whether a table, a column or the schema itself is missing. */
export function isMissingSchema(error: unknown): boolean {
  const code = codeOf(error);
  return code === "42P01" || code === "3F000" || code === "42703";
}

/** Whether a statement was prepared before a table that it reads was altered ("cached plan must not change ..."). */
export function isStalePlan(error: unknown): boolean {
  return codeOf(error) === "0A000";
}

/** Whether start-up options were rejected, as poolers do. Their code is generic, so this matches the message. */
export function isStartupOptionError(error: unknown): boolean {
  const text = isError(error) ? error.message : "";
  return STARTUP_OPTION_TEXTS.test(text);
}

/** Whether a pooler gave the statement a session that has not prepared it, or has prepared another one under its name. */
export function isPreparedElsewhere(error: unknown): boolean {
  const code = codeOf(error);
  return code === "26000" || code === "42P05";
}

/** Whether an earlier statement aborted the transaction. */
export function isAborted(error: unknown): boolean {
  return codeOf(error) === "25P02";
}

/** Whether the error only says that an earlier statement had failed. */
export function isFollowUpError(error: unknown): boolean {
  return isAborted(error) || error instanceof Uncommitted;
}

/** Thrown when a transaction could not be committed because a statement in it had failed and the failure was swallowed. */
export class Uncommitted extends Error {
  override readonly name = "Uncommitted";

  constructor() {
    super("Cannot commit the transaction: a statement in it had failed, so the server rolled everything back");
  }
}
