import { allowsTopicCreation, fetchMetadata, requireConnected } from "./confluent.ts";
import { UNKNOWN_TOPIC_OR_PARTITION } from "./errors.ts";
import type { KafkaProducer } from "./producer.ts";
import { type NewTopic, type PartitionNodes, type Setting, throwFirst, type TopicAdmin } from "./topic_admin.ts";

const TIMEOUT_MS = 5000;

interface Admin {
  connect(): Promise<void>;
  fetchTopicMetadata(
    options: { topics: string[]; timeout: number },
  ): Promise<readonly { readonly partitions: readonly PartitionNodes[] }[]>;
  createTopics(options: { topics: NewTopic[]; timeout: number }): Promise<unknown>;
}

/** Runs a request with the current producer, once that has connected. */
export type WithProducer = <T>(request: (producer: KafkaProducer) => Promise<T>) => Promise<T>;

/** Asks about topics over the connections of Confluent's producer. */
export class ConfluentAdmin implements TopicAdmin {
  readonly #withProducer: WithProducer;
  readonly #admins = new WeakMap<KafkaProducer, Admin>();
  readonly #existing = new Set<string>();
  /** A request occupies one of Node's four worker threads until it ends, so requests take turns. */
  #latestRequest: Promise<unknown> = Promise.resolve();
  #createsTopics = false;

  constructor(withProducer: WithProducer) {
    this.#withProducer = withProducer;
  }

  async partitionsOf(topic: string): Promise<readonly PartitionNodes[]> {
    const { brokers, topics } = await this.#ask((producer) => {
      // A request that names a missing topic can make Kafka create it.
      const mayCreate = this.#createsTopics && !this.#existing.has(topic);
      return fetchMetadata(producer, { ...mayCreate ? {} : { topic }, allTopics: mayCreate, timeout: TIMEOUT_MS });
    });
    const partitions = topics.find(({ name }) => name === topic)?.partitions ?? [];
    if (partitions.length > 0) {
      this.#existing.add(topic);
      return partitions.map(({ replicas, isrs }) => ({ replicas, isr: isrs }));
    }
    this.#existing.delete(topic);
    // On a single node, the send goes ahead and shows whether the topic is missing or forbidden.
    if (brokers.length > 1) return await this.askRandomNode(topic);
    throw Object.assign(new Error("the topic is unknown"), { code: UNKNOWN_TOPIC_OR_PARTITION });
  }

  /** The admin asks the controller, as which each reply of a KRaft cluster names a node at random. */
  async askRandomNode(topic: string): Promise<readonly PartitionNodes[]> {
    const [found] = await this.#askAdmin((admin) => admin.fetchTopicMetadata({ topics: [topic], timeout: TIMEOUT_MS }));
    return found!.partitions;
  }

  async countNodes(): Promise<number> {
    const { brokers } = await this.#ask((producer) =>
      fetchMetadata(producer, { allTopics: false, timeout: TIMEOUT_MS })
    );
    return brokers.length;
  }

  /** The client has no request for settings. */
  settingsOf(): Promise<readonly Setting[]> {
    return Promise.resolve([]);
  }

  createsTopics(): boolean {
    return this.#createsTopics;
  }

  async create(topic: NewTopic): Promise<void> {
    await this.#askAdmin((admin) => admin.createTopics({ topics: [topic], timeout: TIMEOUT_MS }).catch(throwFirst));
  }

  /** Resolves once no request is using the producer. */
  async untilIdle(): Promise<void> {
    await this.#latestRequest;
  }

  #ask<T>(request: (producer: KafkaProducer) => Promise<T>): Promise<T> {
    return this.#withProducer((producer) => {
      this.#createsTopics = allowsTopicCreation(producer);
      const asking = this.#latestRequest.then(() => request(producer));
      this.#latestRequest = asking.catch(() => {});
      return asking;
    });
  }

  /** A dependent admin owns no connection, so it needs no `disconnect()`. */
  #askAdmin<T>(request: (admin: Admin) => Promise<T>): Promise<T> {
    return this.#ask(async (producer) => {
      requireConnected(producer);
      let admin = this.#admins.get(producer);
      if (!admin) {
        admin = (producer as KafkaProducer & { dependentAdmin(): Admin }).dependentAdmin();
        await admin.connect();
        this.#admins.set(producer, admin);
      }
      return await request(admin);
    });
  }
}
