import { partitionSuite } from "./partitions.ts";
import { redisCluster } from "./redis_clusters.ts";

partitionSuite(redisCluster);
