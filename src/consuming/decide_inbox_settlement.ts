// Decides what happens to a message that was not processed: it is parked in the inbox for a retry, or it is dead. The
// callers store the decision.

import { errorDetail } from "../retry/error_detail.ts";
import { storable } from "../retry/error_text.ts";
import { type Masked, maskOf, privateValuesOf, withMask } from "../retry/private_values.ts";
import { OTHER_RELEASE_HINT, VERSION_SKEW_RETRY_MS } from "../retry/version_skew.ts";
import { isThrown, PermanentFailure } from "../retry/control_errors.ts";
import type { Outcome } from "../retry/outcome.ts";
import { rejectedForMs } from "../retry/rejected_payload.ts";
import { decideWithReruns } from "../retry/reruns.ts";
import { excuseStaleStatement } from "../retry/stale_statements.ts";
import { type ClaimedMessage, type InboxSettlement, NO_HANDLER } from "../storage/contract/inbox.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import type { InboxAttempt } from "./inbox_attempt.ts";
import type { Unreadable } from "../messaging/decode_envelope.ts";
import type { Clock } from "../util/clock.ts";
import type { Instant } from "../util/instant.ts";
import { logger } from "../util/log.ts";
import { explainFrozenPayload } from "../retry/frozen_payload.ts";
import { attemptHistoryQueries } from "../storage/sql/queries/attempt_history.ts";

const log = logger(["consuming"]);

/** The settlement of a message that could not be processed. */
export type FailureSettlement = Masked<Extract<InboxSettlement, { readonly kind: "parked" | "dead" }>> & {
  /** Whether the error arose in decoding the payload, and not in the handler. */
  readonly isUndecoded?: true;
};

/** Decides the settlement of a failed attempt, with the same backoff, control errors and limits as a delivery. */
export function decideInboxSettlement(
  attempt: InboxAttempt & { readonly payload?: unknown },
  thrown: unknown,
): FailureSettlement {
  const error = explainFrozenPayload(thrown, attempt.payload);
  const { consumer, envelope } = attempt;
  const call = { who: `consumer ${consumer.name}`, id: envelope.messageId, call: attempt, error };
  const kind = excuseStaleStatement(consumer, call) ? "staleStatement" : "failed";
  return withHistoryEntry(attempt, applyRetryPolicy(attempt, { kind, error }), error);
}

function withHistoryEntry(
  { consumer: { handlers }, envelope: { topic, version, payload }, attempt, worker, startedAt }: InboxAttempt,
  settlement: FailureSettlement,
  error: unknown,
): FailureSettlement {
  // A settlement without an error, as after `NotYet`, records no failure and so gets no history entry.
  if (settlement.error === null) return settlement;
  const outcome = settlement.kind === "dead" ? "dead" : settlement.counted ? "failed" : "deferred";
  const durationMs = Math.round(performance.now() - startedAt);
  const failure = { attempt, outcome, durationMs, worker: worker.name, error: errorDetail(error) } as const;
  const mask = maskOf(privateValuesOf(handlers.get(topic)!.event, payload, version));
  return withMask({ ...settlement, error: settlement.error, failure }, mask);
}

function applyRetryPolicy(
  { consumer, envelope, attempt, maxAttempts, ageMs }: InboxAttempt,
  outcome: Extract<Outcome, { readonly kind: "failed" | "staleStatement" | "undecodable" }>,
): FailureSettlement {
  const { clock, policy: { backoff, giveUpAfterMs, hasOwnMaxAttempts } } = consumer;
  const settlement = decideWithReruns(consumer, envelope.messageId, outcome, {
    receiverKey: consumer.name,
    who: describeConsumer(consumer),
    publishes: false,
    keepSettled: true,
    eventName: envelope.topic,
    version: envelope.version,
    attempt,
    maxAttempts,
    hasOwnMaxAttempts,
    lapses: 0,
    backoff,
    owedSince: nowOf(clock) - BigInt(Math.round(ageMs * 1000)),
    owedForMs: ageMs,
    orphanAfterMs: consumer.settings.orphanAfterMs,
    giveUpAfterMs,
    maxRetryAfterMs: consumer.settings.maxRetryAfterMs,
  });
  switch (settlement?.kind) {
    case "retryAt":
      return { kind: "parked", counted: true, wait: { ms: settlement.delayMs }, error: settlement.error };
    case "deferredUntil":
      return { kind: "parked", counted: false, wait: { ms: settlement.delayMs }, error: settlement.error };
    case "postponed":
      return { kind: "parked", counted: false, wait: { ms: settlement.delayMs }, error: null };
    case "notYetUntil":
      return { kind: "parked", counted: false, wait: { until: settlement.until }, error: null };
    case "cancelled":
      // `rank` or `current` threw `NoLongerNeeded`. Only a handler may decline a message, so this is a failure.
      return { kind: "dead", counted: true, reason: "permanent", error: settlement.error };
    case "dead": {
      if (outcome.kind === "undecodable") {
        return { kind: "dead", counted: true, reason: "mismatched", error: settlement.error };
      }
      // An uncounted deferral dies because giveUpAfter has passed, not because attempts ran out.
      const spent = settlement.counted ? "exhausted" : "givenUp";
      const reason = isThrown(outcome.error, PermanentFailure) ? "permanent" : spent;
      return { kind: "dead", counted: settlement.counted, reason, error: settlement.error };
    }
    default:
      throw new Error(`Cannot settle a failed message: unexpected settlement ${settlement?.kind}`);
  }
}

function nowOf(clock: Clock): Instant {
  return clock.now() ?? BigInt(Date.now()) * 1000n;
}

function describeConsumer({ name }: BoundConsumer): string {
  return `Consumer "${name}"`;
}

/** A message that is malformed or has no id is dead immediately. */
export function unreadable({ reason, error }: Pick<Unreadable, "reason" | "error">): FailureSettlement {
  return { kind: "dead", counted: false, reason, error };
}

/** A payload that the handler's declaration refuses waits for another release, like a delivery's, and is then dead. */
export async function mismatched(attempt: InboxAttempt, error: unknown): Promise<FailureSettlement> {
  const { consumer: { storage, clock }, parked, ageMs } = attempt;
  const waitedMs = parked && await rejectedForMs(
    () => storage.queries(attemptHistoryQueries).ofInboxRow(parked.fence.id),
    Number(nowOf(clock) / 1000n),
    ageMs,
  );
  return withHistoryEntry(attempt, applyRetryPolicy(attempt, { kind: "undecodable", error, waitedMs }), error);
}

/**
 * Parks a message that needs another release, as during a rolling deploy, for up to `orphanAfter`. The time counts from
 * when this process first saw it, not from its arrival: the other release may have deferred it for days.
 */
export function awaitOtherRelease({ consumer, parked, envelope }: InboxAttempt, what: string): FailureSettlement {
  const orphanAfterMs = consumer.settings.orphanAfterMs;
  const waitedMs = parked === undefined ? 0 : waitedForRelease(consumer, parked);
  const error = storable(`Consumer "${consumer.name}" ${NO_HANDLER} ${what}; deploy the release that has one`);
  if (waitedMs >= orphanAfterMs) return { kind: "dead", counted: false, reason: "unknown", error };
  const { topic: name, version } = envelope;
  const mismatch = consumer.handlers.has(name) ? "newerVersion" : "undeclaredEvent";
  // A short-lived process may see a message only once, so the age of one that was never attempted counts too.
  const parkedForMs = parked?.attempts === 0 ? parked.ageMs : waitedMs;
  if (consumer.versionSkew.note({ owner: consumer.name, name, version, mismatch }, parkedForMs)) {
    log.warn(
      `messages of consumer {consumer} are waiting for another release: it has no handler for {what}. ${OTHER_RELEASE_HINT}`,
      { consumer: consumer.name, what },
    );
  }
  return {
    kind: "parked",
    counted: false,
    wait: { ms: Math.min(VERSION_SKEW_RETRY_MS, orphanAfterMs - waitedMs) },
    error,
  };
}

/**
 * The messages of a blocked key get their turn one by one. Those of one topic and version wait together, or the key
 * might never catch up.
 */
function waitedForRelease({ versionSkew }: BoundConsumer, parked: ClaimedMessage): number {
  const { blocksKey, key, topic, version, attempts, ageMs } = parked;
  const ownMs = versionSkew.observe(parked);
  if (!blocksKey || attempts > 0) return ownMs;
  const queueMs = versionSkew.observe({ fence: { id: JSON.stringify([key]) }, attempts }, `${version} ${topic}`);
  return Math.max(ownMs, Math.min(queueMs, ageMs));
}

/** Whether `awaitOtherRelease` parked the message. */
export function awaitsOtherRelease({ kind, failure, error }: FailureSettlement): boolean {
  return kind === "parked" && failure === undefined && error !== null && error.includes(NO_HANDLER);
}

/** A message whose claim lapsed too often is dead, since it probably crashes its workers. */
export function lapsedTooOften(consumer: BoundConsumer, lapses: number): FailureSettlement {
  return {
    kind: "dead",
    counted: false,
    reason: "lapsed",
    error: `Claimed ${lapses} times without an outcome: whoever works on it for consumer "${consumer.name}" dies or ` +
      `outlives its lease each time`,
  };
}
