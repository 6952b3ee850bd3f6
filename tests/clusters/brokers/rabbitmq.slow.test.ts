import { rabbitmqCluster } from "./rabbitmq_cluster.ts";
import { clusterSuite } from "./scenarios.ts";

clusterSuite(rabbitmqCluster);
