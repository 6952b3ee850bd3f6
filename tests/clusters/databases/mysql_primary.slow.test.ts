import { describe } from "node:test";
import { MysqlCluster } from "./mysql_cluster.ts";
import { PRIMARY_FAULTS, runScenarios } from "./scenarios.ts";

describe("MySQL Group Replication", () => runScenarios(MysqlCluster.start, PRIMARY_FAULTS));
