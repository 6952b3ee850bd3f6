import type { KeptMessage } from "../storage/inbox.ts";
import type { Fence } from "../storage/settlement.ts";
import type { BoundConsumer } from "./consumer.ts";
import { isUnreadable } from "../messaging/decode_envelope.ts";
import { DUE_NOW, runUnderClaim } from "./settle.ts";
import {
  inTransaction,
  isDatabaseUnreachable,
  isInterruption,
  isLockConflict,
  isStale,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import { callOnDead, type ConsumeOutcome, report } from "./report.ts";
import {
  decideInboxSettlement,
  type FailureSettlement,
  type SettlementContext,
  unreadable,
} from "./decide_inbox_settlement.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { readIncoming } from "./stored_message.ts";
import { isolate } from "../util/async_context.ts";
import type { Worker } from "./worker.ts";

/**
 * Processes a message from a broker. Resolves after the outcome is committed, when the message may be acknowledged. If
 * it rejects, the message must be delivered again.
 *
 * A crash before the commit leaves no row, so the redelivered message is processed. A crash after it leaves the row, so
 * the redelivered message is a duplicate.
 */
export function receive(consumer: BoundConsumer, message: IncomingMessage, worker: Worker): Promise<ConsumeOutcome> {
  return isolate(processIncoming, consumer, message, worker);
}

async function processIncoming(
  consumer: BoundConsumer,
  message: IncomingMessage,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { topic, id, headers } = message;
  if (topic !== "" && !consumer.handlers.has(topic)) return report(consumer, "ignored", { messageId: id ?? "", topic });
  const { read, row } = readIncoming(consumer, message);
  if (isUnreadable(read)) return await storeUnprocessed(consumer, row, unreadable(read));
  const { maxAttempts } = consumer.policy;
  if (!consumer.handlers.has(read.topic)) return report(consumer, "ignored", row);
  // A redelivered message may have crashed a worker. Park it, so that further crashes count as lapsed claims. With site
  // "outside", the row is always committed before the handler starts.
  if (message.redelivered && !consumer.policy.isOutside) {
    return await storeUnprocessed(consumer, row, DUE_NOW, { reason: "redelivered" });
  }
  const info: SettlementContext = {
    topic: read.topic,
    version: read.version,
    payload: read.payload,
    attempt: 1,
    maxAttempts,
    ageMs: 0,
    worker: worker.name,
    startedAt: performance.now(),
  };
  const { work, decision, details } = await prepare(
    consumer,
    { envelope: read, headers, attempt: 1, maxAttempts },
    info,
    worker.stop,
  );
  if (decision) return await storeUnprocessed(consumer, row, decision, details);
  return consumer.policy.isOutside
    ? await receiveOutside(consumer, row, work, info, worker)
    : await receiveInside(consumer, row, work, info, worker);
}

/** Inserts the inbox row, checks the rank and runs the handler in one transaction. */
async function receiveInside(
  consumer: BoundConsumer,
  row: KeptMessage,
  work: PreparedMessage,
  info: SettlementContext,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, clock } = consumer;
  let isBegun = false;
  let isWorking = false;
  let hasSessionEnded = false;
  let failure: { readonly error: unknown } | undefined;
  let outcome: ConsumeOutcome;
  try {
    outcome = await inTransaction(consumer, async (scope) => {
      const tx = scope.storageTx;
      if (!await inbox.begin(tx, row, serverLimitMs(consumer), clock.now())) return "duplicate";
      isBegun = true;
      try {
        if (await isStale(consumer, work, scope, worker.stop)) {
          await inbox.outrank(tx, row, clock.now());
          return "stale";
        }
        isWorking = true;
        await runHandler(consumer, work, scope, worker.stop);
        await inbox.confirm(tx);
        return "processed";
      } catch (error) {
        const outage = inbox.outageOf?.(tx);
        if (outage) throw outage;
        hasSessionEnded = inbox.hasSessionEnded?.(tx) ?? false;
        // A database outage before the handler starts must not use an attempt; see below.
        if (isWorking) failure = { error };
        throw error;
      }
    });
  } catch (thrown) {
    const { error } = failure ?? { error: thrown };
    if (isLockConflict(error)) return await storeUnprocessed(consumer, row, DUE_NOW, { error });
    // Not a handler failure: it never started, was interrupted, or the commit's result is unknown. The message is
    // delivered again, and is a duplicate if it did commit.
    if (!isBegun || isInterruption(error) || (failure === undefined && isDatabaseUnreachable(error))) throw error;
    const decision = hasSessionEnded ? DUE_NOW : decideInboxSettlement(consumer, error, info);
    return await storeUnprocessed(consumer, row, decision, { error });
  }
  return report(consumer, outcome, row);
}

/**
 * Commits the claim and rank, runs the handler, then records the outcome. A crash in between leaves the row claimed.
 */
async function receiveOutside(
  consumer: BoundConsumer,
  row: KeptMessage,
  work: PreparedMessage,
  info: SettlementContext,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, policy: { leaseMs, maxAttempts }, clock } = consumer;
  let isBegun = false;
  let claimed: { readonly fence: Fence | null; readonly isStale: boolean };
  try {
    claimed = await inTransaction(consumer, async (scope) => {
      const lease = { worker: worker.name, leaseMs, maxAttempts };
      const fence = await inbox.hold(scope.storageTx, row, lease, clock.now());
      isBegun = true;
      if (fence === null || !await isStale(consumer, work, scope, worker.stop)) return { fence, isStale: false };
      await inbox.outrank(scope.storageTx, row, clock.now());
      return { fence, isStale: true };
    });
  } catch (error) {
    if (isLockConflict(error)) return await storeUnprocessed(consumer, row, DUE_NOW, { error });
    if (!isBegun || isInterruption(error) || isDatabaseUnreachable(error)) throw error;
    return await storeUnprocessed(consumer, row, decideInboxSettlement(consumer, error, info), { error });
  }
  if (claimed.fence === null) return report(consumer, "duplicate", row);
  if (claimed.isStale) return report(consumer, "stale", row);
  return await runUnderClaim(consumer, { ...row, fence: claimed.fence, attempts: 0 }, work, info, worker);
}

/** Stores an unprocessed message as parked or dead. After a crash before this write, the broker redelivers it. */
async function storeUnprocessed(
  consumer: BoundConsumer,
  row: KeptMessage,
  decision: FailureSettlement,
  details: { readonly reason?: string; readonly error?: unknown } = {},
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, policy: { maxAttempts }, clock } = consumer;
  const attempts = decision.counted ? 1 : 0;
  if (decision.kind === "parked") {
    const { wait, error, failure } = decision;
    const isStored = await inbox.park(row, { attempts, maxAttempts, wait, error, failure }, clock.now());
    if (!isStored) return report(consumer, "duplicate", row);
    return report(consumer, "parked", row, { ...details, failure, ...(decision.counted && { attempt: 1 }) });
  }
  const { reason, error, failure } = decision;
  if (!await inbox.bury(row, { attempts, maxAttempts, reason, error, failure }, clock.now())) {
    return report(consumer, "duplicate", row);
  }
  report(consumer, "dead", row, { reason, error: details.error, failure });
  await callOnDead(consumer, row, decision, attempts, details.error);
  return "dead";
}
