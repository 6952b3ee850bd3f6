/**
 * The client's `Admin` cannot be had from a producer. But both extend one class, whose symbols the package exports for
 * sending any request. owed does not import the package, so it finds them by their descriptions.
 * @module
 */
import { promisify } from "node:util";
import { checkMembers } from "../../../util/lost_guards.ts";
import { hasCode, rejectionOf } from "../errors.ts";
import { type NewTopic, type PartitionNodes, type Setting, TOPIC_RESOURCE, type TopicAdmin } from "../topic_admin.ts";
import { rootError } from "./errors.ts";

export const OPTIONS = "plt.kafka.base.options";
const GET_API = "plt.kafka.base.getApi";
const GET_CONNECTION = "plt.kafka.base.getBootstrapConnection";
const CREATE_TIMEOUT_MS = 5000;

interface Metadata {
  readonly brokers: ReadonlyMap<number, unknown>;
  readonly topics: ReadonlyMap<string, { readonly partitions: readonly PartitionNodes[] } | undefined>;
}

interface Client {
  metadata(options: object): Promise<Metadata>;
}

interface Settings {
  readonly results: readonly { readonly configs: readonly Setting[] }[];
}

/** Runs a request with the current producer, and rejects with the error that explains its failure. */
export type WithProducer = <T>(request: (producer: object) => Promise<T>) => Promise<T>;

/** Asks about topics over the connections of a producer of `@platformatic/kafka`. */
export class PlatformaticAdmin implements TopicAdmin {
  readonly #withProducer: WithProducer;
  readonly #createsTopics: boolean;
  readonly #sendsRequests: boolean;

  /** Returns undefined for a wrapper that has only the methods for sending. */
  static of(producer: object, withProducer: WithProducer): PlatformaticAdmin | undefined {
    return "metadata" in producer ? new PlatformaticAdmin(producer, withProducer) : undefined;
  }

  private constructor(producer: object, withProducer: WithProducer) {
    const members = [GET_API, GET_CONNECTION].map((name) => [`Symbol(${name})`, !!memberOf(producer, name)] as const);
    if ("initIdempotentProducer" in producer) {
      checkMembers("@platformatic/kafka", "a topic with unsafe settings is not refused", Object.fromEntries(members));
    }
    this.#withProducer = withProducer;
    this.#sendsRequests = members.every(([, isPresent]) => isPresent);
    const options = memberOf(producer, OPTIONS) as { autocreateTopics?: boolean } | undefined;
    this.#createsTopics = this.#sendsRequests && options?.autocreateTopics === true;
  }

  async partitionsOf(topic: string): Promise<readonly PartitionNodes[]> {
    // The client leaves out Kafka's internal topics, which take no messages anyway.
    return (await this.#metadata([topic])).topics.get(topic)?.partitions ?? [];
  }

  async countNodes(): Promise<number> {
    return (await this.#metadata([])).brokers.size;
  }

  async settingsOf(topic: string, names: readonly string[]): Promise<readonly Setting[]> {
    if (!this.#sendsRequests) return [];
    const resource = { resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: names };
    try {
      const [includeSynonyms, includeDocumentation] = [false, false];
      const reply = await this.#request("DescribeConfigs", [resource], includeSynonyms, includeDocumentation);
      return (reply as Settings).results[0]!.configs;
    } catch (error) {
      if (hasCode(error, "PLT_KFK_UNSUPPORTED_API")) return [];
      throw error;
    }
  }

  createsTopics(): boolean {
    return this.#createsTopics;
  }

  async create({ topic, replicationFactor, configEntries }: NewTopic): Promise<void> {
    const request = { name: topic, numPartitions: -1, replicationFactor, assignments: [], configs: configEntries };
    const validateOnly = false;
    await this.#request("CreateTopics", [request], CREATE_TIMEOUT_MS, validateOnly);
  }

  #metadata(topics: string[]): Promise<Metadata> {
    const options = { topics, autocreateTopics: false, forceUpdate: true };
    return this.#withProducer((producer) => {
      const client = producer as Client;
      // The client's retries get past a lost connection, but they would take seconds to find that a topic is missing.
      return client.metadata({ ...options, retries: 0 }).catch((error) => {
        if (rejectionOf(rootError(error))) throw error;
        return client.metadata(options);
      });
    });
  }

  /** Any node of a KRaft cluster answers these requests, or passes them on to the controller. */
  #request(name: string, ...args: unknown[]): Promise<unknown> {
    return this.#withProducer(async (producer) => {
      const call = (method: unknown, ...values: unknown[]): Promise<unknown> =>
        promisify(method as (...values: unknown[]) => void).call(producer, ...values as []);
      const api = await call(memberOf(producer, GET_API), name);
      return await call(api, await call(memberOf(producer, GET_CONNECTION)), ...args);
    });
  }
}

/** The value of an own or inherited property whose symbol has this description. */
export function memberOf(client: object, description: string): unknown {
  for (let owner: object | null = client; owner !== null; owner = Object.getPrototypeOf(owner)) {
    const symbol = Object.getOwnPropertySymbols(owner).find((one) => one.description === description);
    if (symbol) return Reflect.get(client, symbol);
  }
  return undefined;
}
