import { it } from "node:test";
import { redisCluster } from "./redis_clusters.ts";
import { freezeLeader, runScenario, SCENARIO_LIMIT } from "./scenarios.ts";

// The only scenario that runs for every change: a publisher that stays with a frozen primary loses events.
it("Redis Cluster: works on while the leader is frozen", SCENARIO_LIMIT, () => runScenario(redisCluster, freezeLeader));
