import assert from "node:assert/strict";
import { it } from "node:test";
import { TABLE_NAMES } from "../../../src/storage/mysql/identifiers.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { checkUnderLock } from "../../suite/storage/check_under_lock.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

const LOCKS = [
  ["writes to deliveries", "owed_deliveries read", /^D008 info the table deliveries is locked .* not run$/],
  ["the inbox", "owed_inbox write", /^W003 .*\nD008 info the table inbox .*$/],
  ["every table", TABLE_NAMES.map((name) => `owed_${name} write`).join(), /^D008 info the tables events, .*$/],
] as const;

for (const [what, tables, expected] of LOCKS) {
  it(`check answers under a lock on ${what}`, async () => {
    await using database = await freshMysqlDatabase();
    const found = await checkUnderLock(mysqlStorage(database.pool), async () => {
      const session = await database.pool.getConnection();
      await session.query(`lock tables ${tables}`);
      return () => session.query("unlock tables").finally(() => session.release());
    });
    assert.match(found, expected);
  });
}
