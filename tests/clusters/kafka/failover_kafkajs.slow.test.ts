import { clusterSuite } from "../brokers/scenarios.ts";
import { startKraft } from "./kraft.ts";

clusterSuite({ name: "Kafka with kafkajs", start: startKraft });
