import { DatabaseUnreachable, OutcomeUnknown } from "../errors.ts";
import { failureCauseOf } from "../util/failure_policy.ts";

/**
 * Adds advice to the message of a timeout, and returns the error. A pool that the callers' own transactions have
 * exhausted looks like a database that does not respond.
 */
export function withTimeoutAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof DatabaseUnreachable) || error instanceof OutcomeUnknown) return error;
  // The second form is the `connectionTimeoutMillis` of pg.
  const isTimeout = failureCauseOf(error) === "noReply" || /timeout exceeded/.test(Object(error.cause).message);
  if (!isTimeout) return error;
  const message = `${error.message}. ${advice}`;
  return Object.assign(error, { message, stack: error.stack?.replace(error.message, () => message) });
}
