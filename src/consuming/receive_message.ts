import { MigrationsMissing } from "../errors.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import { workerName } from "../util/worker_name.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import { InboxClaims, type Worker } from "./worker.ts";
import { type BoundConsumer, boundConsumerOf, type Consumer } from "./consumer.ts";
import { pruneInboxIfDue } from "./maintenance.ts";
import { receive } from "./receive.ts";
import type { ConsumeOutcome } from "./report.ts";
import { retry } from "./retry.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import { withOutboxName } from "../util/outbox_name.ts";

/** The most batches of expired rows that one call of `retryParked` deletes. */
const MAX_PRUNE_BATCHES = 10;

/** Options of {@linkcode receiveMessage}. */
export interface ReceiveMessageOptions {
  /** Interrupts the handler. No attempt is recorded, and the message must be delivered again. */
  readonly signal?: AbortSignal;
}

/**
 * Passes one message to a consumer. Use it in tests and for sources without a `Subscription`, such as webhooks.
 * Without `runConsumer`, also schedule {@linkcode retryParked}, which retries failed messages and prunes the inbox.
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
  const bound = boundConsumerOf(consumer, "receive a message");
  rejectUnknownOptions(options, ["signal"], "receive a message");
  // A parsed event or a Request has no topic, and would be acknowledged as ignored.
  if (typeof message?.topic !== "string") {
    throw new TypeError(
      "Cannot receive a message: expected { topic, id, key, headers, body }, with the event's bytes in body; " +
        'pass topic: "" to read the topic from the event',
    );
  }
  options.signal?.throwIfAborted();
  await bound.databaseCheck.requireOnce();
  const worker = new SingleCallWorker(bound, options.signal);
  try {
    return await withOutboxName(bound.core?.name, () => receive(bound, message, worker));
  } catch (error) {
    throw await translateSchemaError(bound, error);
  } finally {
    worker.claims.close();
  }
}

/** Options of {@linkcode retryParked}. */
export interface RetryParkedOptions {
  /** Maximum number of messages. Default: all that are due. */
  readonly limit?: number;
  /** Interrupts the running handler, releases its message and stops. */
  readonly signal?: AbortSignal;
}

/**
 * Retries parked messages one at a time, earliest due first, until none is due. `runConsumer` does this continuously;
 * use this function in tests and scheduled jobs.
 *
 * Unless the setting `prune` is false, it also deletes the ids that are older than the consumer's `window`: at most ten
 * times `pruneBatchRows` (50,000) in a call. If that fails, it logs a warning and still resolves.
 * Without a `window`, it keeps ids for at least 90 days. Inside one of owed's transactions or `outbox.joining`, it
 * deletes none.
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
  const bound = boundConsumerOf(consumer, "retry parked messages");
  rejectUnknownOptions(options, ["limit", "signal"], "retry parked messages");
  const { limit = Number.MAX_SAFE_INTEGER, signal } = options;
  requireInteger(limit, 0, Number.MAX_SAFE_INTEGER, "the option limit");
  if (!signal?.aborted) await bound.databaseCheck.requireOnce();
  const worker = new SingleCallWorker(bound, signal);
  const outcomes: ConsumeOutcome[] = [];
  const prune = (maxBatches: number): Promise<void> =>
    withOutboxName(bound.core?.name, () => pruneInboxIfDue(bound, maxBatches, signal));
  try {
    while (outcomes.length < limit && !signal?.aborted) {
      const [claimed] = await claimParked(bound, worker, 1);
      if (claimed === undefined) break;
      {
        using _claim = worker.claims.hold(claimed.fence);
        outcomes.push(await withOutboxName(bound.core?.name, () => retry(bound, claimed, worker)));
      }
      // One batch goes early, because a steady stream of messages may keep this loop going until the signal aborts.
      if (outcomes.length === 1) await prune(1);
    }
    await prune(outcomes.length > 0 ? MAX_PRUNE_BATCHES - 1 : MAX_PRUNE_BATCHES);
  } catch (error) {
    throw await translateSchemaError(bound, error);
  } finally {
    worker.claims.close();
  }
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

/** Claims parked messages that are due. */
export function claimParked(
  consumer: BoundConsumer,
  worker: Worker,
  limit: number,
  exceptTopics: readonly string[] = [],
): ReturnType<BoundConsumer["storage"]["inbox"]["claim"]> {
  const { name, storage, clock, policy: { leaseMs, isOutside } } = consumer;
  const claim = { consumer: name, worker: worker.name, limit, leaseMs, outside: isOutside, exceptTopics };
  return worker.claims.polls.follow(storage.inbox.claim(claim, clock.now()));
}

/** The worker of a single call. Its name is created lazily, because most messages need no lease. */
class SingleCallWorker implements Worker {
  readonly claims: InboxClaims;
  readonly stop: AbortSignal | undefined;
  #name: string | undefined;

  constructor(consumer: BoundConsumer, stop: AbortSignal | undefined) {
    this.claims = new InboxClaims(consumer);
    this.stop = stop;
  }

  get name(): string {
    return this.#name ??= workerName(undefined, "consumer ");
  }
}
