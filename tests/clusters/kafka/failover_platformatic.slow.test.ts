import { clusterSuite } from "../brokers/scenarios.ts";
import { startKraft } from "./kraft.ts";

clusterSuite({ name: "Kafka", start: startKraft });
