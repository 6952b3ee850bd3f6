// Records and reports the outcome of a message whose inbox row this worker has claimed.

import { logger } from "../util/log.ts";
import type { InboxMessage, InboxSettlement } from "../storage/contract/inbox.ts";
import type { Fence } from "../storage/contract/settlement.ts";
import type { BoundConsumer } from "./consumer.ts";
import { callOnDead, type ConsumeOutcome, report, reportUnprocessed } from "./report.ts";
import { decideInboxSettlement, type FailureSettlement } from "./decide_inbox_settlement.ts";
import type { InboxAttempt } from "./inbox_attempt.ts";
import { HandlerTimeout, Interrupted } from "./timeout.ts";
import { isInterruption, isLockConflict, isNoLongerNeeded, type PreparedMessage, runHandler } from "./execute.ts";
import type { Worker } from "./worker.ts";
import { minRerunWaitMs } from "../retry/backoff.ts";
import { isThrown } from "../retry/control_errors.ts";
import { countRerun } from "../retry/reruns.ts";

const log = logger(["consuming"]);

/** An inbox row that this worker has claimed. */
export interface HeldMessage extends InboxMessage {
  readonly fence: Fence;
  /** Attempts recorded before this one. */
  readonly attempts: number;
}

/** Parks a message as due immediately, without using an attempt. For released and redelivered messages. */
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

/** Runs a `site: "outside"` handler under a committed claim, then records the outcome. */
export async function runUnderClaim(work: PreparedMessage, message: HeldMessage): Promise<ConsumeOutcome> {
  const { consumer, worker } = work;
  const lost = new AbortController();
  const reason = new Interrupted(`Consumer "${consumer.name}" no longer holds the message: its lease has lapsed`);
  using _claim = worker.claims.hold(message.fence, () => lost.abort(reason));
  const stop = worker.stop === undefined ? lost.signal : AbortSignal.any([worker.stop, lost.signal]);
  try {
    await runHandler(work, null, stop);
  } catch (error) {
    if (!isNoLongerNeeded(error)) return await record(consumer, worker, message, decideOrRelease(work, error), error);
  }
  return await record(consumer, worker, message, { kind: "processed" });
}

/** Records and reports the settlement of a claimed message. */
export async function record(
  consumer: BoundConsumer,
  worker: Worker,
  message: HeldMessage,
  settlement: InboxSettlement,
  failure?: unknown,
): Promise<ConsumeOutcome> {
  const isHeld = await worker.claims.settle(message.fence, settlement);
  return isHeld ? await reportSettlement(consumer, message, settlement, failure) : reportLostClaim(consumer, message);
}

/** Reports a recorded settlement, and calls `onDead` for a dead message. */
export async function reportSettlement(
  consumer: BoundConsumer,
  message: HeldMessage,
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
export function reportLostClaim(consumer: BoundConsumer, { messageId, topic }: HeldMessage): ConsumeOutcome {
  log.warn(
    "consumer {consumer} no longer holds message {message}, so its outcome was not recorded; declare a longer lease",
    { consumer: consumer.name, message: messageId },
  );
  return report(consumer, "duplicate", { messageId, topic });
}
