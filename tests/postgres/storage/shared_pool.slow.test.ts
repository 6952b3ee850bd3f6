import { Pool } from "pg";
import { describeSharedPool, postgresTenants } from "../../suite/storage/shared_pool.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";

for (const [driver, postgres] of Object.entries(postgresJsVersions)) {
  describeSharedPool(driver, postgresTenants(postgres));
}
describeSharedPool("pg", postgresTenants((connectionString, options) => new Pool({ connectionString, ...options })));
