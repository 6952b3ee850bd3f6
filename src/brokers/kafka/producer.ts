import { beforeSending, withFailureCause } from "../../util/failure_policy.ts";
import { isError } from "../../util/realm.ts";
import { causeOf } from "./errors.ts";
import type { TopicAdmin } from "./topic_admin.ts";

/** The required part of a producer of `kafkajs` or `@confluentinc/kafka-javascript`. */
export interface KafkaProducer {
  /** Connects to the cluster. */
  connect(): Promise<void>;
  /** Sends messages to one topic. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  send(record: any): Promise<any>;
}

/** Creates an unconnected producer, which the broker connects, replaces if it becomes unusable, and disconnects. */
export type KafkaProducerFactory = () => KafkaProducer & { disconnect(): Promise<void> };

/** A message as `kafkajs` and Confluent's client take it. */
export interface KafkaRecord {
  readonly key: string | null;
  readonly value: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
}

/** Keeps a client's producer connected, and sends records with it. */
export interface ProducerConnection {
  /** Undefined if the producer cannot ask about topics. */
  readonly admin?: TopicAdmin | undefined;
  /** Returns one result per record: the client's error, or undefined for success. Throws if all of them failed. */
  send(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]>;
  /** What to add to the report of a rejection, if the client may be its cause. */
  adviceFor?(error: unknown): string | undefined;
  /**
   * Sends with a new producer from now on, which may ask another node. Call it only if there is a factory. Undefined if
   * the connection gets past such a node by itself.
   */
  replaceProducer?(): void;
  /** Disconnects the producers that the factory created. */
  close(): Promise<void>;
}

/** Whether a value has a producer's methods. */
export function isProducer(value: unknown): value is KafkaProducer {
  const { send, connect } = (value ?? {}) as Partial<KafkaProducer>;
  return typeof send === "function" && typeof connect === "function";
}

/** Calls the application's factory, and checks its result. */
export function createProducer(factory: KafkaProducerFactory): KafkaProducer {
  return checkedProducer(factory());
}

/** Throws unless a factory's result is a producer. */
export function checkedProducer(producer: unknown): KafkaProducer {
  if (isProducer(producer)) return producer;
  throw new TypeError("Cannot publish to Kafka: the function must return a producer, as in () => kafka.producer()");
}

/** Disconnects a producer that a factory created. */
export async function disconnect(producer: KafkaProducer): Promise<void> {
  await (producer as ReturnType<KafkaProducerFactory>).disconnect();
}

/** Marks the error of `connect()` or of a question about a topic, for which no message is to blame. */
export function notConnected(error: unknown): unknown {
  return isError(error) ? withFailureCause(error, beforeSending(causeOf(error))) : error;
}

/** The result for a record whose send threw. It is never undefined, which would mean success. */
export function failureFrom(thrown: unknown): unknown {
  return thrown ?? new Error("the client gave no reason");
}
