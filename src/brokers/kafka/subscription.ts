import { systemClock } from "../../util/clock.ts";
import { rejectUnknownOptions, requireName } from "../../util/validation.ts";
import { ID_HEADER } from "./broker.ts";
import { isConfluent, requireFromBeginning } from "./confluent.ts";
import { causeOf, describeConsumerError, mayBeNewTopic } from "./errors.ts";
import { fromKafkaHeaders } from "./headers.ts";
import { fieldText } from "../../messaging/content.ts";
import { keepSubscribed, receiveWithRetry, type SubscriptionStatus } from "../shared/retry.ts";
import type { IncomingMessage, Queue, Subscription, SubscriptionRunOptions } from "../../messaging/subscription.ts";
import { isInstance } from "../../util/realm.ts";

const COMMIT_EVERY_MS = 1000;
/** The client throttles these calls to its own `heartbeatInterval`. */
const HEARTBEAT_EVERY_MS = 1000;
/** How often a starting consumer asks again for a topic that Kafka may be creating. The waits total 7.5 seconds. */
const NEW_TOPIC_RETRIES = 4;

/** The required part of a `kafkajs` consumer. */
export interface KafkaConsumer {
  /** Connects to the cluster. */
  connect(): Promise<void>;
  /** Subscribes to a topic. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  subscribe(subscription: any): Promise<void>;
  /** Joins the group and consumes until disconnected. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  run(config: any): Promise<void>;
  /** Waits for running batches, leaves the group and disconnects. */
  disconnect(): Promise<void>;
  /** Listens for crashes. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  on(event: any, listener: (event: any) => void): unknown;
}

/** The required part of a `@confluentinc/kafka-javascript` consumer. Create it with `fromBeginning: true`. */
export interface ConfluentConsumer extends Omit<KafkaConsumer, "on"> {
  /** Commits the next offset to read in each partition. */
  commitOffsets(offsets: { topic: string; partition: number; offset: string }[]): Promise<void>;
}

/** Options of {@linkcode kafkaSubscription}. */
export interface KafkaSubscriptionOptions {
  /** The prefix of Kafka topic names. Must match the publisher's. Default: none. */
  readonly prefix?: string;
}

/**
 * Subscribes to Kafka, with one consumer group per topic, named after the consumer's queue and shared by its workers. A
 * new group starts at the earliest offset. Each partition is processed sequentially, so `concurrency` counts
 * partitions. Offsets are committed only for recorded messages. Heartbeats continue during slow handlers and database
 * outages. After a rebalance, messages past the committed offset are redelivered and deduplicated.
 *
 * Tested against the mock broker of librdkafka, not against a cluster.
 *
 * @param open creates an unconnected consumer for the group; called again after a crash
 * @throws {TypeError} for an unknown option or invalid prefix
 *
 * @example
 * ```ts no-run
 * import { Kafka } from "kafkajs";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { kafkaSubscription } from "@owed/outbox/kafka";
 *
 * declare const billing: Consumer;
 * const kafka = new Kafka({ brokers: ["localhost:9092"] });
 * const subscription = kafkaSubscription((groupId) => kafka.consumer({ groupId }));
 * await runConsumer(billing, subscription);
 * ```
 */
export function kafkaSubscription(
  open: (groupId: string) => KafkaConsumer | ConfluentConsumer,
  options: KafkaSubscriptionOptions = {},
): Subscription {
  if (typeof open !== "function") {
    throw new TypeError(
      "Cannot subscribe to Kafka: the first argument must be a function that creates a consumer for a group id",
    );
  }
  rejectUnknownOptions(options, ["prefix"], "subscribe to Kafka");
  const { prefix = "" } = options;
  if (prefix !== "") requireName(prefix, "subscribe to Kafka", "the prefix");
  return {
    name: "kafka",
    async run(queues, receive, { concurrency, signal, onReady, onOutage }) {
      let waiting = queues.length;
      const outages = new Map<Queue, string | null>();
      const failed = new AbortController();
      const work: ConsumeOptions = {
        receive,
        concurrency,
        prefix,
        signal: AbortSignal.any([signal, failed.signal]),
        onReady: () => --waiting === 0 && onReady(),
      };
      const results = await Promise.allSettled(queues.map(async (queue) => {
        try {
          await consumeQueue(open, queue, {
            ...work,
            onOutage: (cause) => onOutage?.([...outages.set(queue, cause).values()].find(Boolean) ?? null),
          });
        } catch (error) {
          failed.abort();
          throw error;
        }
      }));
      const failure = results.find((result) => result.status === "rejected");
      if (failure) throw failure.reason;
    },
  };
}

interface ConsumeOptions extends SubscriptionRunOptions {
  readonly prefix: string;
  readonly receive: (message: IncomingMessage) => Promise<void>;
}

/** Consumes one queue until the signal aborts, replacing the Kafka consumer when it crashes. */
async function consumeQueue(
  open: (groupId: string) => KafkaConsumer | ConfluentConsumer,
  queue: Queue,
  work: ConsumeOptions,
): Promise<void> {
  let isReplacingCrashed = false;
  const consume = (status: SubscriptionStatus): Promise<void> =>
    new GroupMember(open(queue.name), queue, work).run({
      onJoined(): void {
        isReplacingCrashed = false;
        status.up();
      },
      onCrash: () => void (isReplacingCrashed = true),
    });
  await keepSubscribed(consume, {
    broker: "Kafka",
    what: `topic "${work.prefix}${queue.topic}" of Kafka as group "${queue.name}"`,
    signal: work.signal,
    onReady: work.onReady,
    onOutage: work.onOutage,
    causeOf,
    // A consumer that crashes has connected and subscribed, so its setup works, even if it has yet to join its group.
    isTransient: (error, failures) => isReplacingCrashed || (mayBeNewTopic(error) && failures <= NEW_TOPIC_RETRIES),
    describeError: describeConsumerError,
  });
}

interface Batch {
  readonly batch: {
    readonly topic: string;
    readonly partition: number;
    readonly messages: readonly Delivered[];
  };
  resolveOffset(offset: string): void;
  heartbeat(): Promise<void>;
  commitOffsetsIfNecessary(offsets: unknown): Promise<void>;
  isRunning(): boolean;
  isStale(): boolean;
}

interface Delivered {
  readonly offset: string;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers?: Readonly<Record<string, unknown>>;
}

interface MemberListener {
  onJoined(): void;
  onCrash(): void;
}

/** One consumer in its group. */
class GroupMember {
  readonly #consumer: KafkaConsumer | ConfluentConsumer;
  readonly #queue: Queue;
  readonly #options: ConsumeOptions;
  /** Aborts when a heartbeat fails. Each partition finishes its current message, then the member rejoins. */
  #lost = new AbortController();

  constructor(consumer: KafkaConsumer | ConfluentConsumer, queue: Queue, work: ConsumeOptions) {
    this.#consumer = consumer;
    this.#queue = queue;
    this.#options = work;
  }

  async run({ onJoined, onCrash }: MemberListener): Promise<void> {
    const consumer = this.#consumer;
    const { signal, prefix, concurrency } = this.#options;
    const { promise: ended, resolve, reject } = Promise.withResolvers<void>();
    // Prevents an unhandled rejection before it is awaited below.
    ended.catch(() => {});
    // Confluent's client has no events: it logs errors and retries by itself.
    const isKafkaJs = !isConfluentConsumer(consumer);
    let hasCrashed = false;
    if (isKafkaJs) {
      consumer.on("consumer.crash", ({ payload }: { payload: { error: unknown } }) => {
        hasCrashed = true;
        onCrash();
        reject(payload.error);
      });
    }
    const stop = () => resolve();
    signal.addEventListener("abort", stop);
    if (signal.aborted) stop();
    try {
      await consumer.connect();
      if (!isKafkaJs) requireFromBeginning(consumer);
      await consumer.subscribe({ topic: prefix + this.#queue.topic, ...isKafkaJs && { fromBeginning: true } });
      const started = consumer.run({
        // Confluent's auto-commit is safe either way: it covers only resolved offsets.
        ...isKafkaJs && { autoCommit: false },
        eachBatchAutoResolve: false,
        partitionsConsumedConcurrently: concurrency,
        eachBatch: (batch: Batch) => this.#processBatch(batch),
      });
      // In kafkajs, run() also resolves if the consumer crashed while joining.
      await Promise.race([ended, started.then(() => hasCrashed || onJoined())]);
      await ended;
    } finally {
      signal.removeEventListener("abort", stop);
      await consumer.disconnect().catch(() => {});
    }
  }

  /** Processes one partition's batch in order and commits its offsets. */
  async #processBatch(given: Batch): Promise<void> {
    const lost = this.#lost;
    const { topic, partition, messages } = given.batch;
    let received: string | undefined;
    let committedAt = performance.now();
    const commit = async () => {
      if (received === undefined) return;
      const offset = `${BigInt(received) + 1n}`;
      received = undefined;
      committedAt = performance.now();
      if (isConfluentConsumer(this.#consumer)) await this.#consumer.commitOffsets([{ topic, partition, offset }]);
      else await given.commitOffsetsIfNecessary({ topics: [{ topic, partitions: [{ partition, offset }] }] });
    };
    for (const message of messages) {
      if (this.#options.signal.aborted || lost.signal.aborted || !given.isRunning() || given.isStale()) break;
      if (!await this.#process(message, given, lost)) break;
      received = message.offset;
      given.resolveOffset(received);
      if (performance.now() - committedAt >= COMMIT_EVERY_MS) await commit();
    }
    await commit();
    if (!lost.signal.aborted) return;
    if (this.#lost === lost) this.#lost = new AbortController();
    // Rethrowing the heartbeat's error makes the client rejoin. The partition's next owner gets the remaining messages.
    throw lost.signal.reason;
  }

  /** Processes a message while sending heartbeats. Returns whether its outcome was recorded. */
  async #process(message: Delivered, { heartbeat }: Batch, lost: AbortController): Promise<boolean> {
    const done = new AbortController();
    const beating = (async () => {
      while (!done.signal.aborted && !lost.signal.aborted) {
        await heartbeat().catch((error) => lost.abort(error));
        await systemClock.sleep(HEARTBEAT_EVERY_MS, done.signal);
      }
    })();
    const signal = AbortSignal.any([this.#options.signal, lost.signal]);
    try {
      return await receiveWithRetry(() => this.#options.receive(toIncomingMessage(message, this.#queue.topic)), signal);
    } finally {
      done.abort();
      await beating;
    }
  }
}

function isConfluentConsumer(consumer: KafkaConsumer | ConfluentConsumer): consumer is ConfluentConsumer {
  return isConfluent(consumer);
}

function toIncomingMessage({ key, value, headers: given }: Delivered, topic: string): IncomingMessage {
  const decoded = Object.entries(given ?? {}).map(([name, values]) => {
    const first: unknown = Array.isArray(values) ? values[0] : values;
    return [name, isInstance(first, Uint8Array) ? fieldText(first) : first];
  });
  const headers = fromKafkaHeaders(Object.fromEntries(decoded));
  const { [ID_HEADER]: id = null } = headers;
  return { topic, id, key: key ? fieldText(key) : null, headers, body: value ?? new Uint8Array() };
}
