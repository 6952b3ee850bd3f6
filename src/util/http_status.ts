/** Carries a response's status to the log, which omits an error's message because it may quote a payload. */
import { sharedByCopies } from "./copies.ts";

const statuses = sharedByCopies("httpStatuses", () => new WeakMap<object, number>());

/** Records the status of the response that caused an error, and returns the error. */
export function withHttpStatus<E extends Error>(error: E, status: number): E {
  statuses.set(error, status);
  return error;
}

/** The status that `withHttpStatus` recorded or an HTTP client put on its error, such as `HTTP 500`. */
export function describeHttpStatus(error: unknown): string | undefined {
  const { status, statusCode, response, $metadata } = Object(error);
  const candidates = [status, statusCode, response?.status, response?.statusCode, $metadata?.httpStatusCode];
  const found = statuses.get(error as object) ?? candidates.find(isHttpStatus);
  return found === undefined ? undefined : `HTTP ${found}`;
}

/** The `status` of a child process's error is its exit code, which is below 256. */
function isHttpStatus(status: unknown): boolean {
  return Number.isInteger(status) && (status as number) >= 300 && (status as number) <= 599;
}
