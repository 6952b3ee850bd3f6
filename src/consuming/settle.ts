// Records and reports the outcome of a message whose inbox row this worker has claimed.

import { logger } from "../util/log.ts";
import type { ClaimedMessage, InboxSettlement } from "../storage/contract/inbox.ts";
import { advanceKey } from "../operations/messages/advance_key.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { callOnDead, type ConsumeOutcome, report, reportUnprocessed } from "./report.ts";
import { decideInboxSettlement, type FailureSettlement } from "./decide_inbox_settlement.ts";
import type { InboxAttempt } from "./inbox_attempt.ts";
import { HandlerTimeout } from "./timeout.ts";
import { isInterruption, isLockConflict, missingHandler } from "./execute.ts";
import { logStorageFailure } from "./storage_failure.ts";
import type { Worker } from "./worker.ts";
import { minRerunWaitMs, outageWaitMs } from "../retry/backoff.ts";
import { isThrown } from "../retry/control_errors.ts";
import { countRerun } from "../retry/reruns.ts";
import { messageQueries } from "../operations/messages/queries.ts";

const log = logger(["consuming"]);

/** Parks a message as due immediately, without using an attempt. For messages that are released. */
export const DUE_NOW: Extract<FailureSettlement, { readonly kind: "parked" }> = Object.freeze({
  kind: "parked",
  counted: false,
  wait: { ms: 0 },
  error: null,
});

/**
 * Until a message is this old, a lock conflict is retried without using an attempt. After that it uses one, so that a
 * lock that is never released cannot cause endless retries.
 */
const LOCK_CONFLICT_GRACE_MS = 10 * 60_000;

/**
 * Decides the settlement of a failed attempt. An interruption, early lock conflict or stale statement uses none. Nor
 * does a timeout while commits wait for a standby, because they keep locks that the handler may need.
 */
export function decideOrRelease(attempt: InboxAttempt, error: unknown): FailureSettlement {
  const isReleased = isInterruption(error) || isLockConflict(error) && attempt.ageMs < LOCK_CONFLICT_GRACE_MS;
  return isReleased || isHeldUpByStandby(attempt, error) ? decideRerun(attempt) : decideInboxSettlement(attempt, error);
}

function isHeldUpByStandby({ consumer: { policy, storage } }: InboxAttempt, error: unknown): boolean {
  return !policy.isOutside && isThrown(error, HandlerTimeout) && storage.standby.wasWaiting();
}

/** Parks a message for `waitMs` without using an attempt, or for longer if that keeps happening to it. */
export function decideRerun({ consumer, envelope }: InboxAttempt, waitMs: number = 0): FailureSettlement {
  const minWaitMs = minRerunWaitMs(consumer.policy.backoff, countRerun(consumer, envelope.messageId));
  return { ...DUE_NOW, wait: { ms: Math.max(waitMs, minWaitMs) } };
}

/** Parks a message that met a database outage, without using an attempt. */
export function afterOutage(attempt: InboxAttempt, error: unknown): FailureSettlement {
  return decideRerun(attempt, outageWaitMs(attempt.consumer.policy.backoff, attempt.ageMs, Math.random(), error));
}

/**
 * Gives a claim back, because a lapse would count against the message. A single call does not wait for the database.
 */
export async function postpone(attempt: InboxAttempt, { fence }: ClaimedMessage, error: unknown): Promise<void> {
  const { claims } = attempt.worker;
  if (claims.outage.stop) await claims.settle(fence, afterOutage(attempt, error));
}

/**
 * After an attempt of a message that blocks its key, lets the next one run if it may. Without `ordered`, a message
 * blocks its key only until its handler has run. Never rejects, because `advanceStalledKeys` makes up for a failure.
 */
export async function passTurn(consumer: BoundConsumer, worker: Worker, message: ClaimedMessage): Promise<void> {
  const { blocksKey, fence, key, topic, version } = message;
  if (!blocksKey || key === null) return;
  const { name, policy, storage, clock } = consumer;
  try {
    const hasRun = missingHandler(consumer, { topic, version: version ?? 1 }) === undefined;
    if (!policy.ordered && hasRun) await storage.queries(messageQueries).unblock([fence.id], clock.now());
    if (await advanceKey(consumer, { consumer: name, key })) worker.onDue();
  } catch (error) {
    logStorageFailure("consumer {consumer} could not start the next message of a key ({error}); it runs later", {
      consumer: name,
      error,
    });
  }
}

/** Records and reports the settlement of a claimed message. */
export async function record(
  consumer: BoundConsumer,
  worker: Worker,
  message: ClaimedMessage,
  settlement: InboxSettlement,
  failure?: unknown,
): Promise<ConsumeOutcome> {
  const isHeld = await worker.claims.settle(message.fence, settlement);
  return isHeld ? await reportSettlement(consumer, message, settlement, failure) : reportLostClaim(consumer, message);
}

/** Reports a recorded settlement, and calls `onDead` for a dead message. */
export async function reportSettlement(
  consumer: BoundConsumer,
  message: ClaimedMessage,
  settlement: InboxSettlement,
  failure?: unknown,
): Promise<ConsumeOutcome> {
  if (settlement.kind !== "parked" && settlement.kind !== "dead") return report(consumer, settlement.kind, message);
  reportUnprocessed(consumer, message, settlement, { error: failure, attempt: message.attempts + 1 });
  if (settlement.kind === "dead") {
    await callOnDead(consumer, message, settlement, message.attempts + (settlement.counted ? 1 : 0), failure);
  }
  return settlement.kind;
}

/** Reports a lost claim. The worker that now holds it records the outcome. */
export function reportLostClaim(consumer: BoundConsumer, { messageId, topic }: ClaimedMessage): ConsumeOutcome {
  log.warn(
    "consumer {consumer} no longer holds message {message}, so its outcome was not recorded; declare a longer lease",
    { consumer: consumer.name, message: messageId },
  );
  return report(consumer, "duplicate", { messageId, topic });
}
