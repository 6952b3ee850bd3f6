// Processes a message when it arrives. Usually one transaction inserts its row and runs its handler. If a crash or a
// later message must be able to see the row meanwhile, it is committed first, and the message runs as a retry does.

import { advanceKey, lockKey } from "../operations/messages/advance_key.ts";
import type { KeptMessage, StoredMessage } from "../storage/contract/inbox.ts";
import { WAITS_FOR_KEY } from "../storage/sql/queries/message_order.ts";
import type { Fence } from "../storage/contract/settlement.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { type Envelope, isUnreadable } from "../messaging/decode_envelope.ts";
import { decideOrRelease, decideRerun, DUE_NOW, passTurn } from "./settle.ts";
import {
  classifyFailure,
  inHandlerTransaction,
  inTransaction,
  isInterruption,
  isLockConflict,
  isNoLongerNeeded,
  isStale,
  missingHandler,
  prepare,
  type PreparedMessage,
  runHandler,
  serverLimitMs,
} from "./execute.ts";
import { chooseId, distinctionOf } from "./identity.ts";
import { isAnnounced } from "./maintenance.ts";
import { callOnDead, type ConsumeOutcome, type FailureDetails, report, reportUnprocessed } from "./report.ts";
import { type FailureSettlement, unreadable } from "./decide_inbox_settlement.ts";
import { startAttempt } from "./inbox_attempt.ts";
import { runClaimed } from "./run_claimed.ts";
import { type ArrivedMessage, storedHeaders } from "./stored_message.ts";
import { Interrupted } from "./timeout.ts";
import { isolate } from "../util/async_context.ts";
import type { Worker } from "./worker.ts";

/** An insert can be refused for a blocked key, for the message's plain id, and for its distinct id. */
const MAX_ROUNDS = 4;

/** A readable message, under the id that it has in the inbox. */
interface Arrival {
  readonly consumer: BoundConsumer;
  readonly worker: Worker;
  readonly envelope: Envelope;
  readonly arrived: ArrivedMessage;
  readonly copyId: string | undefined;
}

/** The result of a step that inserts the message's row. Undefined if its id was taken, or its key blocked. */
type Inserted = ConsumeOutcome | undefined;

/**
 * Processes a message from a broker. Resolves after the outcome is committed, when the message may be acknowledged. If
 * it rejects, the message must be delivered again.
 *
 * A crash before the commit leaves no row, so the redelivered message is processed. A crash after it leaves the row, so
 * the redelivered message is a duplicate.
 *
 * @param onCopy may run the parked message of which this is a copy, and returns its outcome if it did
 */
export function receive(
  consumer: BoundConsumer,
  arrived: ArrivedMessage,
  worker: Worker,
  onCopy?: (stored: StoredMessage) => Promise<ConsumeOutcome | undefined>,
): Promise<ConsumeOutcome> {
  return isolate(processArrived, consumer, arrived, worker, onCopy);
}

async function processArrived(
  consumer: BoundConsumer,
  arrived: ArrivedMessage,
  worker: Worker,
  onCopy: ((stored: StoredMessage) => Promise<ConsumeOutcome | undefined>) | undefined,
): Promise<ConsumeOutcome> {
  const { read, columns, message } = arrived;
  // Where all topics share a queue or an endpoint, another release of this consumer may have the handler.
  if (columns.topic !== "" && !consumer.handlers.has(columns.topic) && !await isAnnounced(consumer, columns.topic)) {
    return report(consumer, "ignored", columns);
  }
  if (isUnreadable(read)) {
    const outcome = await storeUnprocessed(consumer, worker, arrived.toRow(), unreadable(read));
    if (outcome !== undefined) return outcome;
    const [original] = await consumer.storage.inbox.find(consumer.name, [columns.messageId]);
    if (original === undefined) throw neitherStoredNorFound(consumer);
    return await confirmDuplicate(consumer, original, columns);
  }
  const distinction = distinctionOf(read, message.id);
  const ids = distinction ? [read.messageId, distinction.distinctId] : [read.messageId];
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const wasRefused = round > 0;
    const stored = distinction || wasRefused ? await consumer.storage.inbox.find(consumer.name, ids) : [];
    const envelope = distinction ? { ...read, messageId: chooseId(read, distinction, stored) } : read;
    const original = stored.find(({ messageId }) => messageId === envelope.messageId);
    if (original) return await onCopy?.(original) ?? await confirmDuplicate(consumer, original, envelope);
    const arrival = { consumer, worker, envelope, arrived, copyId: distinction?.copyId };
    // A message that was refused although its id is free has met a blocked key.
    const outcome = envelope.key !== null && (wasRefused || blocksKey(arrival))
      ? await enqueue(arrival)
      : await receiveUnordered(arrival);
    if (outcome !== undefined) return outcome;
  }
  throw neitherStoredNorFound(consumer);
}

function neitherStoredNorFound({ name }: BoundConsumer): Error {
  return new Error(`Cannot receive a message for consumer "${name}": the inbox neither stores nor has it`);
}

/** The sender forgets a message after this answer, so a failover must no longer be able to lose its original. */
async function confirmDuplicate(
  consumer: BoundConsumer,
  { standbyServer }: StoredMessage,
  copy: Pick<StoredMessage, "messageId" | "topic">,
): Promise<ConsumeOutcome> {
  if (standbyServer) await consumer.storage.standby.confirm("confirm a duplicate message", { server: standbyServer });
  return report(consumer, "duplicate", copy);
}

/**
 * Whether later messages of the key must wait for this one. Even without `ordered`, they wait while only another
 * release can read it, or each rolling deployment could reorder them although no handler has failed.
 */
function blocksKey({ consumer, envelope }: Arrival): boolean {
  return consumer.policy.ordered || missingHandler(consumer, envelope) === "version";
}

function rowOf({ arrived, envelope: { messageId }, copyId }: Arrival): KeptMessage {
  return { ...arrived.toRow(), messageId, copyId };
}

async function receiveUnordered(arrival: Arrival): Promise<Inserted> {
  const { consumer, worker, envelope, arrived: { message } } = arrival;
  // Brokers do not say whether a redelivered message crashed a worker. Under a claim, a further crash counts as a lapse.
  if (message.redelivered || consumer.policy.isOutside) return await storeAndRun(arrival);
  const { work, decision, details } = await prepare(
    startAttempt(consumer, worker, { envelope, headers: message.headers }),
  );
  if (decision) return await storeUnprocessed(consumer, worker, rowOf(arrival), decision, details);
  return await receiveInside(work, arrival);
}

/** Inserts the inbox row, checks the rank and runs the handler in one transaction. */
async function receiveInside(work: PreparedMessage, arrival: Arrival, skipsHandler = false): Promise<Inserted> {
  const { consumer, worker } = work;
  const { writes } = worker.claims;
  const { storage: { inbox }, clock } = consumer;
  const row = { ...arrival.arrived.columns, messageId: work.envelope.messageId, copyId: arrival.copyId };
  let begun: StorageTransaction | undefined;
  let hasHandlerStarted = false;
  let hasSessionEnded = false;
  let failure: { readonly error: unknown } | undefined;
  let outcome: "processed" | "stale" | undefined;
  try {
    outcome = await inHandlerTransaction(work, async (scope) => {
      const tx = scope.storageTx;
      if (!await writes.follow(inbox.begin(tx, row, serverLimitMs(consumer), clock.now()))) return undefined;
      begun = tx;
      try {
        if (await isStale(work, scope)) {
          await inbox.markStale(tx, row, clock.now());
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
    if (failure && isNoLongerNeeded(error)) return await receiveInside(work, arrival, true);
    if (isLockConflict(error)) {
      return await storeUnprocessed(consumer, worker, rowOf(arrival), decideRerun(work), { error });
    }
    // Not a handler failure: it never started, was interrupted, or met an outage. The message is delivered again, and
    // is a duplicate if it did commit.
    if (begun === undefined || isInterruption(error) || blame === "outage" || blame === "either") throw error;
    const decision = hasSessionEnded && blame === undefined ? decideRerun(work) : decideOrRelease(work, error);
    return await storeUnprocessed(consumer, worker, rowOf(arrival), decision, { error });
  }
  return outcome && report(consumer, outcome, row);
}

/** Commits the message's row under this worker's claim, and runs it at once, which keeps its place in the order. */
async function storeAndRun(arrival: Arrival): Promise<Inserted> {
  const { consumer, worker, envelope, arrived: { message } } = arrival;
  const row = rowOf(arrival);
  let fence: Fence | null;
  try {
    fence = await beforeHandler(arrival, (tx) => hold(arrival, tx, row, false));
  } catch (error) {
    if (!isLockConflict(error)) throw error;
    return await storeUnprocessed(consumer, worker, row, DUE_NOW, { error });
  }
  if (fence === null) return undefined;
  using _claim = worker.claims.hold(fence);
  const claimed = { ...row, ...firstClaim(consumer, fence), blocksKey: false };
  return await runClaimed(consumer, claimed, { envelope, headers: message.headers }, worker);
}

/** Like `storeAndRun`, for a message that blocks its key. If an earlier one does, this one waits in the inbox. */
async function enqueue(arrival: Arrival): Promise<Inserted> {
  const { consumer, worker, envelope } = arrival;
  const { storage: { inbox }, policy: { maxAttempts }, clock } = consumer;
  const row = rowOf(arrival);
  const key = { consumer: consumer.name, key: row.key! };
  const waiting = { attempts: 0, maxAttempts, wait: { until: WAITS_FOR_KEY }, error: null, blocksKey: true };
  const fence = await beforeHandler(arrival, async (tx) => {
    await lockKey(consumer, tx, key);
    return await hold(arrival, tx, row, true) ?? await inbox.park(row, waiting, clock.now(), tx);
  });
  if (fence === false) return undefined;
  if (fence === true) {
    if (await advanceKey(consumer, key)) worker.onDue();
    return report(consumer, "parked", row);
  }
  using _claim = worker.claims.hold(fence);
  const claimed = { ...row, ...firstClaim(consumer, fence), blocksKey: true };
  // The handler gets only the stored headers, as it would if the message had waited.
  const headers = storedHeaders(consumer, row);
  const outcome = await runClaimed(consumer, claimed, { envelope, headers }, worker);
  await passTurn(consumer, worker, claimed);
  return outcome;
}

/** @throws {Interrupted} if the shutdown grace period has ended, so that the broker keeps the message */
async function beforeHandler<R>(arrival: Arrival, write: (tx: StorageTransaction) => Promise<R>): Promise<R> {
  const { stop, claims } = arrival.worker;
  if (stop?.aborted) throw Interrupted.by(stop);
  return await inTransaction(arrival, ({ storageTx }) => claims.writes.follow(write(storageTx)));
}

function hold(
  { consumer: { storage, policy, clock }, worker }: Arrival,
  tx: StorageTransaction,
  row: KeptMessage,
  blocksKey: boolean,
): Promise<Fence | null> {
  const { leaseMs, maxAttempts, isOutside } = policy;
  const lease = { worker: worker.name, leaseMs, maxAttempts, parked: !isOutside, blocksKey };
  return storage.inbox.hold(tx, row, lease, clock.now());
}

function firstClaim(
  { policy: { maxAttempts } }: BoundConsumer,
  fence: Fence,
): { fence: Fence; attempts: number; maxAttempts: number; lapses: number; ageMs: number } {
  return { fence, attempts: 0, maxAttempts, lapses: 0, ageMs: 0 };
}

/** Stores an unprocessed message as parked or dead. After a crash before this write, the broker redelivers it. */
async function storeUnprocessed(
  consumer: BoundConsumer,
  { claims: { writes } }: Worker,
  row: KeptMessage,
  decision: FailureSettlement,
  details: FailureDetails = {},
): Promise<Inserted> {
  const { storage: { inbox }, policy: { maxAttempts }, clock } = consumer;
  const attempts = decision.counted ? 1 : 0;
  if (decision.kind === "parked") {
    const { wait, error, failure } = decision;
    const isStored = await writes.follow(inbox.park(row, { attempts, maxAttempts, wait, error, failure }, clock.now()));
    return isStored ? reportUnprocessed(consumer, row, decision, details) : undefined;
  }
  const { reason, error, failure } = decision;
  if (!await writes.follow(inbox.deadLetter(row, { attempts, maxAttempts, reason, error, failure }, clock.now()))) {
    return undefined;
  }
  reportUnprocessed(consumer, row, decision, details);
  await callOnDead(consumer, row, decision, attempts, details.error);
  return "dead";
}
