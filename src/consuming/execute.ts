import { isThrown } from "../retry/control_errors.ts";
import { UNLIMITED_MS } from "../util/duration.ts";
import { DatabaseUnreachable } from "../errors.ts";
import type { Core } from "../core.ts";
import { rejectSelfDeadlock, runWithAmbient, withTransaction } from "../firing/ambient.ts";
import { ownTransaction } from "../firing/own_transaction.ts";
import { runScope, TxScope } from "../firing/transaction.ts";
import { LockConflict } from "../storage/inbox.ts";
import { isPromise } from "../util/realm.ts";
import { HandlerTimeout, Interrupted, runWithTimeout } from "./timeout.ts";
import type { BoundConsumer } from "./consumer.ts";
import { HandlerContext, type MessageAttempt } from "./context.ts";
import type { MessageHandler } from "./handler.ts";
import { payloadFor } from "./payload.ts";
import { columnsOf } from "./stored_message.ts";
import {
  awaitOtherRelease,
  decideInboxSettlement,
  type FailureSettlement,
  mismatched,
  type SettlementContext,
} from "./decide_inbox_settlement.ts";

/** A decoded message and its handler. */
export interface PreparedMessage {
  readonly received: MessageAttempt;
  readonly handler: MessageHandler;
  readonly payload: unknown;
}

/** Whether the database was unreachable, which leaves the result of a commit unknown. */
export function isDatabaseUnreachable(error: unknown): boolean {
  return isThrown(error, DatabaseUnreachable);
}

/** Whether the handler was interrupted rather than failed. Safe for any thrown value. */
export function isInterruption(error: unknown): boolean {
  return isThrown(error, Interrupted);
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

/** Runs `work` in a transaction on the consumer's database. It can fire events if the consumer has an outbox. */
export async function inTransaction<R>(
  consumer: BoundConsumer,
  work: (scope: TxScope) => Promise<R>,
): Promise<R> {
  const { core, storage } = consumer;
  if (core !== undefined) return await ownTransaction(core, work);
  // TxScope requires a Core, but only firing needs more than its storage, and HandlerContext.fireIn rejects that.
  const storageOnly = { storage } as Core;
  rejectSelfDeadlock(storageOnly, "open a transaction");
  const here = withTransaction(storageOnly);
  try {
    return await storage.transaction((tx) => runWithAmbient(here, () => runScope(new TxScope(storageOnly, tx), work)));
  } finally {
    here.transaction.open = false;
  }
}

/** Whether the message's rank is below its key's current rank. */
export async function isStale(
  consumer: BoundConsumer,
  work: PreparedMessage,
  scope: TxScope,
  stop: AbortSignal | undefined,
): Promise<boolean> {
  const { rank, current } = consumer.policy;
  if (rank === undefined) return false;
  const { envelope, headers, attempt } = work.received;
  const { messageId, topic, version, key, occurredAt, correlationId, causationId, trace } = envelope;
  const info = { messageId, topic, version, occurredAt, correlationId, causationId, trace, headers, attempt };
  const message = { ...info, key: key ?? undefined, payload: work.payload };
  const own = rankOf(consumer, "rank", rank(message));
  if (own === undefined) return false;
  if (current !== undefined) {
    const ctx = new HandlerContext(consumer, work.received, scope);
    const read = () => runWithAmbient(ctx.ambient, () => current(message, ctx));
    const highest = rankOf(
      consumer,
      "current",
      await runWithTimeout(consumer, { ctx, scope, stop }, read) ?? undefined,
    );
    return highest !== undefined && own < highest;
  }
  if (key === null) return false;
  const row = { consumer: consumer.name, ...columnsOf(envelope) };
  return !await consumer.storage.inbox.rank(scope.storageTx, row, own, consumer.clock.now());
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
  consumer: BoundConsumer,
  { received, handler, payload }: PreparedMessage,
  scope: TxScope | null,
  stop: AbortSignal | undefined,
): Promise<void> {
  const ctx = new HandlerContext(consumer, received, scope);
  await runWithTimeout(
    consumer,
    { ctx, scope, stop },
    () => runWithAmbient(ctx.ambient, () => handler.work(payload, ctx)),
  );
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

/**
 * Finds a message's handler and decodes its payload, on arrival and on each retry.
 *
 * @throws {Interrupted} when its worker stops meanwhile
 */
export async function prepare(
  consumer: BoundConsumer,
  received: MessageAttempt,
  info: SettlementContext,
  stop: AbortSignal | undefined,
): Promise<PrepareResult> {
  const { topic, version } = received.envelope;
  const handler = consumer.handlers.get(topic);
  if (handler === undefined) {
    return { decision: awaitOtherRelease(consumer, `topic "${topic}"`, info), details: UNKNOWN };
  }
  if (version > handler.event.version) {
    return { decision: awaitOtherRelease(consumer, `version ${version} of topic "${topic}"`, info), details: UNKNOWN };
  }
  try {
    const decoded = payloadFor(handler.event, received.envelope, consumer.policy.exactDecimals);
    if (!isPromise(decoded)) return { work: { received, handler, payload: decoded } };
    // An async schema can hang. Its rejection after the timeout must not go unhandled.
    decoded.catch(() => {});
    return { work: { received, handler, payload: await runWithTimeout(consumer, { stop }, () => decoded) } };
  } catch (error) {
    if (isInterruption(error)) throw error;
    const decision = error instanceof HandlerTimeout
      ? decideInboxSettlement(consumer, error, info)
      : mismatched(consumer, error, info);
    return { decision, details: { error } };
  }
}
