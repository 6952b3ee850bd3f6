import { describePools } from "../../suite/storage/postgres_pools.ts";
import { describeSharedPool, postgresTenants } from "../../suite/storage/shared_pool.ts";
import { newBunSql } from "../../support/bun_sql.ts";

describePools("Bun.sql", newBunSql);
describeSharedPool("Bun.sql", postgresTenants(newBunSql));
