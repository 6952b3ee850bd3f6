import assert from "node:assert/strict";
import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freshMysqlDatabase, mysqlUrl, queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("a database that has been dropped is named as missing", async () => {
  await using cleanup = new AsyncDisposableStack();
  const { url, name } = cleanup.use(await freshMysqlDatabase());
  const pool = cleanup.adopt(createPool({ uri: url, connectionLimit: 1 }), (pool) => pool.end());
  const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
  await storage.transaction(() => Promise.resolve());
  (await pool.getConnection()).destroy();
  await queryOnce(mysqlUrl(), `drop database ${name}`);
  cleanup.defer(async () => void await queryOnce(mysqlUrl(), `create database ${name}`));
  await assert.rejects(storage.transaction(() => Promise.resolve()), {
    name: "DatabaseUnreachable",
    code: "ER_BAD_DB_ERROR",
    message: /does not exist \(1049\); correct the database's name, or create it/,
  });
});

it("serializes more keys than one packet can hold", async () => {
  await using cleanup = new AsyncDisposableStack();
  const server = cleanup.use(await startMysql({ options: ["--max-allowed-packet=1M"] }));
  const { pool, url } = cleanup.use(await freshMysqlDatabase(server.url));
  const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
  await storage.migrate();
  const keys = Array.from({ length: 4_500 }, (_, index) => `user-${index}`);
  await storage.transaction((tx) => storage.serialize(tx, keys));
  assert.deepEqual(await queryOnce(url, "select count(*) as locks from owed_locks"), [{ locks: keys.length }]);
});
