import { Pool } from "pg";
import { describeChains } from "../../suite/storage/postgres_chains.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";

for (const [driver, postgres] of Object.entries(postgresJsVersions)) describeChains(driver, postgres);
describeChains("pg", (connectionString, options) => new Pool({ connectionString, ...options }));
