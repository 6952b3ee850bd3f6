import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createConnection } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { assertColumnsDocumented, removalScripts } from "../../support/documented_schema.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("the manual, on MySQL", () => {
  it("lists every table and column with its type", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    await cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()).migrate();
    const columns = await database.query(`
      select replace(table_name, 'owed_', '') as table_name, column_name as column_name,
        data_type as type, is_nullable = 'YES' as is_nullable
      from information_schema.columns
      where table_schema = database()`);
    assertColumnsDocumented("MySQL", columns);
  });

  it("removes all of owed and its roles, and keeps the application's table", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const admin = await createConnection({ uri: database.url, multipleStatements: true });
    cleanup.defer(() => admin.end());
    // Roles are named after the prefix, and other tests share the server.
    const prefix = `removed_${crypto.randomUUID().slice(0, 8)}_`;
    const roles = () => database.query(`select user from mysql.user where user like '${prefix}%'`);
    const storage = backendOf(cleanup.adopt(mysqlStorage(database.pool, { prefix }), (storage) => storage.close()));
    await admin.query("create table orders (id int)");
    await storage.migrate();
    await admin.query(storage.rolesScript()!);
    assert.equal((await roles()).length, 2);

    for (const script of removalScripts("MySQL")) await admin.query(script.replaceAll("owed_", prefix));
    const objects = await database.query(`
      select table_name as name from information_schema.tables where table_schema = database()
      union all select routine_name from information_schema.routines where routine_schema = database()`);
    assert.deepEqual(objects, [{ name: "orders" }]);
    assert.deepEqual(await roles(), []);
  });
});
