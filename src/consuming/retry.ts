import { DatabaseUnreachable } from "../errors.ts";
import { outageWaitMs } from "../retry/backoff.ts";
import { type ClaimedMessage, type InboxSettlement, LockConflict } from "../storage/contract/inbox.ts";
import type { StorageTransaction } from "../storage/contract/storage.ts";
import type { BoundConsumer } from "./consumer.ts";
import { isUnreadable } from "../messaging/decode_envelope.ts";
import {
  decideOrRelease,
  decideRerun,
  DUE_NOW,
  record,
  reportLostClaim,
  reportSettlement,
  runUnderClaim,
} from "./settle.ts";
import {
  classifyFailure,
  inHandlerTransaction,
  inTransaction,
  isDatabaseUnreachable,
  isInterruption,
  isNoLongerNeeded,
  isStale,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import { receive } from "./receive.ts";
import type { ConsumeOutcome } from "./report.ts";
import { lapsedTooOften, unreadable } from "./decide_inbox_settlement.ts";
import { startAttempt } from "./inbox_attempt.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { readStored } from "./stored_message.ts";
import { isolate } from "../util/async_context.ts";
import type { Worker } from "./worker.ts";
import type { TxScope } from "../firing/transaction.ts";
import { serverTimeoutOf } from "../storage/connection/driver_errors.ts";

/** Retries a claimed, parked message. Follows the steps of `receive`, but locks the row instead of inserting it. */
export function retry(consumer: BoundConsumer, claimed: ClaimedMessage, worker: Worker): Promise<ConsumeOutcome> {
  return isolate(processParked, consumer, claimed, worker);
}

async function processParked(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { lapses } = claimed;
  if (lapses > consumer.settings.maxLapses) {
    return await record(consumer, worker, claimed, lapsedTooOften(consumer, lapses));
  }
  const { read, message } = readStored(consumer, claimed);
  if (isUnreadable(read)) return await record(consumer, worker, claimed, unreadable(read));
  // Use the decoded topic: a webhook that was unreadable on arrival was stored without one.
  const { topic } = read;
  if (read.messageId !== claimed.messageId && consumer.handlers.has(topic)) {
    return await receiveUnderOwnId(consumer, claimed, message, worker);
  }
  const attempt = startAttempt(consumer, worker, { envelope: read, headers: message.headers }, claimed);
  const { work, decision, details } = await prepare(attempt).catch((error) => ({
    work: undefined,
    decision: decideOrRelease(attempt, error),
    details: { error },
  }));
  if (decision) return await record(consumer, worker, claimed, decision, details.error);
  return consumer.policy.isOutside ? await retryOutside(work, claimed) : await retryInside(work, claimed);
}

/**
 * Replays a message that was stored under a substitute id because it was unreadable. Receiving it again deduplicates it
 * against other copies. After a crash between the two steps, the next attempt finds a duplicate.
 */
async function receiveUnderOwnId(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  message: IncomingMessage,
  worker: Worker,
): Promise<ConsumeOutcome> {
  try {
    const outcome = await receive(consumer, message, worker);
    await worker.claims.settle(claimed.fence, { kind: "processed" });
    return outcome;
  } catch (error) {
    if (!isInterruption(error)) throw error;
    return await record(consumer, worker, claimed, DUE_NOW);
  }
}

/**
 * Locks the row, checks the rank, runs the handler and settles in one transaction. The handler runs in a savepoint, so
 * its rollback keeps the lock: no other worker can claim the row before the failure is recorded, even if the lease
 * lapses.
 */
async function retryInside(work: PreparedMessage, claimed: ClaimedMessage): Promise<ConsumeOutcome> {
  const { consumer, worker } = work;
  const { storage: { inbox }, clock } = consumer;
  const { fence } = claimed;
  const { writes } = worker.claims;
  let failure: { readonly error: unknown } | undefined;
  // The message stays due unless the handler finishes.
  let settlement: InboxSettlement = DUE_NOW;
  let opened: StorageTransaction | undefined;
  let hasHandlerStarted = false;
  let hasSessionEnded = false;
  try {
    const isHeld = await inHandlerTransaction(work, async (scope) => {
      if (!await writes.follow(inbox.open(scope.storageTx, fence, serverLimitMs(consumer)))) return false;
      opened = scope.storageTx;
      try {
        await scope.savepoint(async (inner) => {
          if (await isStale(work, inner)) {
            settlement = { kind: "stale" };
            return;
          }
          hasHandlerStarted = true;
          await runHandler(work, inner);
          await inbox.confirm(inner.storageTx);
          settlement = { kind: "processed" };
        });
      } catch (error) {
        const outage = inbox.outageOf(scope.storageTx);
        if (outage) throw outage;
        hasSessionEnded = inbox.hasSessionEnded(scope.storageTx);
        // A database outage must not use an attempt.
        if (!hasHandlerStarted || hasSessionEnded) throw error;
        if (isNoLongerNeeded(error)) {
          // The handler declined the message. Its throw rolled back the stored rank too, so `isStale` writes it again.
          settlement = { kind: await isStale(work, scope) ? "stale" : "processed" };
        } else {
          failure = { error };
          settlement = decideOrRelease(work, error);
        }
      }
      return await writes.follow(inbox.settle(fence, settlement, clock.now(), scope.storageTx)).catch((error) => {
        throw serverTimeoutOf(error) && !isDatabaseUnreachable(error) ? new LockConflict(error) : error;
      });
    });
    return isHeld
      ? await reportSettlement(consumer, claimed, settlement, failure?.error)
      : reportLostClaim(consumer, claimed);
  } catch (thrown) {
    if (opened === undefined && isInterruption(thrown)) return await record(consumer, worker, claimed, DUE_NOW, thrown);
    const { error, blame } = classifyFailure(consumer, opened, failure, thrown);
    if (blame === "delivery" && opened) {
      return await record(consumer, worker, claimed, decideOrRelease(work, error), error);
    }
    if (blame === "outage" || opened === undefined) await postpone(work, claimed, error);
    // The row was never locked, or the commit's result is unknown. If it did not commit, the lease lapses.
    if (opened === undefined || blame !== undefined) throw error;
    if (hasSessionEnded) throw new DatabaseUnreachable("process a message", consumer.storage.address, error);
    // The transaction was aborted or failed to commit. Record the failure outside it, fenced by the claim.
    if (failure === undefined) settlement = decideOrRelease(work, error);
    return await record(consumer, worker, claimed, settlement, failure?.error ?? error);
  }
}

/** Checks the rank in a separate transaction, then runs the handler under the claim. */
async function retryOutside(work: PreparedMessage, claimed: ClaimedMessage): Promise<ConsumeOutcome> {
  const { consumer, worker } = work;
  let hasBegun = false;
  const checkRank = (scope: TxScope): Promise<boolean> => {
    hasBegun = true;
    return isStale(work, scope);
  };
  try {
    if (consumer.policy.rank !== undefined && await inTransaction(work, checkRank)) {
      return await record(consumer, worker, claimed, { kind: "stale" });
    }
  } catch (error) {
    if (isDatabaseUnreachable(error)) {
      if (!hasBegun) await postpone(work, claimed, error);
      throw error;
    }
    if (!hasBegun) return await record(consumer, worker, claimed, afterOutage(work, error), error);
    return await record(consumer, worker, claimed, decideOrRelease(work, error), error);
  }
  return await runUnderClaim(work, claimed);
}

/**
 * Gives a claim back, because a lapse would count against the message. A single call does not wait for the database.
 */
async function postpone(work: PreparedMessage, { fence }: ClaimedMessage, error: unknown): Promise<void> {
  const { claims } = work.worker;
  if (claims.outage.stop) await claims.settle(fence, afterOutage(work, error));
}

function afterOutage(work: PreparedMessage, error: unknown): InboxSettlement {
  return decideRerun(work, outageWaitMs(work.consumer.policy.backoff, work.ageMs, Math.random(), error));
}
