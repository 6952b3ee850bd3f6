import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { aMessage } from "../../suite/storage/samples.ts";
import { freshMysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("the idle limit of transactions without a handler, MySQL", () => {
  it("is 15 seconds while a message is being claimed, and ends with the transaction", async () => {
    await using stack = new AsyncDisposableStack();
    const database = stack.use(await freshMysqlDatabase());
    const pool = stack.adopt(createPool({ uri: database.url, connectionLimit: 1 }), (pool) => pool.end());
    const storage = backendOf(stack.adopt(mysqlStorage(pool), (storage) => storage.close()));
    await storage.migrate();
    await pool.query("set wait_timeout = 600");
    const read = "select @@session.wait_timeout as seconds";

    await storage.transaction(async (tx) => {
      await storage.inbox.hold(tx, aMessage("a"), { worker: "w", leaseMs: 60_000, maxAttempts: 5 });
      assert.deepEqual(rowsOf(await tx.client.query(read)), [{ seconds: 15 }]);
    });
    assert.deepEqual(rowsOf(await pool.query(read)), [{ seconds: 600 }]);
  });
});
