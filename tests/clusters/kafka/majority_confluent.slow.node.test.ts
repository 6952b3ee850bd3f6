import { clusterSuite, MAJORITY_SCENARIOS } from "../brokers/scenarios.ts";
import { confluentCluster } from "./confluent_cluster.ts";

// One file for all scenarios would come close to the runner's time limit.
clusterSuite(confluentCluster, MAJORITY_SCENARIOS);
