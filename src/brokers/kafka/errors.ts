import type { FailureCause } from "../../util/failure_policy.ts";
import { causeIn, causesOf, type CauseTable } from "../shared/causes.ts";
import { describeClientError } from "../shared/errors.ts";

/** A produce error that does not affect the whole connection. */
export type Rejection =
  & {
    readonly type: string;
    readonly code: number;
    readonly reason: string;
    /** Whether a node that is cut off from its cluster can be the cause. */
    readonly dependsOnNode?: boolean;
  }
  & (
    | { readonly scope: "message"; readonly outcome: "tooLarge" | "dead" | "failed" }
    | { readonly scope: "topic"; readonly outcome: "failed" | "deferred" }
  );

/** The client was used before it connected, after it disconnected, or was connected twice. */
export const WRONG_STATE = -172;
/** An idempotent producer lost its sequence and accepts no more messages. */
export const FATAL = -150;

export const UNKNOWN_TOPIC_OR_PARTITION = 3;
export const LEADER_NOT_AVAILABLE = 5;
const INVALID_TOPIC_EXCEPTION = 17;
const INCONSISTENT_GROUP_PROTOCOL = 23;
export const TOPIC_AUTHORIZATION_FAILED = 29;
const GROUP_AUTHORIZATION_FAILED = 30;
const CLUSTER_AUTHORIZATION_FAILED = 31;
export const TOPIC_ALREADY_EXISTS = 36;
export const INVALID_REPLICATION_FACTOR = 38;
const INVALID_CONFIG = 40;
const POLICY_VIOLATION = 44;

// Names are those of kafkajs; Confluent's client has the same codes. Negative codes are local to librdkafka.
const REJECTIONS: readonly Rejection[] = [
  ...message("tooLarge", "it is too large", { MESSAGE_TOO_LARGE: 10, RECORD_LIST_TOO_LARGE: 18 }),
  ...message("dead", "the record is invalid; check the topic's schema, and set a key if it is compacted", {
    INVALID_RECORD: 87,
  }),
  ...message("failed", "the record was damaged in transit, or has no key for a compacted topic", {
    CORRUPT_MESSAGE: 2,
  }),
  ...message("failed", "another record in its batch is invalid", { INVALID_DIFFERENT_RECORD: -138 }),
  ...message("failed", "it violates a policy of the cluster", { POLICY_VIOLATION }),
  ...topic("failed", "it is not there; create it", { UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC: -188 }),
  ...topic("failed", "Kafka takes no such name: letters, digits, dots, underscores and hyphens, 249 at most", {
    INVALID_TOPIC_EXCEPTION,
  }),
  ...topic("failed", "this user may not write to it", { TOPIC_AUTHORIZATION_FAILED }),
  ...topic("deferred", "its message format is too old; raise message.format.version", {
    UNSUPPORTED_FOR_MESSAGE_FORMAT: 43,
  }),
  ...topic("deferred", "it does not support the producer's compression codec", { UNSUPPORTED_COMPRESSION_TYPE: 76 }),
  // The client stamps records when it sends them, so no single message is at fault.
  ...topic("deferred", "the timestamp is out of range; check this machine's clock", { INVALID_TIMESTAMP: 32 }),
  ...node("too few replicas are in sync", {
    REQUEST_TIMED_OUT: 7,
    NOT_ENOUGH_REPLICAS: 19,
    NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  }),
  ...node("a partition is offline or is changing its leader", {
    LEADER_NOT_AVAILABLE,
    NOT_LEADER_FOR_PARTITION: 6,
    REPLICA_NOT_AVAILABLE: 9,
    KAFKA_STORAGE_ERROR: 56,
    FENCED_LEADER_EPOCH: 74,
    UNKNOWN_LEADER_EPOCH: 75,
    UNKNOWN_TOPIC_ID: 100,
    UNKNOWN_PARTITION: -190,
  }),
];

function message(outcome: "tooLarge" | "dead" | "failed", reason: string, codes: Record<string, number>): Rejection[] {
  return Object.entries(codes).map(([type, code]) => ({ scope: "message", outcome, reason, type, code }));
}

function topic(outcome: "failed" | "deferred", reason: string, codes: Record<string, number>): Rejection[] {
  return Object.entries(codes).map(([type, code]) => ({ scope: "topic", outcome, reason, type, code }));
}

function node(reason: string, codes: Record<string, number>): Rejection[] {
  return topic("deferred", reason, codes).map((rejection) => ({ ...rejection, dependsOnNode: true }));
}

/** Classifies a produce error. Returns undefined for connection errors and unknown ones. */
export function rejectionOf(error: unknown): Rejection | undefined {
  for (const cause of causesOf(error)) {
    // DOMException has numeric codes of its own.
    if (cause instanceof DOMException) continue;
    const found = REJECTIONS.find(({ type, code }) => cause.type === type || cause.code === code);
    if (found) return found;
  }
  return undefined;
}

/** Whether Kafka can give this error for one of the topics in a request for metadata. */
export function isMetadataError(error: unknown): boolean {
  const code = rejectionOf(error)?.code;
  return code === UNKNOWN_TOPIC_OR_PARTITION || code === LEADER_NOT_AVAILABLE || code === INVALID_TOPIC_EXCEPTION ||
    code === TOPIC_AUTHORIZATION_FAILED;
}

/** Whether a consumer's topic is missing, forbidden or has an invalid name, or its group is forbidden. */
export function isUnusableTopicOrGroup(error: unknown): boolean {
  return hasCode(error, GROUP_AUTHORIZATION_FAILED) ||
    (isMetadataError(error) && !hasCode(error, LEADER_NOT_AVAILABLE));
}

/** Whether Kafka gives this error while it creates a topic: as unknown at first, and then without a leader. */
export function mayBeNewTopic(error: unknown): boolean {
  return hasCode(error, UNKNOWN_TOPIC_OR_PARTITION) || hasCode(error, LEADER_NOT_AVAILABLE);
}

/** Whether the cluster's permissions or policy do not let this user create a topic. */
export function isCreationRefused(error: unknown): boolean {
  return [TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED, INVALID_CONFIG, POLICY_VIOLATION]
    .some((code) => hasCode(error, code));
}

// Kafka's error codes, librdkafka's negative ones, and the error classes of kafkajs.
const CAUSES: CauseTable = [
  // kafkajs gives every error during a login the class of a wrong password, and keeps only its text.
  ["connectionLost", /authentication failed: (Closed connection|Connection error|Not connected)/],
  ["noReply", /authentication failed: (Connection timeout|Request .* timed out)/],
  // When connecting fails, Confluent's client replaces the code with -1, so only the text is left.
  ["credentialsRejected", /Error (58|-169) |SASLAuthentication|Error -1 authentication failure/],
  ["misconfigured", /Error (3|23|29|30|31|33|34|35|53) |cannot reconnect|broker is closed|compression not implemented/],
  ["readOnly", /Error (8|14|15|16|41) /],
  ["full", /Error -184 /],
  // librdkafka times a message out while it has no connection, and retries it by itself otherwise.
  ["unreachable", /Error (-187|-192|-193|-195|-181) |Connection timeout|has not connected yet|BrokerNotFound/],
  ["connectionLost", /Error 13 |Closed connection/],
  ["noReply", /Error -185 |RequestTimeoutError/],
  // kafkajs counts as connected to a host that never answered its first request, and then fails with this text.
  ["noReply", /Broker not connected/],
];

/** Maps an error that concerns no single message or topic to its cause. */
export function causeOf(error: unknown): FailureCause {
  return causeIn(CAUSES, error);
}

/** Whether the error or one of its causes has the code. */
export function hasCode(error: unknown, code: number | string): boolean {
  return causesOf(error).some((cause) => cause.code === code);
}

/** Formats a consumer's error, with the fix where one is known. */
export function describeConsumerError(error: unknown): string {
  if (hasCode(error, UNKNOWN_TOPIC_OR_PARTITION)) {
    return `${describeClientError(error)}; create the topic, unless Kafka is creating it`;
  }
  if (hasCode(error, INCONSISTENT_GROUP_PROTOCOL)) {
    return "the group's other members use another assigner, probably that of another client; stop them first";
  }
  // kafkajs discards the reason, which may also be an outage.
  if (causesOf(error).some(({ name }) => name === "KafkaJSGroupCoordinatorNotFound")) {
    return `${describeClientError(error)}; if the cluster is up, check that this user may use the group`;
  }
  for (const cause of causesOf(error)) {
    const codec = /(\w+) compression not implemented/.exec(String(cause.message))?.[1];
    if (codec === undefined) continue;
    return `the topic has ${codec}-compressed messages, and kafkajs has no ${codec} codec; register one in ` +
      `CompressionCodecs, or use @confluentinc/kafka-javascript or @platformatic/kafka`;
  }
  return describeClientError(error);
}
