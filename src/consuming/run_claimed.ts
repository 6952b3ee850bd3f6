// Runs a message whose inbox row this worker has claimed, on arrival or on a retry.

import { DatabaseUnreachable } from "../errors.ts";
import { type ClaimedMessage, type InboxSettlement, LockConflict } from "../storage/contract/inbox.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import type { MessageAttempt } from "./context.ts";
import { decideOrRelease, DUE_NOW, postpone, record, reportLostClaim, reportSettlement } from "./settle.ts";
import {
  classifyFailure,
  inHandlerTransaction,
  isDatabaseUnreachable,
  isInterruption,
  isNoLongerNeeded,
  isStale,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import type { ConsumeOutcome } from "./report.ts";
import { startAttempt } from "./inbox_attempt.ts";
import { runOutside } from "./run_outside.ts";
import type { Worker } from "./worker.ts";
import { serverTimeoutOf } from "../storage/connection/driver_errors.ts";

/** Decodes the payload, runs the handler and records the outcome. */
export async function runClaimed(
  consumer: BoundConsumer,
  claimed: ClaimedMessage,
  message: Pick<MessageAttempt, "envelope" | "headers">,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const attempt = startAttempt(consumer, worker, message, claimed);
  const { work, decision, details } = await prepare(attempt).catch((error) => ({
    work: undefined,
    decision: decideOrRelease(attempt, error),
    details: { error },
  }));
  if (decision) return await record(consumer, worker, claimed, decision, details.error);
  return consumer.policy.isOutside ? await runOutside(work, claimed) : await runInside(work, claimed);
}

/**
 * Locks the row, checks the rank, runs the handler and settles in one transaction. The handler runs in a savepoint, so
 * its rollback keeps the lock: no other worker can claim the row before the failure is recorded, even if the lease
 * lapses.
 */
async function runInside(work: PreparedMessage, claimed: ClaimedMessage): Promise<ConsumeOutcome> {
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
