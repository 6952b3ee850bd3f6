import { describe } from "node:test";
import { PostgresCluster } from "./postgres_cluster.ts";
import { FOLLOWER_FAULTS, runScenarios } from "./scenarios.ts";

describe("Postgres with a synchronous standby", () => runScenarios(PostgresCluster.start, FOLLOWER_FAULTS));
