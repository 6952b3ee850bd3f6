import { Buffer } from "node:buffer";
import { rejectUnknownOptions, requireInteger, requireName } from "../../util/validation.ts";
import type { Broker, OutgoingMessage, SendOptions } from "../../messaging/broker.ts";
import { LossGuard, type LossOptions } from "../shared/loss_guard.ts";
import { SendBatcher } from "../shared/send_batcher.ts";
import { ID_HEADER, toKafkaHeaders } from "./headers.ts";
import { tooLarge, unavailable } from "../shared/errors.ts";
import { TopicUnavailable } from "../../errors.ts";
import { PermanentFailure } from "../../retry/control_errors.ts";
import { causeOf, rejectionOf } from "./errors.ts";
import { isConfluent } from "./confluent.ts";
import { ConfluentConnection } from "./confluent_connection.ts";
import { type KafkaAdmin, KafkaJsAdmin } from "./kafkajs_admin.ts";
import { KafkaJsConnection } from "./kafkajs_connection.ts";
import {
  isPlatformaticProducer,
  PlatformaticConnection,
  type PlatformaticProducer,
} from "./platformatic/connection.ts";
import {
  checkedProducer,
  failureFrom,
  isProducer,
  type KafkaProducer,
  type KafkaProducerFactory,
  type KafkaRecord,
  type ProducerConnection,
} from "./producer.ts";
import { ReplicationGuard } from "./replication_guard.ts";
import { TopicStalls } from "./topic_stalls.ts";

/** A Kafka broker that owns the clients that it has created. */
export interface KafkaBroker extends Broker, AsyncDisposable {
  /** Disconnects those clients. Later sends fail with `BrokerUnavailable`. */
  close(): Promise<void>;
}

/** Options of {@linkcode kafkaBroker}. */
export interface KafkaBrokerOptions extends LossOptions {
  /** The prefix of Kafka topic names. Default: none. */
  readonly prefix?: string;
  /** The name used in errors, logs and the publisher's default key. Default `"kafka"`. */
  readonly name?: string;
  /**
   * The maximum uncompressed batch size in bytes. Keep it below the broker's `message.max.bytes`, which applies per
   * batch. A batch rejected as too large is split and resent. Default 900,000.
   */
  readonly maxBatchBytes?: number;
  /**
   * Creates an unconnected admin of `kafkajs`, whose producer cannot see how a topic is replicated. The broker checks
   * topics with it, creates the missing ones on a cluster, and disconnects it. Default: the producer's own connections
   * are used, or with `kafkajs` a warning says that topics are not checked.
   */
  readonly admin?: () => KafkaAdmin;
}

type ProducerSource = KafkaProducer | KafkaProducerFactory | PlatformaticProducer | (() => PlatformaticProducer);

/** The estimated size of a record's headers and framing. */
const OVERHEAD_BYTES = 600;

const WITHOUT_ADMIN = "this producer cannot ask; with kafkajs, pass { admin: () => kafka.admin() } to kafkaBroker";

/**
 * Publishes to Kafka. The message key is the partition key, which keeps an aggregate's events in order. A message is
 * confirmed when all in-sync replicas have it (`acks: -1`). A compacted topic is refused with `TopicUnavailable`. On a
 * cluster, so is a topic with one replica, `min.insync.replicas=1` or unclean leader election, and one that the
 * producer would create on demand gets three replicas, of which a write needs two. Messages sent while a batch is in
 * flight form the next batch. An oversized or invalid message is dead, without affecting the rest of its batch.
 * Binary-mode CloudEvents use the Kafka binding: `ce_` headers with plain text values.
 *
 * @param producer a function that creates a producer of `@platformatic/kafka` without serializers. The broker closes
 * it, and replaces it if a topic makes no progress. Or such a producer itself, which the caller must close
 * @throws {TypeError | RangeError} for an invalid option, or a producer with serializers
 *
 * @example
 * ```ts no-run
 * import { Producer } from "@platformatic/kafka";
 * import { event, publish } from "@owed/outbox";
 * import { kafkaBroker } from "@owed/outbox/kafka";
 *
 * const OrderPlaced = event<{ orderId: number }>("order.placed", { key: ({ orderId }) => `order-${orderId}` });
 * const broker = kafkaBroker(() => new Producer({ clientId: "shop", bootstrapBrokers: ["localhost:9092"] }));
 * const publisher = publish(broker, OrderPlaced);
 * console.log(publisher.key); // publish.kafka
 * // After the relay has stopped:
 * await broker.close();
 * ```
 */
export function kafkaBroker(
  producer: PlatformaticProducer | (() => PlatformaticProducer),
  options?: KafkaBrokerOptions,
): KafkaBroker;
/**
 * Publishes in the same way with `kafkajs` or `@confluentinc/kafka-javascript`, on producers that the broker creates
 * and closes. Prefer this form to the next, because a producer can become unusable: Confluent's after a failed
 * `connect()`, and that of `kafkajs` when one of its topics is deleted or forbidden, or its first host is frozen or
 * cut off. For that last case, list another host first each time, as the guide to brokers does.
 *
 * @throws {TypeError | RangeError} for an invalid option, if `create` returns no producer, or for an idempotent one of
 * `kafkajs`, which can lose messages
 *
 * @example
 * ```ts no-run
 * import { Kafka } from "kafkajs";
 * import { kafkaBroker } from "@owed/outbox/kafka";
 *
 * const kafka = new Kafka({ brokers: ["localhost:9092"] });
 * const broker = kafkaBroker(() => kafka.producer(), { admin: () => kafka.admin() });
 * // After the relay has stopped:
 * await broker.close();
 * ```
 */
export function kafkaBroker(create: KafkaProducerFactory, options?: KafkaBrokerOptions): KafkaBroker;
/**
 * Publishes with one producer of `kafkajs` or `@confluentinc/kafka-javascript`, which the broker cannot replace.
 *
 * @param producer connected on first send; the caller must disconnect it, and close a broker that has an `admin`
 * @throws {TypeError | RangeError} for an invalid option, or an idempotent producer of `kafkajs`
 *
 * @example
 * ```ts no-run
 * import { Kafka } from "kafkajs";
 * import { kafkaBroker } from "@owed/outbox/kafka";
 *
 * const producer = new Kafka({ brokers: ["localhost:9092"] }).producer();
 * const broker = kafkaBroker(producer);
 * // After the relay has stopped:
 * await producer.disconnect();
 * ```
 */
export function kafkaBroker(producer: KafkaProducer, options?: KafkaBrokerOptions): KafkaBroker;
export function kafkaBroker(producer: ProducerSource, options: KafkaBrokerOptions = {}): KafkaBroker {
  if (!isProducer(producer) && !isPlatformaticProducer(producer) && typeof producer !== "function") {
    throw new TypeError(
      "Cannot publish to Kafka: the first argument must be a producer, with connect() and send(), or one of " +
        "@platformatic/kafka, or a function that creates one",
    );
  }
  rejectUnknownOptions(options, ["prefix", "name", "maxBatchBytes", "admin", "acceptLoss"], "publish to Kafka");
  const { prefix = "", name = "kafka", maxBatchBytes = 900_000 } = options;
  if (prefix !== "") requireName(prefix, "publish to Kafka", "the prefix");
  requireName(name, "publish to Kafka", "the broker's name");
  requireInteger(maxBatchBytes, 1000, 2 ** 31 - 1, "maxBatchBytes of a Kafka broker");
  const guard = new LossGuard(name, options, "publish to Kafka");
  const sender = new Sender(producer, { name, prefix, admin: options.admin }, guard);
  const topics = new Map<string, SendBatcher<OutgoingMessage>>();
  return {
    name,
    close: () => sender.close(),
    [Symbol.asyncDispose]: () => sender.close(),
    async send(message: OutgoingMessage, { signal }: SendOptions) {
      signal.throwIfAborted();
      const { topic } = message;
      let batcher = topics.get(topic);
      if (!batcher) {
        const weigh = ({ body }: OutgoingMessage) => body.length + OVERHEAD_BYTES;
        batcher = new SendBatcher((messages) => sender.send(topic, messages), weigh, maxBatchBytes);
        topics.set(topic, batcher);
      }
      await batcher.add(message, signal);
    },
  };
}

function isFactory(source: ProducerSource): source is KafkaProducerFactory | (() => PlatformaticProducer) {
  return typeof source === "function" && !isProducer(source);
}

function connectionFor(source: ProducerSource, name: string, guard: LossGuard): ProducerConnection {
  // Reports a faulty factory at startup. No client opens anything before it is used.
  const first = isFactory(source) ? source() : source;
  if (isPlatformaticProducer(first)) {
    return new PlatformaticConnection(first, isFactory(source) ? source as () => PlatformaticProducer : undefined);
  }
  const producer = checkedProducer(first);
  const factory = isFactory(source) ? source as KafkaProducerFactory : undefined;
  if (isConfluent(producer)) return new ConfluentConnection(producer, factory, name, guard);
  return new KafkaJsConnection(producer, factory, name, guard);
}

interface SenderOptions {
  readonly name: string;
  readonly prefix: string;
  readonly admin: (() => KafkaAdmin) | undefined;
}

class Sender {
  readonly #connection: ProducerConnection;
  readonly #guard: LossGuard;
  readonly #ownAdmin: KafkaJsAdmin | undefined;
  /** Undefined if loss is accepted, or no client can ask about topics. */
  readonly #replication: ReplicationGuard | undefined;
  /** Undefined if the producer cannot or need not be replaced. */
  readonly #stalls: TopicStalls | undefined;
  readonly #name: string;
  readonly #prefix: string;
  #isClosed = false;

  constructor(source: ProducerSource, { name, prefix, admin }: SenderOptions, guard: LossGuard) {
    this.#connection = connectionFor(source, name, guard);
    this.#guard = guard;
    if (admin !== undefined) this.#ownAdmin = new KafkaJsAdmin(admin);
    const topics = this.#ownAdmin ?? this.#connection.admin;
    if (topics && !guard.acceptsLoss) this.#replication = new ReplicationGuard(topics, guard);
    if (isFactory(source) && this.#connection.replaceProducer) this.#stalls = new TopicStalls(name);
    this.#name = name;
    this.#prefix = prefix;
  }

  /** Returns one result per message: an error, or undefined for success. */
  async send(topic: string, messages: readonly OutgoingMessage[]): Promise<readonly unknown[]> {
    const errors = await this.#sendAndIsolate(this.#prefix + topic, messages);
    return errors.map((error, i) => error === undefined ? undefined : this.#failureOf(messages[i]!, error));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#connection.close(), this.#ownAdmin?.close()]);
  }

  /** Kafka rejects a whole batch for one bad record, so this resends rejected records in halves to isolate it. */
  async #sendAndIsolate(topic: string, messages: readonly OutgoingMessage[]): Promise<readonly unknown[]> {
    const errors = [...await this.#sendRecords(topic, messages.map(recordOf))];
    if (messages.length === 1) return errors;
    const rejected = [...errors.keys()].filter((i) => isAboutMessage(errors[i]));
    const middle = Math.ceil(rejected.length / 2);
    for (const half of [rejected.slice(0, middle), rejected.slice(middle)]) {
      if (half.length === 0) continue;
      // After a failure of the topic or connection, fail the rest too, so that they do not overtake earlier messages.
      const wider = errors.find((error) => error !== undefined && !isAboutMessage(error));
      const results = wider ? half.map(() => wider) : await this.#sendAndIsolate(topic, half.map((i) => messages[i]!));
      for (const [n, i] of half.entries()) errors[i] = results[n];
    }
    return errors;
  }

  async #sendRecords(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    const since = performance.now();
    const errors = await this.#sendIfSafe(topic, records).catch((error) => records.map(() => failureFrom(error)));
    try {
      if (!this.#isClosed && this.#stalls?.record(topic, errors, since)) this.#connection.replaceProducer!();
      return errors;
    } catch (factoryError) {
      return errors.map((error) => error && failureFrom(factoryError));
    }
  }

  async #sendIfSafe(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    this.#requireOpen();
    if (!this.#replication) {
      if (!this.#guard.acceptsLoss) this.#guard.skip("check how topics are replicated", WITHOUT_ADMIN);
      return await this.#connection.send(topic, records);
    }
    return await this.#replication.around(topic, () => {
      this.#requireOpen();
      return this.#connection.send(topic, records);
    });
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new Error("the broker is closed");
  }

  #failureOf(message: OutgoingMessage, error: unknown): Error {
    const rejection = rejectionOf(error);
    if (!rejection) return unavailable(this.#name, causeOf(error), "the message was not confirmed", error);
    const topic = this.#prefix + message.topic;
    const advice = this.#connection.adviceFor?.(error);
    const reason = `${rejection.reason} (${rejection.type})${advice ? `. ${advice}` : ""}`;
    const text = `Cannot publish event ${message.id} to topic "${topic}" of ${this.#name}: ${reason}`;
    switch (rejection.outcome) {
      case "tooLarge":
        return tooLarge(message, this.#name, "less (max.message.bytes of the topic)");
      case "dead":
        return new PermanentFailure(text);
      case "failed":
        return new Error(text);
      case "deferred":
        return new TopicUnavailable(this.#name, topic, reason, error);
    }
  }
}

function isAboutMessage(error: unknown): boolean {
  return rejectionOf(error)?.scope === "message";
}

function recordOf({ id, key, contentType, headers, body }: OutgoingMessage): KafkaRecord {
  return {
    key,
    value: Buffer.from(body.buffer, body.byteOffset, body.byteLength),
    headers: { ...toKafkaHeaders(headers), "content-type": contentType, [ID_HEADER]: id },
  };
}
