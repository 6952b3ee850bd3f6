/** Carries a response's status to the log, which omits an error's message because it may quote a payload. */
import { sharedByCopies } from "./copies.ts";

const statuses = sharedByCopies("httpStatuses", () => new WeakMap<object, number>());

/** Records the status of the response that caused an error, and returns the error. */
export function withHttpStatus<E extends Error>(error: E, status: number): E {
  statuses.set(error, status);
  return error;
}

/** The status that `withHttpStatus` recorded, such as `HTTP 500`. */
export function describeHttpStatus(error: unknown): string | undefined {
  const status = statuses.get(error as object);
  return status === undefined ? undefined : `HTTP ${status}`;
}
