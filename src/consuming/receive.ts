// Processes a message when it arrives. "Inside" and "outside" refer to the consumer's `site` option: whether the
// handler runs in the transaction that records the message. `retry.ts` handles the later attempts.

import type { KeptMessage } from "../storage/contract/inbox.ts";
import type { Fence } from "../storage/contract/settlement.ts";
import type { StorageTransaction } from "../storage/contract/storage.ts";
import type { BoundConsumer } from "./consumer.ts";
import { isUnreadable } from "../messaging/decode_envelope.ts";
import { decideOrRelease, decideRerun, DUE_NOW, runUnderClaim } from "./settle.ts";
import {
  classifyFailure,
  inHandlerTransaction,
  inTransaction,
  isDatabaseUnreachable,
  isInterruption,
  isLockConflict,
  isNoLongerNeeded,
  isStale,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import { callOnDead, type ConsumeOutcome, type FailureDetails, report, reportUnprocessed } from "./report.ts";
import { type FailureSettlement, unreadable } from "./decide_inbox_settlement.ts";
import { startAttempt } from "./inbox_attempt.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { readIncoming } from "./stored_message.ts";
import { isolate } from "../util/async_context.ts";
import type { Worker } from "./worker.ts";

/** Takes a redelivered message. It may have crashed a worker, so its row must commit before its handler starts. */
type OnRedelivered = (consumer: BoundConsumer, row: KeptMessage, worker: Worker) => Promise<ConsumeOutcome>;

/**
 * Processes a message from a broker. Resolves after the outcome is committed, when the message may be acknowledged. If
 * it rejects, the message must be delivered again.
 *
 * A crash before the commit leaves no row, so the redelivered message is processed. A crash after it leaves the row, so
 * the redelivered message is a duplicate.
 */
export function receive(
  consumer: BoundConsumer,
  message: IncomingMessage,
  worker: Worker,
  onRedelivered: OnRedelivered = parkRedelivered,
): Promise<ConsumeOutcome> {
  return isolate(processIncoming, consumer, message, worker, onRedelivered);
}

/** Parks a redelivered message. Retries run under a claim, so if it crashes a worker again, that counts as a lapse. */
export function parkRedelivered(consumer: BoundConsumer, row: KeptMessage, worker: Worker): Promise<ConsumeOutcome> {
  return storeUnprocessed(consumer, worker, row, DUE_NOW, { reason: "redelivered" });
}

async function processIncoming(
  consumer: BoundConsumer,
  message: IncomingMessage,
  worker: Worker,
  onRedelivered: OnRedelivered,
): Promise<ConsumeOutcome> {
  const { topic, id, headers } = message;
  if (topic !== "" && !consumer.handlers.has(topic)) return report(consumer, "ignored", { messageId: id ?? "", topic });
  const { read, row } = readIncoming(consumer, message);
  if (isUnreadable(read)) return await storeUnprocessed(consumer, worker, row, unreadable(read));
  if (!consumer.handlers.has(read.topic)) return report(consumer, "ignored", row);
  // With site "outside", every row is committed before its handler starts.
  if (message.redelivered && !consumer.policy.isOutside) return await onRedelivered(consumer, row, worker);
  const { work, decision, details } = await prepare(startAttempt(consumer, worker, { envelope: read, headers }));
  if (decision) return await storeUnprocessed(consumer, worker, row, decision, details);
  return consumer.policy.isOutside ? await receiveOutside(work, row) : await receiveInside(work, row);
}

/** Inserts the inbox row, checks the rank and runs the handler in one transaction. */
async function receiveInside(work: PreparedMessage, row: KeptMessage, skipsHandler = false): Promise<ConsumeOutcome> {
  const { consumer, worker } = work;
  const { writes } = worker.claims;
  const { storage: { inbox }, clock } = consumer;
  let begun: StorageTransaction | undefined;
  let hasHandlerStarted = false;
  let hasSessionEnded = false;
  let failure: { readonly error: unknown } | undefined;
  let outcome: ConsumeOutcome;
  try {
    outcome = await inHandlerTransaction(work, async (scope) => {
      const tx = scope.storageTx;
      if (!await writes.follow(inbox.begin(tx, row, serverLimitMs(consumer), clock.now()))) return "duplicate";
      begun = tx;
      try {
        if (await isStale(work, scope)) {
          await inbox.outrank(tx, row, clock.now());
          return "stale";
        }
        hasHandlerStarted = true;
        if (!skipsHandler) await runHandler(work, scope);
        await inbox.confirm(tx);
        return "processed";
      } catch (error) {
        hasSessionEnded = inbox.hasSessionEnded(tx);
        // A database outage before the handler starts must not use an attempt; see below.
        if (hasHandlerStarted) failure = { error };
        throw error;
      }
    });
  } catch (thrown) {
    const { error, blame } = classifyFailure(consumer, begun, failure, thrown);
    // The handler declined the message, which counts as processed. Its throw rolled back the inbox row too, so record
    // the message again without running the handler.
    if (failure && isNoLongerNeeded(error)) return await receiveInside(work, row, true);
    if (isLockConflict(error)) return await storeUnprocessed(consumer, worker, row, decideRerun(work), { error });
    // Not a handler failure: it never started, was interrupted, or met an outage. The message is delivered again, and
    // is a duplicate if it did commit.
    if (begun === undefined || isInterruption(error) || blame === "outage" || blame === "either") throw error;
    const decision = hasSessionEnded && blame === undefined ? decideRerun(work) : decideOrRelease(work, error);
    return await storeUnprocessed(consumer, worker, row, decision, { error });
  }
  return report(consumer, outcome, row);
}

/**
 * Commits the claim and rank, runs the handler, then records the outcome. A crash in between leaves the row claimed.
 */
async function receiveOutside(work: PreparedMessage, row: KeptMessage): Promise<ConsumeOutcome> {
  const { consumer, worker } = work;
  const { storage: { inbox }, policy: { leaseMs, maxAttempts }, clock } = consumer;
  let isBegun = false;
  let claimed: { readonly fence: Fence | null; readonly isStale: boolean };
  try {
    claimed = await inTransaction(work, async (scope) => {
      const lease = { worker: worker.name, leaseMs, maxAttempts };
      const fence = await worker.claims.writes.follow(inbox.hold(scope.storageTx, row, lease, clock.now()));
      isBegun = true;
      if (fence === null || !await isStale(work, scope)) return { fence, isStale: false };
      await inbox.outrank(scope.storageTx, row, clock.now());
      return { fence, isStale: true };
    });
  } catch (error) {
    if (isLockConflict(error)) return await storeUnprocessed(consumer, worker, row, decideRerun(work), { error });
    if (!isBegun || isInterruption(error) || isDatabaseUnreachable(error)) throw error;
    return await storeUnprocessed(consumer, worker, row, decideOrRelease(work, error), { error });
  }
  if (claimed.fence === null) return report(consumer, "duplicate", row);
  if (claimed.isStale) return report(consumer, "stale", row);
  return await runUnderClaim(work, { ...row, fence: claimed.fence, attempts: 0 });
}

/** Stores an unprocessed message as parked or dead. After a crash before this write, the broker redelivers it. */
async function storeUnprocessed(
  consumer: BoundConsumer,
  { claims: { writes } }: Worker,
  row: KeptMessage,
  decision: FailureSettlement,
  details: FailureDetails = {},
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, policy: { maxAttempts }, clock } = consumer;
  const attempts = decision.counted ? 1 : 0;
  if (decision.kind === "parked") {
    const { wait, error, failure } = decision;
    const isStored = await writes.follow(inbox.park(row, { attempts, maxAttempts, wait, error, failure }, clock.now()));
    if (!isStored) return report(consumer, "duplicate", row);
    return reportUnprocessed(consumer, row, decision, details);
  }
  const { reason, error, failure } = decision;
  if (!await writes.follow(inbox.bury(row, { attempts, maxAttempts, reason, error, failure }, clock.now()))) {
    return report(consumer, "duplicate", row);
  }
  reportUnprocessed(consumer, row, decision, details);
  await callOnDead(consumer, row, decision, attempts, details.error);
  return "dead";
}
