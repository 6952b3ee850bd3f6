import { DatabaseUnreachable } from "../errors.ts";
import type { ClaimedMessage, InboxSettlement } from "../storage/inbox.ts";
import type { BoundConsumer } from "./consumer.ts";
import { isUnreadable } from "../messaging/decode_envelope.ts";
import { decideOrRelease, DUE_NOW, record, reportLostClaim, reportSettlement, runUnderClaim } from "./settle.ts";
import {
  inTransaction,
  isDatabaseUnreachable,
  isInterruption,
  isStale,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import { receive } from "./receive.ts";
import type { ConsumeOutcome } from "./report.ts";
import { lapsedTooOften, type SettlementContext, unreadable } from "./decide_inbox_settlement.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { readStored } from "./stored_message.ts";
import { isolate } from "../util/async_context.ts";
import type { Worker } from "./worker.ts";

/** Retries a claimed, parked message. Follows the steps of `receive`, but locks the row instead of inserting it. */
export function retry(consumer: BoundConsumer, claimed: ClaimedMessage, worker: Worker): Promise<ConsumeOutcome> {
  return isolate(processParked, consumer, claimed, worker);
}

async function processParked(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { attempts, maxAttempts, lapses, ageMs } = claimed;
  if (lapses > consumer.settings.maxLapses) return await record(consumer, claimed, lapsedTooOften(consumer, lapses));
  const { read, message } = readStored(consumer, claimed);
  if (isUnreadable(read)) return await record(consumer, claimed, unreadable(read));
  // The row of a webhook that was unreadable on arrival has no topic.
  const { topic } = read;
  if (read.messageId !== claimed.messageId && consumer.handlers.has(topic)) {
    return await receiveUnderOwnId(consumer, claimed, message, worker);
  }
  const attempt = attempts + 1;
  const info: SettlementContext = {
    topic,
    version: read.version,
    payload: read.payload,
    attempt,
    maxAttempts,
    ageMs,
    parked: claimed,
    worker: worker.name,
    startedAt: performance.now(),
  };
  const received = { envelope: read, headers: message.headers, attempt, maxAttempts };
  const { work, decision, details } = await prepare(consumer, received, info, worker.stop).catch((error) => ({
    work: undefined,
    decision: decideOrRelease(consumer, error, info),
    details: { error },
  }));
  if (decision) return await record(consumer, claimed, decision, details.error);
  return consumer.policy.isOutside
    ? await retryOutside(consumer, claimed, work, info, worker)
    : await retryInside(consumer, claimed, work, info, worker);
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
    await consumer.storage.inbox.settle(claimed.fence, { kind: "processed" }, consumer.clock.now());
    return outcome;
  } catch (error) {
    if (!isInterruption(error)) throw error;
    return await record(consumer, claimed, DUE_NOW);
  }
}

/**
 * Locks the row, checks the rank, runs the handler and settles in one transaction. The handler runs in a savepoint, so
 * its rollback keeps the lock: no other worker can claim the row before the failure is recorded, even if the lease
 * lapses.
 */
async function retryInside(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  work: PreparedMessage,
  info: SettlementContext,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, clock } = consumer;
  const { fence } = claimed;
  let failure: { readonly error: unknown } | undefined;
  // The message stays due unless the handler finishes.
  let settlement: InboxSettlement = DUE_NOW;
  let isOpen = false;
  let isWorking = false;
  let hasSessionEnded = false;
  try {
    const isHeld = await inTransaction(consumer, async (scope) => {
      if (!await inbox.open(scope.storageTx, fence, serverLimitMs(consumer))) return false;
      isOpen = true;
      try {
        await scope.savepoint(async (inner) => {
          if (await isStale(consumer, work, inner, worker.stop)) {
            settlement = { kind: "stale" };
            return;
          }
          isWorking = true;
          await runHandler(consumer, work, inner, worker.stop);
          await inbox.confirm(inner.storageTx);
          settlement = { kind: "processed" };
        });
      } catch (error) {
        const outage = inbox.outageOf?.(scope.storageTx);
        if (outage) throw outage;
        hasSessionEnded = inbox.hasSessionEnded?.(scope.storageTx) ?? false;
        // A database outage must not use an attempt.
        if (!isWorking || hasSessionEnded) throw error;
        failure = { error };
        settlement = decideOrRelease(consumer, error, info);
      }
      return await inbox.settle(fence, settlement, clock.now(), scope.storageTx);
    });
    return isHeld
      ? await reportSettlement(consumer, claimed, settlement, failure?.error)
      : reportLostClaim(consumer, claimed);
  } catch (error) {
    // The row was never locked, or the commit's result is unknown. If it did not commit, the lease lapses.
    if (!isOpen || (failure === undefined && isDatabaseUnreachable(error))) throw error;
    if (hasSessionEnded) throw new DatabaseUnreachable("process a message", consumer.storage.address, error);
    // The transaction was aborted or failed to commit. Record the failure outside it, fenced by the claim.
    if (failure === undefined) settlement = decideOrRelease(consumer, error, info);
    return await record(consumer, claimed, settlement, failure?.error ?? error);
  }
}

/** Checks the rank in a separate transaction, then runs the handler under the claim. */
async function retryOutside(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  work: PreparedMessage,
  info: SettlementContext,
  worker: Worker,
): Promise<ConsumeOutcome> {
  try {
    if (
      consumer.policy.rank !== undefined &&
      await inTransaction(consumer, (scope) => isStale(consumer, work, scope, worker.stop))
    ) {
      return await record(consumer, claimed, { kind: "stale" });
    }
  } catch (error) {
    if (isDatabaseUnreachable(error)) throw error;
    return await record(consumer, claimed, decideOrRelease(consumer, error, info), error);
  }
  return await runUnderClaim(consumer, claimed, work, info, worker);
}
