import type { FailureCause } from "../../util/failure_policy.ts";
import { rejectUnknownOptions, requireName } from "../../util/validation.ts";
import type { Queue, Subscription } from "../../messaging/subscription.ts";
import { keepSubscribed, type SubscriptionStatus } from "../shared/retry.ts";
import type { ConfluentConsumer, KafkaConsumer } from "./batch_consumer.ts";
import { BatchMember } from "./batch_member.ts";
import { causeOf, describeConsumerError, mayBeNewTopic, rejectionOf } from "./errors.ts";
import { type ConsumeOptions, type GroupMember, UnusableConsumer } from "./member.ts";
import { isPlatformaticConsumer, type PlatformaticConsumer } from "./platformatic/consumer.ts";
import { PlatformaticMember } from "./platformatic/member.ts";
import { MetadataSource } from "./platformatic/metadata_source.ts";

/**
 * How often a starting consumer is replaced while Kafka may be creating its topic, or a host is silent. The waits in
 * between total 7.5 seconds.
 */
const STARTUP_RETRIES = 4;

type AnyConsumer = PlatformaticConsumer | KafkaConsumer | ConfluentConsumer;

/** Options of {@linkcode kafkaSubscription}. */
export interface KafkaSubscriptionOptions {
  /**
   * The prefix of Kafka topic names. Must match the publisher's. If consumers of one name use several prefixes in a
   * cluster, put it before each group's id too. Default: none.
   */
  readonly prefix?: string;
}

/**
 * Subscribes to Kafka, with one consumer group per topic, named after the consumer's queue and shared by its workers. A
 * new group starts at the earliest offset. Each partition is processed sequentially, so `concurrency` counts
 * partitions. Offsets are committed only for recorded messages. Heartbeats continue during slow handlers and database
 * outages. After a rebalance, messages past the committed offset are redelivered and deduplicated.
 *
 * A killed worker keeps its partitions until the client's `sessionTimeout` ends. If consumers of one name use different
 * prefixes in a cluster, create them with `groupId: prefix + groupId`.
 *
 * @param open creates a consumer of `@platformatic/kafka` for the group, without deserializers; called again after a
 * crash, or if it gets no reply
 * @throws {TypeError} for an unknown option or invalid prefix
 *
 * @example
 * ```ts no-run
 * import { Consumer as KafkaConsumer } from "@platformatic/kafka";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { kafkaSubscription } from "@owed/outbox/kafka";
 *
 * declare const billing: Consumer;
 * const kafka = { clientId: "billing", bootstrapBrokers: ["localhost:9092"] };
 * const subscription = kafkaSubscription((groupId) => new KafkaConsumer({ ...kafka, groupId }));
 * await runConsumer(billing, subscription);
 * ```
 */
export function kafkaSubscription(
  open: (groupId: string) => PlatformaticConsumer | KafkaConsumer | ConfluentConsumer,
  options?: KafkaSubscriptionOptions,
): Subscription;
/**
 * Subscribes in the same way with `kafkajs` or `@confluentinc/kafka-javascript`.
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
  options?: KafkaSubscriptionOptions,
): Subscription;
export function kafkaSubscription(
  open: (groupId: string) => AnyConsumer,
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
            onOutage: (cause) => onOutage?.(outages.set(queue, cause).values().find(Boolean) ?? null),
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

/** Consumes one queue until the signal aborts, replacing the Kafka consumer when it crashes. */
async function consumeQueue(
  open: (groupId: string) => AnyConsumer,
  queue: Queue,
  work: ConsumeOptions,
): Promise<void> {
  let isReplacingCrashed = false;
  const source = new MetadataSource(work.prefix + queue.topic);
  const consume = (status: SubscriptionStatus): Promise<void> =>
    memberFor(open(queue.name), queue, work, source).run({
      onJoined(): void {
        isReplacingCrashed = false;
        status.up();
      },
      onOutage: status.down,
      onCrash: () => void (isReplacingCrashed = true),
    });
  await keepSubscribed(consume, {
    broker: "Kafka",
    what: `topic "${work.prefix}${queue.topic}" of Kafka as group "${queue.name}"`,
    signal: work.signal,
    onReady: work.onReady,
    onOutage: work.onOutage,
    causeOf: causeOfOutage,
    // A consumer that crashes has connected and subscribed, so its setup works, even if it has yet to join its group.
    isTransient: (error, failures) =>
      isReplacingCrashed || (failures <= STARTUP_RETRIES && (mayBeNewTopic(error) || causeOf(error) === "noReply")),
    fatalReason: (error) => error instanceof UnusableConsumer ? error.message : undefined,
    describeError: describeConsumerError,
  });
}

/** What suspends one topic for a publisher, such as an offline partition, is an outage for that topic's consumer. */
function causeOfOutage(error: unknown): FailureCause {
  const cause = causeOf(error);
  return cause === "unknown" && rejectionOf(error)?.outcome === "deferred" ? "readOnly" : cause;
}

function memberFor(consumer: AnyConsumer, queue: Queue, work: ConsumeOptions, source: MetadataSource): GroupMember {
  if (isPlatformaticConsumer(consumer)) return new PlatformaticMember(consumer, queue, work, source);
  return new BatchMember(consumer, queue, work);
}
