import { describe, it } from "node:test";
import { createConnection, createPool } from "mysql2/promise";
import { createOutbox } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { assertBreaksDeadlock, nestedTransactionCases } from "../../suite/firing/nested_transactions.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

describe("a nested transaction on MySQL", () => {
  nestedTransactionCases(async (cleanup) => {
    const { url, name } = cleanup.use(await freshMysqlDatabase());
    const storage = mysqlStorage((options) => createPool({ uri: url, ...options }), { maxConnections: 5 });
    cleanup.defer(() => storage.close());
    await storage.migrate();
    return {
      storage,
      async lock() {
        const session = await createConnection(url);
        await session.query(`do get_lock('${name}', -1)`);
        return { statement: `do get_lock('${name}', -1), release_lock('${name}')`, release: () => session.end() };
      },
    };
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
