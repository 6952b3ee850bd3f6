import { clusterSuite, MAJORITY_SCENARIOS } from "../brokers/scenarios.ts";
import { startKraft } from "./kraft.ts";

// kafkajs retries for over a minute before it reports a failure, so one file for all scenarios would take too long.
clusterSuite({ name: "Kafka with kafkajs", start: startKraft }, MAJORITY_SCENARIOS);
