import { partitionSuite } from "./partitions.ts";
import { redisSentinel } from "./redis_clusters.ts";

partitionSuite(redisSentinel);
