import assert from "node:assert/strict";
import { it } from "node:test";
import { TABLE_NAMES } from "../../../src/storage/mysql/identifiers.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { checkUnderLock } from "../../suite/storage/check_under_lock.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

const LOCKS = [
  ["waits", "writes to deliveries", "owed_deliveries read", /the table deliveries is locked .*\nW003 .*$/],
  ["answers", "the inbox", "owed_inbox read", /\nW003 .*\nD008 info the table inbox .* not checked$/],
  ["waits", "every table", TABLE_NAMES.map((name) => `owed_${name} write`).join(), /tables events, .*\nW003 .*$/],
] as const;

for (const [behaviour, what, tables, expected] of LOCKS) {
  it(`check ${behaviour} under a lock on ${what}`, async () => {
    await using database = await freshMysqlDatabase();
    const found = await checkUnderLock(mysqlStorage(database.pool), behaviour, async () => {
      const session = await database.pool.getConnection();
      await session.query(`lock tables ${tables}`);
      return () => session.query("unlock tables").finally(() => session.release());
    });
    assert.match(found, expected);
  });
}
