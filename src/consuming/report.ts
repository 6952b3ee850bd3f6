import { errorClass, formatErrorDetail, withCause } from "../retry/error_text.ts";
import { completesWithin } from "../util/timeout.ts";
import { logger } from "../util/log.ts";
import type { NewFailure } from "../storage/failures.ts";
import type { InboxMessage } from "../storage/inbox.ts";
import type { BoundConsumer } from "./consumer.ts";
import type { FailureSettlement } from "./decide_inbox_settlement.ts";

const log = logger(["consuming"]);

/**
 * The outcome of receiving a message.
 *
 * - `processed`: the handler succeeded and the result is recorded.
 * - `duplicate`: it was already received, or another worker holds it.
 * - `stale`: its rank is below the highest of its key.
 * - `ignored`: the consumer has no handler for its topic.
 * - `parked`: it is stored in the inbox for a retry.
 * - `dead`: it is kept as a dead message, with the reason.
 */
export type ConsumeOutcome = "processed" | "duplicate" | "stale" | "ignored" | "parked" | "dead";

const LEVELS = {
  processed: "debug",
  duplicate: "info",
  stale: "info",
  ignored: "info",
  parked: "warn",
  dead: "error",
} as const;

/** Logs and counts a recorded outcome. Never logs the payload. */
export function report(
  consumer: BoundConsumer,
  outcome: ConsumeOutcome,
  { messageId, topic }: Pick<InboxMessage, "messageId" | "topic">,
  details: {
    readonly reason?: string;
    readonly error?: unknown;
    readonly failure?: NewFailure | undefined;
    readonly attempt?: number;
  } = {},
): ConsumeOutcome {
  const { reason, error, failure, attempt } = details;
  const parts = { consumer: consumer.name, outcome, topic, message: messageId };
  const because = reason ?? (error === undefined ? undefined : errorClass(error));
  if (because === undefined) {
    log[LEVELS[outcome]]("consumer {consumer}: message {message} of {topic} is {outcome}", parts);
  } else {
    const more = { ...parts, because, ...(attempt === undefined ? {} : { attempt }) };
    const message = "consumer {consumer}: message {message} of {topic} is {outcome} ({because})";
    const detail = consumer.settings.logErrorDetails && failure && formatErrorDetail(failure.error);
    log[LEVELS[outcome]](detail ? `${message}\n{detail}` : message, { ...more, ...detail && { detail } });
  }
  // Unhandled topics share one label, to bound metric cardinality.
  const label = consumer.handlers.has(topic) ? topic : null;
  consumer.core?.observers.current?.consumed?.({ consumer: consumer.name, topic: label, outcome });
  return outcome;
}

/** Calls `onDead` after the message is recorded as dead. */
export async function callOnDead(
  consumer: BoundConsumer,
  { messageId, topic }: Pick<InboxMessage, "messageId" | "topic">,
  { reason, error, unmaskedError = error }: Extract<FailureSettlement, { readonly kind: "dead" }>,
  attempts: number,
  cause: unknown,
): Promise<void> {
  const { onDead, timeoutMs } = consumer.policy;
  if (onDead === undefined) return;
  const dead = withCause({ consumer: consumer.name, messageId, topic, reason, error: unmaskedError, attempts }, cause);
  const hook = (async () => void await onDead(dead))()
    .catch(
      (error) => {
        log.error("onDead of consumer {consumer} failed with {error}; the message stays dead", {
          consumer: consumer.name,
          error: errorClass(error),
        });
      },
    );
  if (await completesWithin(hook, timeoutMs)) return;
  log.error("onDead of consumer {consumer} is still running after {timeout} ms; continuing without it", {
    consumer: consumer.name,
    timeout: timeoutMs,
  });
}
