import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { describeIdleWork } from "../../suite/idle/suite.ts";
import { freshMysqlDatabase, rowsOf } from "../../support/mysql.ts";

describeIdleWork("MySQL", async () => {
  const database = await freshMysqlDatabase();
  // One session counts every read.
  const pool = createPool({ uri: database.url, connectionLimit: 1 });
  const storage = mysqlStorage(pool);
  await storage.migrate();
  return {
    storage,
    async reads() {
      const counters = rowsOf(await pool.query("show session status like 'Handler_read%'"));
      return counters.reduce((sum, row) => sum + Number(row.Value), 0);
    },
    // With the statistics of a nearly empty table, the search for orphans reads every owed row.
    async refreshStatistics() {
      await pool.query("analyze table owed_deliveries");
    },
    async [Symbol.asyncDispose]() {
      await storage.close();
      await pool.end();
      await database[Symbol.asyncDispose]();
    },
  };
});
