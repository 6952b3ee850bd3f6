/**
 * Adapters report a failed send by its scope:
 *
 * - Message: `PermanentFailure` if it can never be accepted.
 * - Topic: `TopicUnavailable` if temporary (uncounted); a plain `Error` if forbidden or unroutable (counted).
 * - Anything else: `BrokerUnavailable` with a cause, from which `util/failure_policy.ts` decides.
 * @module
 */
import { BrokerUnavailable } from "../../errors.ts";
import { PermanentFailure } from "../../retry/control_errors.ts";
import type { OutgoingMessage } from "../../messaging/broker.ts";
import { type FailureCause, withFailureCause } from "../../util/failure_policy.ts";

/** Builds a `BrokerUnavailable`, and quotes the client's error if given. The message has no payload or credentials. */
export function unavailable(broker: string, cause: FailureCause, what: string, error?: unknown): BrokerUnavailable {
  if (error instanceof BrokerUnavailable) return error;
  const found = error === undefined ? what : `${what} (${describeClientError(error)})`;
  return withFailureCause(new BrokerUnavailable(broker, found, error), cause);
}

/** Formats a client error on one line, with credentials removed from URLs. */
export function describeClientError(error: unknown): string {
  const { name, code, message } = (error ?? {}) as { name?: unknown; code?: unknown; message?: unknown };
  const parts = [typeof code === "string" || typeof code === "number" ? code : name, message]
    .filter((part) => part !== undefined && part !== "");
  return (parts.length === 0 ? typeof error : parts.join(": "))
    .replace(/\/\/[^/\s@]*@/g, "//")
    .replace(/\s+/g, " ")
    .slice(0, 300);
}

/**
 * The error for an oversized message. It is permanent, because retries would only delay other messages.
 *
 * @param limit the broker's limit, in bytes or as a description
 */
export function tooLarge({ id, body }: OutgoingMessage, broker: string, limit: string | number): PermanentFailure {
  return new PermanentFailure(
    `Cannot publish event ${id}: its message has ${body.length} bytes, and ${broker} takes ${limit}; raise the limit ` +
      `there, or fire less`,
  );
}
