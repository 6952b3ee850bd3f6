/**
 * Confluent's client imitates `kafkajs`, but takes `acks` and `fromBeginning` only at construction. The adapters
 * cannot set them, so they verify them.
 * @module
 */
import { checkMembers } from "../../util/lost_guards.ts";
import type { LossRisk } from "../shared/loss_guard.ts";

/** The members that identify a Confluent producer or consumer and expose its settings. */
interface ConfluentClient {
  dependentAdmin?: unknown;
  _getInternalClient?(): InternalClient | null;
}

interface InternalClient {
  readonly globalConfig?: Readonly<Record<string, unknown>>;
  isConnected(): boolean;
  getMetadata(options: MetadataOptions, callback: (error: unknown, metadata: Metadata) => void): void;
}

interface MetadataOptions {
  readonly topic?: string;
  readonly allTopics: boolean;
  /** In milliseconds. */
  readonly timeout: number;
}

/** A topic that is missing or forbidden has no partitions. */
interface Metadata {
  readonly brokers: readonly unknown[];
  readonly topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly replicas: readonly number[]; readonly isrs: readonly number[] }[];
  }[];
}

/** Whether a producer or consumer comes from `@confluentinc/kafka-javascript`. */
export function isConfluent(client: object): client is ConfluentClient {
  return typeof (client as ConfluentClient).dependentAdmin === "function";
}

/** The risk of a connected producer that would confirm a message before it is replicated. */
export function acksRiskOf(producer: object): LossRisk | undefined {
  for (const name of ["acks", "request.required.acks"]) {
    const acks = String(settingsOf(producer)?.[name] ?? "all");
    if (acks === "all" || acks === "-1") continue;
    return { reason: `the producer has ${name}: ${acks}`, remedy: "create it with acks: -1" };
  }
  return undefined;
}

/** Whether a connected producer makes Kafka create a missing topic. */
export function allowsTopicCreation(producer: object): boolean {
  return String(settingsOf(producer)?.["allow.auto.create.topics"]) !== "false";
}

/** Throws unless the producer is connected. Its admin crashes the process if it is used after `disconnect()`. */
export function requireConnected(producer: object): InternalClient {
  const internal = (producer as ConfluentClient)._getInternalClient?.();
  if (internal?.isConnected()) return internal;
  throw new Error("the producer has not connected yet, or has been disconnected");
}

/** Unlike the client's admin, this lists the nodes, needs no controller, and may overlap with `disconnect()`. */
export function fetchMetadata(producer: object, options: MetadataOptions): Promise<Metadata> {
  return new Promise((resolve, reject) => {
    requireConnected(producer).getMetadata(options, (error, metadata) => error ? reject(error) : resolve(metadata));
  });
}

/** Throws if a connected consumer would skip the messages published before its first commit. */
export function requireFromBeginning(consumer: object): void {
  const settings = settingsOf(consumer);
  if (!settings || ["earliest", "smallest", "beginning"].includes(String(settings["auto.offset.reset"]))) return;
  throw new Error(
    "the consumer would skip existing messages; create it with { kafkaJS: { groupId, fromBeginning: true } }",
  );
}

/** Reports a Confluent client whose settings cannot be read. It has no public accessor for them. */
export function checkPrivateMembers(client: object): void {
  if (!isConfluent(client)) return;
  // There is no internal client before connect().
  const internal = client._getInternalClient?.();
  checkMembers("@confluentinc/kafka-javascript", "acks and fromBeginning settings that lose messages are not refused", {
    "_getInternalClient": typeof client._getInternalClient === "function",
    "Client.globalConfig": !internal || internal.globalConfig !== undefined,
  });
}

function settingsOf(client: ConfluentClient): Readonly<Record<string, unknown>> | undefined {
  checkPrivateMembers(client);
  return client._getInternalClient?.()?.globalConfig;
}
