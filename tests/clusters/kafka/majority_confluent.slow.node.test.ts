import { clusterSuite, MAJORITY_SCENARIOS } from "../brokers/scenarios.ts";
import { confluentCluster } from "./confluent_cluster.ts";

// One file for all scenarios would take over 20 minutes on a slow machine.
clusterSuite(confluentCluster, MAJORITY_SCENARIOS);
