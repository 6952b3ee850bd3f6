import type { Outbox } from "../core.ts";
import { MigrationsMissing } from "../errors.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import type { StoredMessage } from "../storage/contract/inbox.ts";
import { messageOrderQueries, WAITS_FOR_KEY } from "../storage/sql/queries/message_order.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { boundConsumerOf, type Consumer } from "./consumer.ts";
import {
  advanceKeysIfDue,
  announceIfDue,
  declarePrivateFieldsOnce,
  declareUseIfDue,
  isDue,
  makeDue,
  pruneInboxIfDue,
} from "./maintenance.ts";
import { receive } from "./receive.ts";
import type { ConsumeOutcome } from "./report.ts";
import { inTurn, isNested, logRetryFailure, MAX_PRUNE_BATCHES, retryNext, SingleCallWorker } from "./single_call.ts";
import { retry } from "./retry.ts";
import { claimParked } from "./worker.ts";
import type { Origin } from "./stored_headers.ts";
import { readIncoming } from "./stored_message.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { withOutboxName } from "../util/outbox_name.ts";

/** A sender waits for `receiveMessage`, so it starts at most this many retries, and only for this long. */
const MAX_RETRIES_PER_CALL = 5;
const RETRY_FOR_MS = 1000;
/** How long `receiveMessage` leaves a listed consumer's due messages to the outbox's relays. */
const RELAY_WAIT_MS = 60_000;
/** SQLite's clock counts whole milliseconds, so it can overstate how long a message has been due by this much. */
const CLOCK_STEP_MS = 1;
/** A due time before every other, with which a message is the next to be claimed. */
const FIRST_IN_QUEUE = 0n;
const HTTP_HEADERS = new Set(["host", "user-agent", "content-length"]);

/** Options of {@linkcode receiveMessage}. */
export interface ReceiveMessageOptions {
  /** Interrupts the handler. No attempt is recorded, and the message must be delivered again. */
  readonly signal?: AbortSignal;
  /** The outbox whose inbox to use. Required only if several open outboxes list the consumer. */
  readonly outbox?: Outbox;
}

/**
 * Passes one message to a consumer. Use it in tests and for sources without a `Subscription`, such as webhooks.
 *
 * A message that fails is parked, and a copy that arrives meanwhile runs it again. The relays of an outbox that lists
 * the consumer retry it, and so does `deliverPending`. Where nothing else does, this call runs a few due retries after
 * its own message. It also prunes the inbox now and then.
 *
 * @returns the outcome, after it is committed; acknowledge the message only then
 * @throws if the database is unreachable or the signal aborts; the message must be delivered again
 * @throws {MigrationsMissing} if the schema is too old; no handler has run
 * @throws {TypeError} if the first argument is not a consumer
 *
 * @example Deduplicate a message
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { consumer, event, handle, receiveMessage } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const StockLow = event<{ sku: string }>("stock.low");
 * const buying = consumer("buying", {
 *   storage: libsqlStorage(createClient({ url: ":memory:" })),
 *   handlers: { "stock.low": handle(StockLow, (stock) => console.log("order", stock.sku)) }, // order tea
 * });
 * const body = new TextEncoder().encode('{"event_id":"1","version":1,"payload":{"sku":"tea"}}');
 * const message = { topic: "stock.low", id: null, key: null, headers: {}, body };
 * console.log(await receiveMessage(buying, message)); // processed
 * console.log(await receiveMessage(buying, message)); // duplicate
 * ```
 */
export async function receiveMessage(
  consumer: Consumer,
  message: IncomingMessage,
  options: ReceiveMessageOptions = {},
): Promise<ConsumeOutcome> {
  const bound = boundConsumerOf(consumer, "receive a message", options?.outbox);
  rejectUnknownOptions(options, ["signal", "outbox"], "receive a message");
  // A parsed event or a Request has no topic, and would be acknowledged as ignored.
  if (typeof message?.topic !== "string") {
    throw new TypeError(
      "Cannot receive a message: expected { topic, id, key, headers, body }, with the event's bytes in body; " +
        'pass topic: "" to read the topic from the event',
    );
  }
  options.signal?.throwIfAborted();
  await bound.databaseCheck.requireOnce();
  using worker = new SingleCallWorker(bound, options.signal);
  try {
    return await withOutboxName(bound.core?.name, () => receiveAndCatchUp(bound, message, worker));
  } catch (error) {
    throw await translateSchemaError(bound, error);
  }
}

async function receiveAndCatchUp(
  consumer: BoundConsumer,
  message: IncomingMessage,
  worker: SingleCallWorker,
): Promise<ConsumeOutcome> {
  const startedAt = consumer.clock.monotonic();
  const arrived = readIncoming(consumer, message, originOf(message));
  // A worker does its own upkeep, and a nested call's caller may hold the write lock or the last connection.
  const doesUpkeep = !consumer.hasWorker && !isNested(consumer);
  const onResent = (original: StoredMessage) => retryResent(consumer, original, arrived.message, worker);
  const outcome = await inTurn(consumer, arrived.columns, async () => {
    if (doesUpkeep) await declarePrivateFieldsOnce(consumer);
    return await receive(consumer, arrived, worker, onResent);
  }, worker.stop);
  if (!doesUpkeep) return outcome;
  if (worker.hasMadeDue || isDue(consumer, "retry", consumer.settings.pollMs)) {
    await retryOverdue(consumer, worker, startedAt).catch((error) => logRetryFailure(consumer, error));
  }
  await announceIfDue(consumer);
  await declareUseIfDue(consumer);
  await pruneInboxIfDue(consumer, 1, worker.stop);
  return outcome;
}

/** Serverless functions pass on a broker's messages too, which have a topic and none of HTTP's headers. */
function originOf({ topic, headers }: IncomingMessage): Origin {
  const names = Object.keys(headers).map((name) => name.toLowerCase());
  return topic === "" || names.some((name) => HTTP_HEADERS.has(name)) ? "request" : "broker";
}

/** Runs a parked message whose sender has sent it again, unless it is running or waits for its key. */
async function retryResent(
  consumer: BoundConsumer,
  original: StoredMessage,
  { headers }: IncomingMessage,
  worker: SingleCallWorker,
): Promise<ConsumeOutcome | undefined> {
  const { storage, clock } = consumer;
  if (!original.isParked || original.availableAt === WAITS_FOR_KEY) return undefined;
  if (!await storage.queries(messageOrderQueries).reschedule(original, FIRST_IN_QUEUE, clock.now())) return undefined;
  const [claimed] = await claimParked(consumer, worker, 1);
  if (claimed === undefined) return undefined;
  using _claim = worker.claims.hold(claimed.fence);
  // Another worker may have claimed the resent message first.
  const isOriginal = claimed.messageId === original.messageId;
  const outcome = await retry(consumer, claimed, worker, isOriginal ? headers : undefined);
  return isOriginal ? outcome : undefined;
}

/** Runs a few retries if one was due before this call began, or the call has passed a key's turn to one. */
async function retryOverdue(consumer: BoundConsumer, worker: SingleCallWorker, startedAt: number): Promise<void> {
  const { name, storage, clock } = consumer;
  if (!worker.hasMadeDue) {
    const dueForMs = await storage.inbox.dueForMs(name, clock.now());
    if (dueForMs === null) return;
    const isOverdue = dueForMs > (consumer.isListed ? RELAY_WAIT_MS : clock.monotonic() - startedAt + CLOCK_STEP_MS);
    if (!await advanceKeysIfDue(consumer) && !isOverdue) return;
  }
  const until = clock.monotonic() + RETRY_FOR_MS;
  for (let count = 0; count < MAX_RETRIES_PER_CALL && clock.monotonic() < until; count++) {
    if (worker.stop?.aborted || await retryNext(consumer, worker) === undefined) return;
  }
  // More may be due, so the next call looks again at once.
  makeDue(consumer, "retry");
}

/** Options of {@linkcode retryParked}. */
export interface RetryParkedOptions {
  /** Maximum number of messages. Default: all that are due. */
  readonly limit?: number;
  /** Interrupts the running handler, releases its message and stops. */
  readonly signal?: AbortSignal;
  /** The outbox whose inbox to use. Required only if several open outboxes list the consumer. */
  readonly outbox?: Outbox;
}

/**
 * Retries parked messages one at a time, earliest due first, until none is due. Relays, `deliverPending` and
 * `runConsumer` do this by themselves; use this function in tests, or for a consumer without any of them.
 *
 * Unless the setting `prune` is false, it also deletes the ids that are older than the consumer's `window`: at most ten
 * times `pruneBatchRows` (50,000) in a call. If that fails, it logs a warning and still resolves.
 * Inside one of owed's transactions or `outbox.joining`, it deletes none.
 *
 * @returns the outcomes, in processing order
 * @throws the database's error if it is unreachable
 * @throws {MigrationsMissing} if the schema is too old; no handler has run
 * @throws {Error} on SQLite, if it needs the write lock or connection that the caller's transaction holds
 * @throws {TypeError | RangeError} if the first argument is not a consumer, or an option is out of range
 *
 * @example Retry from a scheduled job
 * ```ts no-run
 * import { type Consumer, retryParked } from "@owed/outbox";
 *
 * declare const billing: Consumer;
 * const outcomes = await retryParked(billing, { limit: 100 });
 * console.log(`${outcomes.filter((outcome) => outcome === "processed").length} messages processed`);
 * ```
 */
export async function retryParked(consumer: Consumer, options: RetryParkedOptions = {}): Promise<ConsumeOutcome[]> {
  const bound = boundConsumerOf(consumer, "retry parked messages", options?.outbox);
  rejectUnknownOptions(options, ["limit", "signal", "outbox"], "retry parked messages");
  const { limit = Number.MAX_SAFE_INTEGER, signal } = options;
  requireInteger(limit, 0, Number.MAX_SAFE_INTEGER, "the option limit");
  if (!signal?.aborted) await bound.databaseCheck.requireOnce();
  try {
    return await withOutboxName(bound.core?.name, () => retryAndPrune(bound, limit, signal));
  } catch (error) {
    throw await translateSchemaError(bound, error);
  }
}

async function retryAndPrune(
  consumer: BoundConsumer,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<ConsumeOutcome[]> {
  using worker = new SingleCallWorker(consumer, signal);
  const outcomes: ConsumeOutcome[] = [];
  if (limit > 0 && !signal?.aborted && !isNested(consumer)) await advanceKeysIfDue(consumer);
  while (outcomes.length < limit && !signal?.aborted) {
    const outcome = await retryNext(consumer, worker);
    if (outcome === undefined) break;
    // One batch goes early, because a steady stream of messages may keep this loop going until the signal aborts.
    if (outcomes.push(outcome) === 1) await pruneInboxIfDue(consumer, 1, signal);
  }
  await pruneInboxIfDue(consumer, outcomes.length > 0 ? MAX_PRUNE_BATCHES - 1 : MAX_PRUNE_BATCHES, signal);
  return outcomes;
}

/**
 * Replaces a rejected statement's error with `MigrationsMissing` if migrations are pending. Call it after the message's
 * transaction has ended, because reading the migrations needs a connection.
 */
async function translateSchemaError({ storage }: BoundConsumer, error: unknown): Promise<unknown> {
  if (rejectionScope(error) !== "statement") return error;
  const missing = await storage.pendingMigrations().catch(() => []);
  return missing.length > 0 ? new MigrationsMissing(storage, missing) : error;
}
