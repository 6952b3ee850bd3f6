/** Turns the cause of a database's failure into the error that all backends throw. */
import { DatabaseUnreachable, MigrationsMissing, OutcomeUnknown } from "../../errors.ts";
import {
  type Blame,
  blameFor,
  type FailureCause,
  failureCauseOf,
  withFailureCause,
} from "../../util/failure_policy.ts";
import { CommitUnanswered } from "./deadline.ts";
import { isFatal } from "./driver_errors.ts";

/** A failed request, as a backend's error map describes it. */
export interface DatabaseFailure {
  readonly cause: FailureCause;
  /** The server's or the driver's code, or the empty string. */
  readonly code: string;
  /** Replaces the usual advice for the cause. */
  readonly remedy?: string | undefined;
  /** Replaces "no connection to the database". */
  readonly symptom?: string | undefined;
}

/** The state of the database and what to do about it, for the causes in which it has responded. */
const STATES: Partial<Record<FailureCause, readonly [state: string, remedy: string]>> = {
  credentialsRejected: ["rejects the login", "check the user, its password or token, and the database's name"],
  databaseMissing: ["does not exist", "correct the database's name, or create it: migrate creates only tables"],
  connectionLimit: [
    "has too many connections",
    "raise its limit, or lower maxConnections or the pool sizes of its clients",
  ],
  readOnly: ["is read-only", "connect to the primary, or retry after the switchover"],
  full: ["is full", "free disk space or raise its limit"],
  locked: ["has a locked table", "wait for the maintenance or transaction that holds the lock, or end it"],
  blocked: ["did not finish the statement in time", "look for a locked table or an overloaded server"],
  standbyMissing: [
    "waits for a synchronous standby",
    "bring the standby back, and do not cancel the commits that wait",
  ],
  misconfigured: ["rejects the request", "check the role's privileges, and that all migrations are applied"],
  sessionGone: ["has lost the transaction's session", "this is expected after a failover"],
  serverTimeout: ["cancelled the statement", "nothing was changed"],
  sessionTimeout: ["timed out the transaction", "do slow work outside it, or raise the server's timeout"],
  rejected: ["lacks the resources for the statement", "nothing was changed"],
};

/** A `DatabaseUnreachable` with a cause and a message of its own. `error` is the driver's. */
export function unavailable(cause: FailureCause, message: string, address: string, error?: unknown): Error {
  const result = new DatabaseUnreachable("", address, error);
  result.message = message;
  // Recapture the stack, which still starts with the first message.
  Error.captureStackTrace?.(result, unavailable);
  return withFailureCause(result, cause);
}

/** The error for a failure. `what` completes "Cannot ...", and `error` is the driver's. */
export function databaseError(what: string, address: string, error: unknown, failure: DatabaseFailure): Error {
  const { cause, code } = failure;
  if (error instanceof CommitUnanswered) {
    const unknown = new OutcomeUnknown(what, address, error.cause ?? error);
    return withFailureCause(unknown, error.cause === undefined ? "noReply" : "connectionLost");
  }
  const [state, remedy] = STATES[cause] ?? [];
  const found = `the database at ${address} ${state}${code && ` (${code})`}`;
  const symptom = cause === "noReply" ? "no answer in time from the database" : failure.symptom;
  const result = state === undefined
    ? withFailureCause(new DatabaseUnreachable(what, address, error, symptom), cause)
    : unavailable(cause, `Cannot ${what}: ${found}; ${failure.remedy ?? remedy}`, address, error);
  // For logs, and for applications that test the driver's code.
  for (const name of ["code", "errno"]) {
    const value = (error as Record<string, unknown> | undefined)?.[name];
    if (value !== undefined) Object.defineProperty(result, name, { value, configurable: true, writable: true });
  }
  return result;
}

/** Like `databaseError`, but returns the driver's error if the statement alone is at fault. */
export function translateFailure(
  what: string,
  address: string,
  error: unknown,
  failure: DatabaseFailure | undefined,
): unknown {
  if (failure === undefined || failure.cause === "serverTimeout" || failure.cause === "rejected") return error;
  return databaseError(what, address, error, failure);
}

/** Whether a Postgres driver's error, or its translation, has this SQLSTATE. Bun.sql puts that in `errno`. */
export function hasSqlState(error: unknown, state: string): boolean {
  const { code, errno } = (error ?? {}) as Partial<Record<string, unknown>>;
  return code === state || errno === state;
}

/** Whether a failure leaves no connection, so that a statement's outcome may be unknown. */
export function leavesNoConnection(cause: FailureCause | undefined): boolean {
  return cause !== undefined && NO_CONNECTION.has(cause);
}

const NO_CONNECTION: ReadonlySet<FailureCause> = new Set<FailureCause>(
  [
    "unreachable",
    "credentialsRejected",
    "databaseMissing",
    "connectionLimit",
    "connectionLost",
    "noReply",
    "sessionTimeout",
    "sessionGone",
  ],
);

/**
 * Whether a storage's error counts against the delivery, or as an outage. Undefined unless it is a
 * `DatabaseUnreachable`.
 */
export function blameOf(error: unknown): Blame | undefined {
  // A custom storage attaches no cause.
  return error instanceof DatabaseUnreachable ? blameFor(failureCauseOf(error) ?? "unknown") : undefined;
}

/** Whether a storage's error may be temporary, so that the same request could succeed later. */
export function mayBeOutage(error: unknown): boolean {
  return (blameOf(error) ?? "delivery") !== "delivery";
}

/**
 * What the database rejected for a reason that waiting does not fix. A constraint or trigger rejects a `row`. A missing
 * table, column or privilege rejects the `statement`, whichever rows it names.
 */
export type RejectionScope = "row" | "statement";

/** SQLSTATE classes for data, constraints, triggers and functions. */
const ROW_CODES = /^(09|22|23|27|2F|38|39|44|45|54|P0)\w{3}$|^SQLITE_(CONSTRAINT|TOOBIG|MISMATCH)/;
/** SQLSTATEs for names, privileges and a missing replica identity. 42P05 is a temporary error of poolers. */
const STATEMENT_CODES = /^(?!42P05)(3F|42)\w{3}$|^55000$|^SQLITE_AUTH/;
/** SQLite gives these its generic code. */
const STATEMENT_TEXTS = /no such (table|column|index|function)|has no column named/;

/** Classifies a storage error. Returns undefined for an outage, and for any error that might be one. */
export function rejectionScope(error: unknown): RejectionScope | undefined {
  if (error instanceof MigrationsMissing) return "statement";
  if (error instanceof DatabaseUnreachable) return undefined;
  // Bun.sql puts the SQLSTATE in `errno`, and mysql2 in `sqlState`, which is generic for a CHECK constraint.
  const { code, errno, sqlState, message } = (error ?? {}) as Partial<Record<string, unknown>>;
  const state = String(typeof errno === "string" ? errno : sqlState ?? code);
  const isRowCode = ROW_CODES.test(state) || code === "ER_CHECK_CONSTRAINT_VIOLATED";
  // A refused login can have any code. Unlike a rejected row, it ends the session.
  if (isRowCode && !isFatal(error)) return "row";
  return STATEMENT_CODES.test(state) || STATEMENT_TEXTS.test(String(message)) ? "statement" : undefined;
}
