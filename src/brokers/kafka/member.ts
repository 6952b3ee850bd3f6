/**
 * What the consumers of all Kafka clients have in common.
 * @module
 */
import { fieldText } from "../../messaging/content.ts";
import type { IncomingMessage, SubscriptionRunOptions } from "../../messaging/subscription.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { isInstance } from "../../util/realm.ts";
import { fromKafkaHeaders, ID_HEADER } from "./headers.ts";

export const COMMIT_EVERY_MS = 1000;
/** The id that Kafka gives as the leader of an offline partition. */
export const NO_LEADER = -1;

export interface ConsumeOptions extends SubscriptionRunOptions {
  readonly prefix: string;
  readonly receive: (message: IncomingMessage) => Promise<void>;
}

/** One client's consumer in its group. */
export interface GroupMember {
  /** Consumes until the signal aborts, or rejects if the consumer must be replaced. Either way, it is then closed. */
  run(listener: MemberListener): Promise<void>;
}

export interface MemberListener {
  /** The member receives messages, for the first time or after an outage. */
  onJoined(): void;
  /** The member cannot receive, and keeps trying. */
  onOutage(error: unknown): void;
  /** The member is about to reject, although it had reached the cluster and found its topic. */
  onCrash(): void;
}

/** A fault in the consumer's settings, which its replacement would have too. It ends the subscription. */
export class UnusableConsumer extends Error {}

/** The outage of a member that reads on without these partitions. */
export function offlineError(topic: string, partitions: readonly number[]): Error {
  const text = `topic "${topic}" has no leader for partition ${partitions.join(", ")}; start a node that has a replica`;
  return withFailureCause(new Error(text), "readOnly");
}

/** A record as a client hands it over. A repeated header has an array of values. */
export interface ReceivedRecord {
  readonly key?: Uint8Array | null | undefined;
  readonly value?: Uint8Array | null | undefined;
  readonly headers?: Readonly<Record<string, unknown>>;
}

/** @param topic without the prefix */
export function toIncomingMessage({ key, value, headers: given }: ReceivedRecord, topic: string): IncomingMessage {
  const decoded = Object.entries(given ?? {}).map(([name, values]) => {
    const first: unknown = Array.isArray(values) ? values[0] : values;
    return [name, isInstance(first, Uint8Array) ? fieldText(first) : first];
  });
  const headers = fromKafkaHeaders(Object.fromEntries(decoded));
  const { [ID_HEADER]: id = null } = headers;
  return { topic, id, key: key ? fieldText(key) : null, headers, body: value ?? new Uint8Array() };
}
