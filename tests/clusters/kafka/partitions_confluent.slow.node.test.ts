import { partitionSuite } from "../brokers/partitions.ts";
import { confluentCluster } from "./confluent_cluster.ts";

partitionSuite(confluentCluster);
