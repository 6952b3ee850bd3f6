import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { mysqlTarget } from "../../../src/cli/mysql_client.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { assertKeeps, assertShrinks } from "../../suite/storage/idle_connections.ts";
import { freshMysqlDatabase, mysqlUrl, queryOnce } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

function sessionsIn(database: string): () => Promise<number> {
  return async () => (await queryOnce(mysqlUrl(), "show processlist")).filter(({ db }) => db === database).length;
}

it("closes a burst's connections under light use, and no transaction fails", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, name } = stack.use(await freshMysqlDatabase());
  const { connect } = await mysqlTarget(url, true);
  await assertShrinks(backendOf(stack.adopt(mysqlStorage(connect), (storage) => storage.close())), sessionsIn(name));
});

for (const own of [{ maxIdle: 100 }, { idleTimeout: 900_000 }, { idleTimeout: 0 }]) {
  it(`follows the application's ${JSON.stringify(own)}`, async () => {
    await using stack = new AsyncDisposableStack();
    const { url, name } = stack.use(await freshMysqlDatabase());
    const storage = backendOf(mysqlStorage((options) => createPool({ uri: url, ...own, ...options })));
    stack.defer(() => storage.close());
    await assertKeeps(storage, sessionsIn(name));
  });
}
