/** Classifies driver errors, by code where possible: messages vary with the server's language and the runtime. */
import { DatabaseUnreachable } from "../../../errors.ts";
import type { FailureCause } from "../../../util/failure_policy.ts";
import { isError, isInstance } from "../../../util/realm.ts";
import { type DatabaseFailure, leavesNoConnection } from "../../connection/errors.ts";
import { proxyFailureOf } from "./proxy_errors.ts";
import { SessionGone } from "../../connection/session_watch.ts";
import { isFatal } from "../../connection/driver_errors.ts";

/**
 * SQLSTATEs from the manual's appendix "PostgreSQL Error Codes", then the codes of sockets, postgres.js and
 * Bun.sql. The first match decides.
 */
const CAUSES: readonly (readonly [FailureCause, RegExp])[] = [
  // Class 08 is connection exceptions, and 57P is operator intervention.
  ["unreachable", /^(0800[14]|57P03)$/],
  ["connectionLost", /^(08\w{3}|57P0[1245])$/],
  ["credentialsRejected", /^28\w{3}$/],
  ["databaseMissing", /^3D000$/],
  ["readOnly", /^25006$/],
  // idle_in_transaction_session_timeout and transaction_timeout.
  ["sessionTimeout", /^25P0[34]$/],
  // lock_timeout, and statement_timeout or a request to cancel.
  ["serverTimeout", /^(55P03|57014)$/],
  ["full", /^53100$/],
  ["connectionLimit", /^53300$/],
  // One statement can exhaust the other resources, such as memory, on a healthy server.
  ["rejected", /^53\w{3}$/],
  ["unreachable", /^E(CONNREFUSED|NOTFOUND|AI_AGAIN|(NET|HOST)(UNREACH|DOWN)|ADDRNOTAVAIL|NOENT|PERM|MFILE)$/],
  ["unreachable", /^((CONNECT|QUEUE)_TIMEOUT|ERR_POSTGRES_CONNECTION_(FAILED|REFUSED|TIMEOUT))$/],
  ["connectionLost", /^(ECONNRESET|ECONNABORTED|EPIPE|CONNECTION_(CLOSED|DESTROYED|ENDED))$/],
  ["connectionLost", /^ERR_(SOCKET_(CLOSED|CONNECTION)|STREAM_)/],
  ["connectionLost", /^ERR_POSTGRES_(CONNECTION_CLOSED|IDLE_TIMEOUT|LIFETIME_TIMEOUT|UNEXPECTED_MESSAGE)$/],
  ["noReply", /^(ETIMEDOUT|CANCEL_UNANSWERED)$/],
];

const TLS_CODES = /CERT|^UNABLE_TO_|^ERR_(POSTGRES_)?(SSL|TLS)_|^EPROTO$/;

/** Errors to which `pg` gives no code, by their message. */
const CAUSES_BY_TEXT: readonly (readonly [FailureCause, RegExp])[] = [
  ["unreachable", /^(timeout exceeded when trying|Connection terminated due to connection timeout|Cannot use a pool)/],
  // The request for TLS was answered with an error.
  ["unreachable", /^There was an error establishing an SSL connection/],
  ["connectionLost", /^(Connection terminated|Client has encountered a connection error|Client was closed)/],
  ["noReply", /^(The server did not answer|Query read timeout)/],
];

const STARTUP_OPTION_TEXTS =
  /start-?up (parameter|option)|command-line (option|argument)|unrecognized configuration parameter|permission denied to set parameter/i;

/** The SQLSTATE or the driver's code of an error; "" when it has none. */
export function codeOf(error: unknown): string {
  if (error instanceof DatabaseUnreachable) return "";
  const { code, errno, sqlState, cause } = (error ?? {}) as Partial<Record<string, unknown>>;
  // Bun.sql puts the SQLSTATE in `errno`.
  if (typeof errno === "string" && typeof code === "string" && code.startsWith("ERR_POSTGRES_")) return errno;
  // postgres.js 4 cancels a statement after `query_timeout`. The cause shows whether the server responded.
  if (code === "QUERY_TIMEOUT") return codeOf(cause);
  if (typeof code === "string") return code;
  // Prisma 8 puts the SQLSTATE in `sqlState`.
  return typeof sqlState === "string" ? sqlState : "";
}

/** Describes a driver's error. Undefined if it is about the statement's text or data, or was translated already. */
export function failureOf(error: unknown): DatabaseFailure | undefined {
  if (isInstance(error, AggregateError) && error.errors.length > 0) return failureOf(error.errors[0]);
  if (isWebSocketFailure(error)) return { cause: "connectionLost", code: "" };
  if (error instanceof SessionGone) return { cause: "sessionGone", code: "" };
  if (!isError(error)) return undefined;
  const code = codeOf(error);
  const proxyFailure = proxyFailureOf(error, code);
  if (proxyFailure !== undefined) return proxyFailure;
  // A database that allows no connections has a generic code.
  if (code === "55000" && isFatal(error)) return { cause: "unreachable", code };
  // One statement's temporary files can fill the disk of a healthy server, and end with it.
  if (code === "53100" && error.message.includes("pgsql_tmp")) return { cause: "rejected", code };
  // Only the driver's message says what is wrong with a certificate.
  if (TLS_CODES.test(code)) {
    return { cause: "unreachable", code, symptom: `TLS failed (${error.message}) for the database` };
  }
  const [cause] = (code === "" ? CAUSES_BY_TEXT : CAUSES).find(([, codes]) => codes.test(code || error.message)) ?? [];
  return cause && { cause, code };
}

/** Neon's driver rejects with its WebSocket's error event, whether or not the socket had opened. */
function isWebSocketFailure(error: unknown): boolean {
  if (isError(error)) return false;
  const { type, target } = (error ?? {}) as { readonly type?: unknown; readonly target?: unknown };
  return type === "error" && target !== undefined;
}

/** The cause of a driver's error. */
export function causeOf(error: unknown): FailureCause | undefined {
  return failureOf(error)?.cause;
}

/** Whether the connection failed or was lost, leaving the statement's outcome unknown. */
export function isConnectionLoss(error: unknown): boolean {
  return leavesNoConnection(causeOf(error));
}

/**
 * Whether the statement's own session has ended. A user's statement can raise the other connection errors on a live
 * session, for example through a foreign table.
 */
export function isSessionEnd(error: unknown): boolean {
  if (isError(error) && proxyFailureOf(error, codeOf(error))?.cause === "connectionLost") return true;
  return isConnectionLoss(error) &&
    /^(|57P0[12]|ECONNRESET|EPIPE|(ERR_POSTGRES_)?CONNECTION_CLOSED)$/.test(codeOf(error));
}

/** Whether the pool may need replacing. A queue timeout or a connection limit only means that connections are busy. */
export function isConnectionBroken(error: unknown): boolean {
  return isConnectionLoss(error) && codeOf(error) !== "QUEUE_TIMEOUT" && causeOf(error) !== "connectionLimit";
}

/** Whether the server rejected the statement itself, so that part of its batch may succeed alone. */
export function isStatementError(error: unknown): boolean {
  return /^[0-9A-Z]{5}$/.test(codeOf(error)) && !isConnectionLoss(error);
}

/** Whether one row may have caused a statement's error. A lock, a timeout or a refused login affects all alike. */
export function mayBeRowError(error: unknown): boolean {
  return isStatementError(error) && causeOf(error) !== "serverTimeout" &&
    !isFatal(error);
}

/** Whether a write was rejected as read-only. Also guesses from the causes and message of an application's error. */
export function mentionsReadOnly(error: unknown, depth = 5): boolean {
  try {
    if (depth === 0 || !isError(error)) return false;
    return causeOf(error) === "readOnly" || /\b25006\b|read-only transaction/.test(error.message) ||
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

/**
 * Whether a pooler gave the statement a session that has not prepared it, or has prepared another one under its name.
 */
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

/**
 * Thrown when a transaction could not be committed because a statement in it had failed and the failure was swallowed.
 */
export class Uncommitted extends Error {
  override readonly name = "Uncommitted";

  constructor() {
    super("Cannot commit the transaction: a statement in it had failed, so the server rolled everything back");
  }
}
