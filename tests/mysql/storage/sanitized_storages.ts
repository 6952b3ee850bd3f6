// Run with `deno test` by closing.test.ts.
import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { testLeavesNothing } from "../../suite/sanitized.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

testLeavesNothing("a pool", async (cleanup) => mysqlStorage(cleanup.use(await freshMysqlDatabase()).pool));
testLeavesNothing("a factory", async (cleanup) => {
  const { url } = cleanup.use(await freshMysqlDatabase());
  return mysqlStorage((options) => createPool({ uri: url, ...options }));
});
