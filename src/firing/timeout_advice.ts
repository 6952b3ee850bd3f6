import { DatabaseUnreachable, OutcomeUnknown } from "../errors.ts";
import { hasSqlState } from "../storage/connection/errors.ts";
import { failureCauseOf } from "../util/failure_policy.ts";
import { isError } from "../util/realm.ts";

const POSTGRES_LOCK_TIMEOUT = "55P03";
const MYSQL_LOCK_TIMEOUT = 1205;

/**
 * Adds advice to the message of a timeout, and returns the error. A pool that the callers' own transactions have
 * exhausted looks like a database that does not respond.
 */
export function withTimeoutAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof DatabaseUnreachable) || error instanceof OutcomeUnknown) return error;
  // The second form is the `connectionTimeoutMillis` of pg.
  const isTimeout = failureCauseOf(error) === "noReply" || /timeout exceeded/.test(Object(error.cause).message);
  return isTimeout ? withAdvice(error, advice) : error;
}

/** Like `withTimeoutAdvice`, for an error with which the server ended a wait for a lock. An ORM may have wrapped it. */
export function withLockAdvice(error: unknown, advice: string): unknown {
  if (!isError(error)) return error;
  const isLockTimeout = [error, error.cause].some((one) =>
    hasSqlState(one, POSTGRES_LOCK_TIMEOUT) || Object(one).errno === MYSQL_LOCK_TIMEOUT
  );
  return isLockTimeout ? withAdvice(error, advice) : error;
}

function withAdvice(error: Error, advice: string): Error {
  const message = `${error.message}. ${advice}`;
  return Object.assign(error, { message, stack: error.stack?.replace(error.message, () => message) });
}
