import { clusterSuite, MAJORITY_SCENARIOS, SCENARIOS } from "../brokers/scenarios.ts";
import { startKraft } from "./kraft.ts";

// majority_kafkajs.slow.test.ts has the remaining ones.
const scenarios = SCENARIOS.filter((scenario) => !MAJORITY_SCENARIOS.includes(scenario));
clusterSuite({ name: "Kafka with kafkajs", start: startKraft }, scenarios);
