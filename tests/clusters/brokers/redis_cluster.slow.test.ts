import { redisCluster } from "./redis_clusters.ts";
import { clusterSuite, freezeLeader, SCENARIOS } from "./scenarios.ts";

// redis_cluster.test.ts has the remaining one.
clusterSuite(redisCluster, SCENARIOS.filter((scenario) => scenario !== freezeLeader));
