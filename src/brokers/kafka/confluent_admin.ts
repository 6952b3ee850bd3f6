import { allowsTopicCreation, countBrokers } from "./confluent.ts";
import type { KafkaProducer } from "./producer.ts";
import { type NewTopic, type PartitionNodes, throwFirst, type TopicAdmin } from "./topic_admin.ts";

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
  /** A dependent admin owns no connection, so it needs no `disconnect()`. */
  readonly #admins = new WeakMap<KafkaProducer, Promise<Admin>>();
  /** A request occupies one of Node's four worker threads until it ends, so requests take turns. */
  #latestRequest: Promise<unknown> = Promise.resolve();
  #createsTopics = false;

  constructor(withProducer: WithProducer) {
    this.#withProducer = withProducer;
  }

  async partitionsOf(topic: string): Promise<readonly PartitionNodes[]> {
    const [found] = await this.#ask((admin) => admin.fetchTopicMetadata({ topics: [topic], timeout: TIMEOUT_MS }));
    return found!.partitions;
  }

  countNodes(): Promise<number> {
    return this.#ask((_admin, producer) => countBrokers(producer, TIMEOUT_MS));
  }

  /** The client has no request for settings. */
  minInSyncOf(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  createsTopics(): boolean {
    return this.#createsTopics;
  }

  async create(topic: NewTopic): Promise<void> {
    await this.#ask((admin) => admin.createTopics({ topics: [topic], timeout: TIMEOUT_MS }).catch(throwFirst));
  }

  /** Resolves once no request is using the producer. */
  async untilIdle(): Promise<void> {
    await this.#latestRequest;
  }

  #ask<T>(request: (admin: Admin, producer: KafkaProducer) => Promise<T>): Promise<T> {
    return this.#withProducer((producer) => {
      this.#createsTopics = allowsTopicCreation(producer);
      const asking = this.#latestRequest.then(async () => request(await this.#adminOf(producer), producer));
      this.#latestRequest = asking.catch(() => {});
      return asking;
    });
  }

  #adminOf(producer: KafkaProducer): Promise<Admin> {
    if (!this.#admins.has(producer)) {
      const admin = (producer as KafkaProducer & { dependentAdmin(): Admin }).dependentAdmin();
      this.#admins.set(producer, admin.connect().then(() => admin));
    }
    return this.#admins.get(producer)!;
  }
}
