import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { surviveLock } from "../../suite/failures/locked_tables.ts";
import { freshMysqlDatabase, mysqlUrl } from "../../support/mysql.ts";

it("a locked table is reported, and uses no attempt and repeats no handler", async () => {
  await Promise.all(["read", "write"].map(async (mode) => {
    await using database = await freshMysqlDatabase(mysqlUrl());
    const open = () => mysqlStorage((options) => createPool({ uri: database.url, ...options }));
    await surviveLock(`${mode} lock`, open, async (work) => {
      const connection = await database.pool.getConnection();
      try {
        await connection.query(`lock tables owed_deliveries ${mode}, owed_inbox ${mode}`);
        await work();
      } finally {
        connection.destroy();
      }
    });
  }));
});
