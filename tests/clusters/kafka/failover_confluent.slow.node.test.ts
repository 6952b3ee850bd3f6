import { confluentClientPath } from "../../support/confluent.ts";
import { readText } from "../../support/source_files.ts";
import { clusterSuite } from "../brokers/scenarios.ts";
import { startKraft } from "./kraft.ts";

const HEADING = "Kafka with Confluent's client";

/** The guide has it as JavaScript, because the client is not among this project's packages. */
function example(): string {
  const section = readText("docs/messaging/brokers.md").split(`### ${HEADING}\n`)[1]!;
  const code = /^```js\n([\s\S]*?)^```$/m.exec(section)![1]!;
  return code.replace("@confluentinc/kafka-javascript", `${confluentClientPath()}/lib/index.js`);
}

clusterSuite({ name: HEADING, start: startKraft, example });
