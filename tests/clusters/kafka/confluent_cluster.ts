import { confluentClientPath } from "../../support/confluent.ts";
import { readText } from "../../support/source_files.ts";
import type { ClusterKind } from "../brokers/cluster.ts";
import { startKraft } from "./kraft.ts";

const HEADING = "Kafka with Confluent's client";

/** Three Kafka nodes, and the guide's example for Confluent's client. */
export const confluentCluster: ClusterKind = {
  name: HEADING,
  start: startKraft,
  // The guide has it as JavaScript, because the client is not among this project's packages.
  example() {
    const section = readText("docs/messaging/brokers.md").split(`### ${HEADING}\n`)[1]!;
    const code = /^```js\n([\s\S]*?)^```$/m.exec(section)![1]!;
    return code.replace("@confluentinc/kafka-javascript", `${confluentClientPath()}/lib/index.js`);
  },
  resendsByItself: true,
  clientOutageLog: /Connection refused/,
};
