/** The supported Kafka clients behind one interface, so that each meets the same tests. */
import { createRequire } from "node:module";
import { Consumer, Producer } from "@platformatic/kafka";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { Subscription } from "../../../mod.ts";
import { type KafkaBroker, kafkaBroker, kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";
import type { BrokerFixture } from "../../brokers/suite.ts";
import { confluentClientPath } from "../../support/confluent.ts";

/** Options in the client's own terms. */
type Settings = Readonly<Record<string, unknown>>;

export interface ClientOptions {
  /** The prefix of topics and groups. */
  readonly prefix?: string;
  /** For both the producer and the consumers, such as credentials. */
  readonly connection?: Settings;
  readonly producer?: Settings;
  readonly consumer?: Settings;
  readonly acceptLoss?: boolean;
}

export interface KafkaClient {
  readonly id: "platformatic" | "kafkajs" | "confluent";
  readonly name: string;
  broker(brokers: string[], options?: ClientOptions): KafkaBroker;
  /** Its consumers notice a rebalance sooner than by default, which saves the tests' time. */
  subscription(brokers: string[], options?: ClientOptions): Subscription;
}

const HEARTBEAT_MS = 250;
/** The default of `kafkajs` is a second, which a busy machine can exceed. */
const CONNECT_MS = 10_000;

export const platformatic: KafkaClient = {
  id: "platformatic",
  name: "@platformatic/kafka",
  broker(bootstrapBrokers, { prefix = "", connection, producer, acceptLoss = false } = {}) {
    const options = { clientId: "test", bootstrapBrokers, autocreateTopics: true, ...connection, ...producer };
    return kafkaBroker(() => new Producer(options), { prefix, acceptLoss });
  },
  subscription(bootstrapBrokers, { prefix = "", connection, consumer } = {}) {
    const options = { clientId: "test", bootstrapBrokers, autocreateTopics: true, heartbeatInterval: HEARTBEAT_MS };
    const open = (group: string) => new Consumer({ ...options, groupId: prefix + group, ...connection, ...consumer });
    return kafkaSubscription(open, { prefix });
  },
};

export const kafkajs: KafkaClient = {
  id: "kafkajs",
  name: "kafkajs",
  broker(brokers, { prefix = "", connection, producer, acceptLoss = false } = {}) {
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: CONNECT_MS, ...connection });
    return kafkaBroker(() => kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...producer }), {
      prefix,
      acceptLoss,
      admin: () => kafka.admin(),
    });
  },
  subscription(brokers, { prefix = "", connection, consumer } = {}) {
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: CONNECT_MS, ...connection });
    const options = { heartbeatInterval: HEARTBEAT_MS, maxWaitTimeInMs: 200, ...consumer };
    return kafkaSubscription((group) => kafka.consumer({ groupId: prefix + group, ...options }), { prefix });
  },
};

/** Runs only on Node. Its settings are librdkafka's, such as `"sasl.username"`. */
export const confluent: KafkaClient = {
  id: "confluent",
  name: "Confluent's client",
  broker(brokers, { prefix = "", connection, producer, acceptLoss = false } = {}) {
    return kafkaBroker(() => confluentKafka(brokers).producer({ ...connection, ...producer }), { prefix, acceptLoss });
  },
  subscription(brokers, { prefix = "", connection, consumer } = {}) {
    const open = (group: string) =>
      confluentKafka(brokers).consumer({
        kafkaJS: { groupId: prefix + group, fromBeginning: true, heartbeatInterval: HEARTBEAT_MS },
        ...connection,
        ...consumer,
      });
    return kafkaSubscription(open, { prefix });
  },
};

const ignore = () => {};
/** Shared like an application's. A producer tells it why a login failed, unless its log level is NOTHING. */
const logger = {
  info: ignore,
  warn: ignore,
  error: ignore,
  debug: ignore,
  setLogLevel: ignore,
  namespace: () => logger,
};

function confluentKafka(brokers: string[]) {
  const { KafkaJS } = createRequire(import.meta.url)(confluentClientPath());
  return new KafkaJS.Kafka({ kafkaJS: { brokers, logger } });
}

export interface Place extends BrokerFixture {
  readonly prefix: string;
  /** The name in Kafka of `order.placed`, the default topic of `message()` and `worker()`. */
  readonly topic: string;
}

/** A broker and subscriptions whose topics and groups no other test uses. */
export function openPlace(client: KafkaClient, brokers: string[], options: ClientOptions = {}): Place {
  const { prefix = `${crypto.randomUUID().slice(0, 8)}.` } = options;
  const broker = client.broker(brokers, { ...options, prefix });
  return {
    prefix,
    topic: `${prefix}order.placed`,
    broker,
    subscription: () => Promise.resolve(client.subscription(brokers, { ...options, prefix })),
    [Symbol.asyncDispose]: () => broker.close(),
  };
}
