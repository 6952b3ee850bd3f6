import { describeGrowth } from "../../suite/storage/postgres_growth.ts";
import { newBunSql } from "../../support/bun_sql.ts";

describeGrowth("Bun.sql", newBunSql);
