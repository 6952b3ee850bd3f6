import { type Mutant, mutantsOf } from "./mutant.ts";

const LEADERS = "tests/clusters/kafka/mock/leader_change.test.ts";
const TOPICS = "tests/clusters/kafka/mock/topic_errors.test.ts";
const LOGIN = "tests/brokers/kafka/login.test.ts";

/** The safeguards against the faults of `kafkajs`. */
export const kafkaMutants: readonly Mutant[] = [
  ...mutantsOf("src/brokers/kafka/kafkajs_confirms.ts", LEADERS, [
    ["kafkajs's skipped records are resent", "!isStored(record, observation)", "false", "when a leader moves"],
    ["a keyless record's partition may change", "partitions.size === 1 && ", "", "every keyless message"],
    ["a retry without a result confirms nothing", "assignments.length === 1", "true", "returns no result"],
    ["unseen tries confirm no batch", "assignments.length === 1", "assignments.length <= 1", "a wrapper split"],
    ["unseen tries end batching", "if (this.#seesTries) return", "return", "copies the messages"],
    ["batching does not resume", "this.#seesTries !== false && ", "", "a wrapper split"],
    ["a wrapper's reduce is not a try", "? partitions : undefined", "? partitions : partitions", "copies the messages"],
    ["a key's records are resent in turn", "if (queue !== null)", "if (false)", "keeps each key's order"],
    ["an idempotent producer resends in turn", 'isIdempotent(producer) ? "every record" : ', "", "is idempotent"],
    ["a dropped record is told from an unacknowledged one", " && wasAddressed", "", "a missing partition"],
    ["an unacknowledged record is not resent", "wasAddressed = true;", "", "turns acknowledgements off"],
    ["a record without a partition fails", "if (!wasDropped) ", "", "a missing partition"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_connection.ts", TOPICS, [
    [
      "a failing topic's producer is replaced",
      "if (session === this.#shared) this.#replaceShared();",
      "",
      "the other topics while one is",
    ],
    ["a failing topic stays isolated", "this.#isolatedTopics.add(topic);", "", "the other topics while one is"],
    ["a replaced producer disconnects", "this.#disconnectIfUnused(previous);", "", "the other topics while one is"],
    ["a reused producer is kept", "producer !== previous.producer", "this.#canReplace", "cannot be replaced"],
  ]),
  ...mutantsOf("src/brokers/kafka/subscription.ts", TOPICS, [
    ["a consumer waits for a new topic", "NEW_TOPIC_RETRIES = 4", "NEW_TOPIC_RETRIES = 0", "is being created"],
  ]),
  ...mutantsOf("src/brokers/kafka/errors.ts", LOGIN, [
    ["a cut login is no wrong password", "failed: (Closed connection|", "failed: (", "its connection ends"],
    ["a silent login is no wrong password", "|Request .* timed out", "", "gets no answer"],
  ]),
];
