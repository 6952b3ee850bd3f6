import { describe } from "node:test";
import { MysqlCluster } from "./mysql_cluster.ts";
import { FOLLOWER_FAULTS, runScenarios } from "./scenarios.ts";

describe("MySQL Group Replication", () => runScenarios(MysqlCluster.start, FOLLOWER_FAULTS));
