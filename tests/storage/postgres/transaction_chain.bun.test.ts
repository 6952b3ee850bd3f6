import { describeChains } from "../../suite/storage/postgres_chains.ts";
import { newBunSql } from "../../support/bun_sql.ts";

describeChains("Bun.sql", newBunSql);
