import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createConnection, createPool, type PoolConnection } from "mysql2/promise";
import { createOutbox } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { assertBreaksDeadlock, nestedTransactionCases } from "../../suite/firing/nested_transactions.ts";
import { timingOut } from "../../support/manual_time.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("a nested transaction on MySQL", () => {
  nestedTransactionCases(async (cleanup) => {
    const database = cleanup.use(await freshMysqlDatabase());
    const { url, name } = database;
    await database.query("create table stock as select 0 as sold");
    const storage = mysqlStorage((options) => createPool({ uri: url, ...options }), { maxConnections: 5 });
    cleanup.defer(() => storage.close());
    await storage.migrate();
    return {
      storage: backendOf(storage),
      stock: "stock",
      sold: async () => (await database.query("table stock"))[0]!.sold,
      async lock() {
        const session = await createConnection(url);
        await session.query(`do get_lock('${name}', -1)`);
        return { statement: `do get_lock('${name}', -1), release_lock('${name}')`, release: () => session.end() };
      },
    };
  });

  it("names the outer one if the server ends its wait first", async () => {
    await using database = await freshMysqlDatabase();
    await database.query("create table stock as select 0 as sold");
    await using outbox = createOutbox({ storage: mysqlStorage(database.pool), receivers: [] });
    const sell = ({ client }: { client: unknown }) => (client as PoolConnection).query("update stock set sold = 1");
    const request = outbox.transaction(async (tx) => {
      await sell(tx);
      await outbox.transaction(async (inner) => {
        await (inner.client as PoolConnection).query("set innodb_lock_wait_timeout = 1");
        await sell(inner);
      });
    });
    await assert.rejects(request, /inside another.*Pass the open transaction on/);
  });

  it("names the shared pool when the application holds its other connections", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { url } = cleanup.use(await freshMysqlDatabase());
    const pool = cleanup.adopt(createPool({ uri: url, connectionLimit: 3 }), (pool) => pool.end());
    for (let held = 0; held < 2; held++) cleanup.adopt(await pool.getConnection(), (one) => one.release());
    await using outbox = createOutbox({ storage: mysqlStorage(pool), receivers: [] });
    const request = outbox.transaction(() => timingOut(outbox.transaction(() => {})));
    await assert.rejects(request, /every connection of the shared pool is in use.*Pass the open transaction on/);
  });

  it("rejects when two outboxes deadlock the application's pool", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { url } = cleanup.use(await freshMysqlDatabase());
    const pool = cleanup.adopt(createPool({ uri: url, connectionLimit: 3 }), (pool) => pool.end());
    await using orders = createOutbox({ storage: mysqlStorage(pool), receivers: [] });
    await using billing = createOutbox({ storage: mysqlStorage(pool), receivers: [] });
    await assertBreaksDeadlock(orders, () => billing.transaction(() => {}));
  });
});
