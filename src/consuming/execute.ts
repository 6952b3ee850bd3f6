// The steps that a message's first attempt (`receive.ts`) and its retries (`run_claimed.ts`) share: decode the payload,
// open a transaction, compare ranks, run the handler and classify a failure.

import { isThrown } from "../retry/control_errors.ts";
import { requireSuccess } from "../retry/returned_value.ts";
import { UNLIMITED_MS } from "../util/duration.ts";
import { DatabaseUnreachable, NoLongerNeeded } from "../errors.ts";
import type { Core } from "../core.ts";
import { memberSlotsOf, type TransactionSlots } from "../delivery/executor/transaction_slots.ts";
import { ambient, isAnyOpen, runWithAmbient } from "../firing/ambient.ts";
import { ownTransaction } from "../firing/own_transaction.ts";
import type { TxScope } from "../firing/transaction.ts";
import { LockConflict } from "../storage/contract/inbox.ts";
import { blameOf } from "../storage/connection/errors.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import type { Blame } from "../util/failure_policy.ts";
import { isPromise } from "../util/realm.ts";
import { Interrupted, runWithTimeout } from "./timeout.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { HandlerContext, type LazyTransaction } from "./context.ts";
import type { RankedMessage } from "./options.ts";
import type { MessageHandler } from "./handler.ts";
import type { InboxAttempt } from "./inbox_attempt.ts";
import { payloadFor } from "../messaging/message_data.ts";
import { PayloadUndecodable } from "../declaration/codec.ts";
import { columnsOf } from "./stored_message.ts";
import {
  awaitOtherRelease,
  decideInboxSettlement,
  type FailureSettlement,
  mismatched,
} from "./decide_inbox_settlement.ts";
import { serverTimeoutOf } from "../storage/connection/driver_errors.ts";
import { openingError } from "../storage/connection/own_requests.ts";

/** An attempt with its handler and decoded payload. */
export interface PreparedMessage extends InboxAttempt {
  readonly handler: MessageHandler;
  readonly payload: unknown;
}

/** Whether the database was unreachable, which leaves the result of a commit unknown. */
export function isDatabaseUnreachable(error: unknown): boolean {
  return isThrown(error, DatabaseUnreachable);
}

/**
 * Picks the error that explains why a message's transaction failed: a database failure first, then the handler's error,
 * then whatever the transaction threw. `blame` is set only if the database was unreachable, and says whether this
 * message caused that, an outage did, or either may have.
 */
export function classifyFailure(
  { storage }: BoundConsumer,
  tx: StorageTransaction | undefined,
  handlerFailure: { readonly error: unknown } | undefined,
  thrown: unknown,
): { readonly error: unknown; readonly blame?: Blame | undefined } {
  const outage = tx && storage.inbox.outageOf(tx);
  if (handlerFailure && !outage) return handlerFailure;
  const error = outage ?? thrown;
  return isDatabaseUnreachable(error) ? { error, blame: blameOf(error) } : { error };
}

/** Whether the handler was interrupted rather than failed. Safe for any thrown value. */
export function isInterruption(error: unknown): boolean {
  return isThrown(error, Interrupted);
}

/** Whether the handler declined its message, which then counts as processed. Safe for any thrown value. */
export function isNoLongerNeeded(error: unknown): boolean {
  return isThrown(error, NoLongerNeeded);
}

/** Whether the inbox could not lock the message or its rank. Safe for any thrown value. */
export function isLockConflict(error: unknown): boolean {
  return isThrown(error, LockConflict);
}

/** The server's timeout is only for dead processes. This margin lets a live process time out first. */
const SERVER_TIMEOUT_MARGIN_MS = 5_000;

/** The server-side timeout of a message's transaction, in milliseconds. */
export function serverLimitMs({ policy: { timeoutMs } }: BoundConsumer): number {
  return (timeoutMs ?? UNLIMITED_MS) + SERVER_TIMEOUT_MARGIN_MS;
}

/**
 * Runs `work` in a transaction on the consumer's database. It can fire events if the consumer has an outbox. For a
 * running consumer, a failure to connect or begin is an outage. A single call gets the storage's own error.
 */
export async function inTransaction<R>(
  { consumer: { core, storage }, worker }: Pick<InboxAttempt, "consumer" | "worker">,
  work: (scope: TxScope) => Promise<R>,
  onEnded?: () => void,
): Promise<R> {
  let hasBegun = false;
  const begin = (scope: TxScope): Promise<R> => {
    hasBegun = true;
    return work(scope);
  };
  // TxScope requires a Core, but only firing needs more than its storage, and HandlerContext.fireIn rejects that.
  const run = (): Promise<R> => ownTransaction(core ?? { storage } as Core, begin, undefined, onEnded);
  try {
    return await storage.standby.guard("open a transaction", run);
  } catch (error) {
    throw hasBegun || !worker.claims.outage.stop ? error : openingError(storage, error);
  }
}

/** The slots that limit how many of the pool's connections this consumer's handlers hold at once. */
export function transactionSlotsOf(consumer: BoundConsumer): TransactionSlots {
  return memberSlotsOf(consumer, () => consumer.topics.length);
}

/**
 * Like `inTransaction`, for work that runs the message's handler and so may hold its connection for long.
 *
 * @throws {Interrupted} if its worker stops during the wait for a connection
 */
export async function inHandlerTransaction<R>(
  attempt: InboxAttempt,
  work: (scope: TxScope) => Promise<R>,
): Promise<R> {
  const { consumer, envelope: { topic }, worker: { stop } } = attempt;
  const slots = transactionSlotsOf(consumer);
  // Two cases take no slot. If no long-running worker uses the pool, the caller of `receiveMessage` decides how many
  // connections to use. And a call inside a transaction could deadlock, waiting for the slot that its caller holds.
  if (!slots.hasWorkers || isAnyOpen(ambient()?.transaction)) return await inTransaction(attempt, work);
  const release = slots.tryAcquire(topic) ?? await slots.wait(topic, stop);
  if (release === undefined) throw Interrupted.by(stop!);
  // Release the slot as soon as the transaction ends, because the eager deliveries that run next may need it.
  return await inTransaction(attempt, work, release).finally(release);
}

/**
 * Whether the message ranks below the highest rank of its key, as when revision 2 of an order arrives after revision 3.
 * The highest rank comes from the consumer's `current` function or, without one, from the inbox. In that case, and if
 * the handler runs in this transaction, this call also stores the message's rank if it is the new highest.
 */
export async function isStale(work: PreparedMessage, scope: TxScope): Promise<boolean> {
  const { consumer, envelope, worker: { stop } } = work;
  const { rank, current, isOutside } = consumer.policy;
  if (rank === undefined) return false;
  if (current === undefined && !isOutside) return !await storeRank(work, scope);
  const message = rankedMessageOf(work);
  const own = rankOf(consumer, "rank", rank(message));
  if (own === undefined) return false;
  let highest: bigint | undefined;
  if (current !== undefined) {
    const ctx = new HandlerContext(consumer, work, scope);
    const read = () => runWithAmbient(ctx.ambient, () => current(message, ctx));
    highest = rankOf(consumer, "current", await runWithTimeout(consumer, { ctx, scope, stop }, read) ?? undefined);
  } else if (envelope.key !== null) {
    highest = await consumer.storage.inbox.highestRank(scope.storageTx, columnsOf(consumer, envelope));
  }
  return highest !== undefined && own < highest;
}

/** Stores the message's rank in the inbox, if the consumer keeps ranks there. Returns false if a higher one is stored. */
export async function storeRank(work: PreparedMessage, scope: TxScope): Promise<boolean> {
  const { consumer, envelope } = work;
  const { rank, current } = consumer.policy;
  if (rank === undefined || current !== undefined) return true;
  const own = rankOf(consumer, "rank", rank(rankedMessageOf(work)));
  if (own === undefined || envelope.key === null) return true;
  const row = columnsOf(consumer, envelope);
  return await consumer.storage.inbox.rank(scope.storageTx, row, own, consumer.clock.now()).catch((error) => {
    throw isLockConflict(error) || !serverTimeoutOf(error) ? error : new LockConflict(error);
  });
}

function rankedMessageOf({ envelope, headers, attempt, payload }: PreparedMessage): RankedMessage {
  const { messageId, topic, version, key, occurredAt, correlationId, causationId, trace } = envelope;
  const info = { messageId, topic, version, occurredAt, correlationId, causationId, trace, headers, attempt };
  return { ...info, key: key ?? undefined, payload };
}

function rankOf(consumer: BoundConsumer, what: string, rank: unknown): bigint | undefined {
  if (rank === undefined) return undefined;
  if (typeof rank === "number" && Number.isSafeInteger(rank)) return BigInt(rank);
  if (typeof rank === "bigint" && BigInt.asIntN(64, rank) === rank) return rank;
  throw new TypeError(
    `Cannot compare ranks: ${what} of consumer "${consumer.name}" must give a whole number, it gave a ${typeof rank}`,
  );
}

/** Runs the message's handler under the consumer's timeout. */
export async function runHandler(
  work: PreparedMessage,
  scope: TxScope | LazyTransaction,
  stop = work.worker.stop,
): Promise<void> {
  const { consumer, handler, payload } = work;
  const ctx = new HandlerContext(consumer, work, scope);
  const who = `the handler of topic "${ctx.topic}" in consumer "${consumer.name}"`;
  const run = () => requireSuccess(runWithAmbient(ctx.ambient, () => handler.work(payload, ctx)), who);
  await runWithTimeout(consumer, { ctx, scope, stop }, run);
}

/** A message ready for its handler, or its settlement if no handler can run. */
export type PrepareResult =
  | { readonly work: PreparedMessage; readonly decision?: undefined; readonly details?: undefined }
  | {
    readonly work?: undefined;
    readonly decision: FailureSettlement;
    /** For the log. */
    readonly details: { readonly reason?: string; readonly error?: unknown };
  };

const UNKNOWN = { reason: "unknown topic or version" };

/** What this release of the consumer cannot read of a message. Undefined if it has a handler for it. */
export function missingHandler(
  { handlers }: BoundConsumer,
  { topic, version }: { readonly topic: string; readonly version: number },
): "topic" | "version" | undefined {
  const handler = handlers.get(topic);
  if (handler === undefined) return "topic";
  return version > handler.event.version ? "version" : undefined;
}

/**
 * Finds a message's handler and decodes its payload, on arrival and on each retry.
 *
 * @throws {Interrupted} when its worker stops meanwhile
 */
export async function prepare(attempt: InboxAttempt): Promise<PrepareResult> {
  const { consumer, envelope, worker: { stop } } = attempt;
  const { topic, version } = envelope;
  const missing = missingHandler(consumer, envelope);
  if (missing !== undefined) {
    const what = missing === "topic" ? `topic "${topic}"` : `version ${version} of topic "${topic}"`;
    return { decision: awaitOtherRelease(attempt, what), details: UNKNOWN };
  }
  const handler = consumer.handlers.get(topic)!;
  try {
    const decoded = payloadFor(handler.event, envelope, version, consumer.policy.exactDecimals);
    if (!isPromise(decoded)) return { work: { ...attempt, handler, payload: decoded } };
    // An async schema can hang. Its rejection after the timeout must not go unhandled.
    decoded.catch(() => {});
    return { work: { ...attempt, handler, payload: await runWithTimeout(consumer, { stop }, () => decoded) } };
  } catch (error) {
    if (isInterruption(error)) throw error;
    // A schema or an upgrade that throws has not judged the payload.
    const decision = isThrown(error, PayloadUndecodable)
      ? await mismatched(attempt, error)
      : decideInboxSettlement(attempt, error);
    return { decision: { ...decision, isUndecoded: true }, details: { error } };
  }
}
