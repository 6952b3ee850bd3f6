import { describe } from "node:test";
import { PostgresCluster } from "./postgres_cluster.ts";
import { PRIMARY_FAULTS, runScenarios } from "./scenarios.ts";

describe("Postgres with a synchronous standby", () => runScenarios(PostgresCluster.start, PRIMARY_FAULTS));
