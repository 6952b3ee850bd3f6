import { type Mutant, mutantsOf } from "./mutant.ts";

const LEADERS = "tests/clusters/kafka/mock/leader_change.test.ts";
const TOPICS = "tests/clusters/kafka/mock/topic_errors.test.ts";
const LOGIN = "tests/brokers/kafka/login.test.ts";
const REPLICATION = "tests/core/publishing/kafka_replication.test.ts";
const STALLS = "tests/core/publishing/kafka_stalls.test.ts";
const SILENT_HOST = "tests/clusters/kafka/silent_host.slow.test.ts";
const SINGLE_NODE = "tests/clusters/kafka/single_node_platformatic.slow.test.ts";

/** The safeguards against lossy topics, stalls and the faults of `kafkajs`, and the log of deleted messages. */
export const kafkaMutants: readonly Mutant[] = [
  ...mutantsOf("src/brokers/kafka/replication_guard.ts", REPLICATION, [
    ["a Kafka topic needs two replicas", "replicas.length < SAFE_COPIES", "false", "can have a message alone"],
    ["a Kafka write needs two replicas", "Number(value) < SAFE_COPIES", "false", "can have a message alone"],
    ["a Kafka leader must be in sync", 'value === "true"', "false", "unclean leader election"],
    ["a compacted Kafka topic is refused", 'value.includes("compact")', "false", "if it is compacted"],
    ["a single Kafka node need not report settings", "if (!this.#isCluster) {", "if (false) {", "cannot report"],
    ["a Kafka topic's settings are read again", "< settingsLastMs", "< Infinity", "looked up again"],
    ["Kafka's replicas are checked after a send", 'basis === "replicasInSync"', "false", "its replicas in sync"],
    ["a new Kafka topic gets three replicas", "SAFE_COPIES + 1, ", "", "up to three replicas"],
  ]),
  ...mutantsOf("src/brokers/kafka/broker.ts", STALLS, [
    ["a stalled Kafka producer is replaced", "this.#connection.replaceProducer!();", ";", "once a topic has stalled"],
  ]),
  ...mutantsOf("src/brokers/kafka/clients_in_use.ts", STALLS, [
    ["a replaced Kafka producer finishes its sends", "this.#requests.has(client)", "false", "stays open"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_confirms.ts", LEADERS, [
    ["kafkajs's skipped records are resent", "!isStored(record, observation)", "false", "when a leader moves"],
    ["a keyless record's partition may change", "partitions.size === 1 && ", "", "every keyless message"],
    ["a retry without a result confirms nothing", "assignments.length === 1", "true", "returns no result"],
    ["unseen tries confirm no batch", "assignments.length === 1", "assignments.length <= 1", "a wrapper split"],
    ["unseen tries end batching", "if (this.#seesTries) return", "return", "copies the messages"],
    ["batching does not resume", "this.#seesTries !== false && ", "", "a wrapper split"],
    ["a wrapper's reduce is not a try", "? partitions : undefined", "? partitions : partitions", "copies the messages"],
    ["a key's records are resent in turn", "if (record.key !== null)", "if (false)", "keeps each key's order"],
    ["a dropped record is told from an unacknowledged one", "(wasAddressed || ", "(true || ", "a missing partition"],
    ["an unacknowledged record is refused", "wasAddressed = true;", "", "turns acknowledgements off"],
    ["an unacknowledged copy is refused", " || assignments.length === 0);", ");", "turns acknowledgements off"],
    ["a record without a partition fails", "if (!wasDropped) ", "", "a missing partition"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_connection.ts", TOPICS, [
    [
      "a failing topic's producer is replaced",
      "hasMetadataError || errors.some(isNoReply)",
      "errors.some(isNoReply)",
      "the other topics while one is",
    ],
    ["a failing topic stays isolated", "this.#isolatedTopics.add(topic);", "", "the other topics while one is"],
    ["a replaced producer disconnects", "this.#disconnectIfUnused(previous);", "", "the other topics while one is"],
    ["a reused producer is kept", "producer !== previous.producer", "this.#canReplace", "cannot be replaced"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_connection.ts", SILENT_HOST, [
    ["a producer that cannot connect is replaced", "isNoReply(error) && session", "false && session", "with SASL"],
  ]),
  ...mutantsOf("src/brokers/kafka/subscription.ts", TOPICS, [
    ["a consumer waits for a new topic", "STARTUP_RETRIES = 4", "STARTUP_RETRIES = 0", "is being created"],
  ]),
  ...mutantsOf("src/brokers/kafka/errors.ts", LOGIN, [
    ["a cut login is no wrong password", "failed: (Closed connection|", "failed: (", "its connection ends"],
    ["a silent login is no wrong password", "|Request .* timed out", "", "gets no answer"],
  ]),
  ...mutantsOf("src/brokers/kafka/retention.ts", SINGLE_NODE, [
    ["messages that Kafka deleted are logged", "first >= offset", "true", "passes a stopped consumer"],
    ["a gap in the offsets is no deletion", " || earliest <= first", "", "the gaps of transactions"],
    ["expired offsets hide no deletion", "unread ?? 0n", "unread ?? offset", "have expired too"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_transactions.ts", "tests/brokers/kafka/transactions.test.ts", [
    ["kafkajs's aborted records are dropped", "if (!outcome?.isAborted) ", "", "exactly the committed"],
    ["a record waits for its outcome", "producerOf(record) && !outcome", "false", "no aborted record passes"],
  ]),
  ...mutantsOf("src/brokers/kafka/batch_member.ts", "tests/brokers/kafka/transactions.test.ts", [
    ["a rebalance ends the search for an outcome", "this.#filters.clear()", "{}", "after a rebalance"],
  ]),
];
