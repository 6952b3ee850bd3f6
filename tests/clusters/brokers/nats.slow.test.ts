import { natsCluster } from "./nats_cluster.ts";
import { clusterSuite } from "./scenarios.ts";

clusterSuite(natsCluster);
