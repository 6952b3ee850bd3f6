import { natsCluster } from "./nats_cluster.ts";
import { partitionSuite } from "./partitions.ts";

partitionSuite(natsCluster);
