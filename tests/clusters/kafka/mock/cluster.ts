import { Kafka, logLevel, Partitioners, type Producer, type ProducerConfig } from "kafkajs";
import { type MockCluster, SESSION_TIMEOUT_MS, startMockCluster } from "../../../brokers/kafka/mock_cluster.ts";
import { HANG_LIMIT_MS, waitFor } from "../../../support/wait_for.ts";

export const UNKNOWN_TOPIC_OR_PARTITION = 3;
export const LEADER_NOT_AVAILABLE = 5;
export const NOT_ENOUGH_REPLICAS = 19;
export const TOPIC_AUTHORIZATION_FAILED = 29;

export const CONSUMER_TIMINGS = { sessionTimeout: SESSION_TIMEOUT_MS, heartbeatInterval: 500, maxWaitTimeInMs: 100 };

const PARTITIONS = [0, 1, 2];
const END = "end of partition";

export interface StoredRecord {
  readonly key: string | null;
  readonly value: string;
}

/** Three mock brokers, and `kafkajs` clients for them. */
export interface KafkaCluster extends MockCluster {
  readonly kafka: Kafka;
  /** Creates a producer, which is disconnected with the cluster. */
  producer(config?: ProducerConfig): Producer;
  /** Every record of the topic, in each partition's order. Call it once for a topic. */
  read(topic: string): Promise<StoredRecord[]>;
}

export async function startKafkaCluster(...topics: string[]): Promise<KafkaCluster> {
  const mock = await startMockCluster(PARTITIONS.length);
  for (const topic of topics) await mock.createTopic(topic);
  const kafka = new Kafka({
    brokers: mock.brokers,
    logLevel: logLevel.NOTHING,
    connectionTimeout: HANG_LIMIT_MS,
    retry: { retries: 2, initialRetryTime: 50 },
  });
  const producers: Producer[] = [];

  function producer(config?: ProducerConfig): Producer {
    producers.push(kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config }));
    return producers.at(-1)!;
  }

  /** Reads up to a marker in each partition, so that a missing record fails an assertion instead of a wait. */
  async function read(topic: string): Promise<StoredRecord[]> {
    const marker = producer();
    await marker.connect();
    await marker.send({ topic, messages: PARTITIONS.map((partition) => ({ partition, value: END })) });
    const records = new Map<string, StoredRecord>();
    const ended = new Set<number>();
    const reader = kafka.consumer({ groupId: crypto.randomUUID(), ...CONSUMER_TIMINGS });
    try {
      await reader.subscribe({ topic, fromBeginning: true });
      await reader.run({
        eachMessage({ partition, message: { offset, key, value } }) {
          if (String(value) === END) ended.add(partition);
          else records.set(`${partition}:${offset}`, { key: key && String(key), value: String(value) });
          return Promise.resolve();
        },
      });
      await waitFor(() => ended.size === PARTITIONS.length, { what: `the end of ${topic}` });
    } finally {
      await reader.disconnect();
    }
    return [...records.values()];
  }

  return {
    ...mock,
    kafka,
    producer,
    read,
    async [Symbol.asyncDispose]() {
      await Promise.all(producers.map((each) => each.disconnect()));
      await mock[Symbol.asyncDispose]();
    },
  };
}

export function range(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, n) => from + n);
}

/** The distinct numbers that the records hold, in ascending order. */
export function numbersIn(records: readonly StoredRecord[]): number[] {
  return [...new Set(records.map(({ value }) => Number(value)))].sort((a, b) => a - b);
}
