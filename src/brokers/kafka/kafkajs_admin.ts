import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { ClientsInUse } from "./clients_in_use.ts";
import { rejectionOf } from "./errors.ts";
import {
  type NewTopic,
  type PartitionNodes,
  type Setting,
  throwFirst,
  TOPIC_RESOURCE,
  type TopicAdmin,
} from "./topic_admin.ts";

/** The required part of an admin of `kafkajs`. */
export interface KafkaAdmin {
  /** Connects to the cluster. */
  connect(): Promise<void>;
  /** Disconnects. */
  disconnect(): Promise<void>;
  /** Lists the nodes. */
  describeCluster(): Promise<{ readonly brokers: readonly unknown[] }>;
  /** Lists the partitions of topics. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  fetchTopicMetadata(options: any): Promise<any>;
  /** Reads settings. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  describeConfigs(options: any): Promise<any>;
  /** Creates topics. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  createTopics(options: any): Promise<unknown>;
}

interface Session {
  readonly admin: KafkaAdmin;
  connecting?: Promise<void>;
}

/** Asks about topics with admins of `kafkajs`, whose producer reveals nothing about them. */
export class KafkaJsAdmin implements TopicAdmin {
  readonly #factory: () => KafkaAdmin;
  readonly #inUse = new ClientsInUse<Session>(disconnect);
  #session: Session | undefined;
  #isClosed = false;

  /** @throws {TypeError} unless `factory` returns an admin */
  constructor(factory: () => KafkaAdmin) {
    const admin = typeof factory === "function" ? factory() : undefined;
    if (typeof admin?.describeCluster !== "function") {
      throw new TypeError("Cannot publish to Kafka: admin must create an admin of kafkajs, as in () => kafka.admin()");
    }
    this.#factory = factory;
    this.#session = { admin };
  }

  partitionsOf(topic: string): Promise<readonly PartitionNodes[]> {
    return this.#ask(async (admin) => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions);
  }

  countNodes(): Promise<number> {
    return this.#ask(async (admin) => (await admin.describeCluster()).brokers.length);
  }

  async settingsOf(topic: string, names: readonly string[]): Promise<readonly Setting[]> {
    const request = { resources: [{ type: TOPIC_RESOURCE, name: topic, configNames: names }] };
    const { resources } = await this.#ask((admin) => admin.describeConfigs({ ...request, includeSynonyms: false }));
    const entries: { configName: string; configValue: string | null }[] = resources[0].configEntries;
    return entries.map(({ configName, configValue }) => ({ name: configName, value: configValue }));
  }

  /** The producer's `allowAutoTopicCreation` cannot be read, and is on by default. */
  createsTopics(): boolean {
    return true;
  }

  async create(topic: NewTopic): Promise<void> {
    await this.#ask((admin) => admin.createTopics({ topics: [topic], waitForLeaders: false }).catch(throwFirst));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#session && disconnect(this.#session), this.#inUse.closeRetired()]);
  }

  /** An admin is replaced after any failure but Kafka's answer about a topic, because it may stay with a frozen host. */
  async #ask<T>(request: (admin: KafkaAdmin) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error("the broker is closed");
    const session = this.#session ??= { admin: this.#factory() };
    const asking = this.#inUse.use(session, async () => {
      await (session.connecting ??= session.admin.connect());
      return await request(session.admin);
    });
    try {
      return await replyWithin(timeouts.silenceMs, "a request about a topic", asking);
    } catch (error) {
      if (!rejectionOf(error) && session === this.#session) {
        this.#session = undefined;
        this.#inUse.retire(session);
      }
      throw error;
    }
  }
}

async function disconnect({ admin, connecting }: Session): Promise<void> {
  await connecting?.catch(() => {});
  await admin.disconnect();
}
