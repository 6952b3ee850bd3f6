import { type Mutant, mutantsOf } from "./mutant.ts";

const FOLDER = "src/brokers/kafka/platformatic";
const TEST = "tests/clusters/kafka/platformatic.test.ts";
const THREE_NODES = "tests/clusters/kafka/three_nodes_platformatic.slow.test.ts";
const SILENT_HOST = "tests/clusters/kafka/silent_host.slow.test.ts";

/** The safeguards against the defaults and faults of `@platformatic/kafka`. */
export const platformaticMutants: readonly Mutant[] = [
  ...mutantsOf(`${FOLDER}/connection.ts`, TEST, [
    ["Platformatic's sends wait for all replicas", "acks: -1, ", "", "an outage of that topic", THREE_NODES],
    ["Platformatic's keys get Java's partition", "unreduced! & WITHOUT_SIGN_BIT", "undefined", "Java's partition"],
    [
      "a silent producer of Platformatic is replaced",
      "this.#producer = this.#factory!();",
      ";",
      // The case of kafkajs cannot detect this mutant.
      "(?<!kafkajs) get past a first host",
      SILENT_HOST,
    ],
  ]),
  ...mutantsOf(`${FOLDER}/assignment.ts`, TEST, [
    ["Platformatic's stream starts at the committed offsets", 'mode: "committed",', "", "before it is recorded"],
    ["Platformatic's new group starts at the oldest message", 'fallbackMode: "earliest",', "", "before it is recorded"],
    ["Platformatic commits nothing by itself", "autocommit: false,", "", "before it is recorded"],
    ["Platformatic commits only recorded messages", "if (isRecorded) ", "", "before it is recorded"],
    ["Platformatic's reading ahead is limited", "stream.pause();", ";", "stops fetching"],
    ["Platformatic's deserializers are refused", "refuseDeserializers(message);", "", "have deserializers"],
  ]),
];
