import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { checkUnderLock } from "../../suite/storage/check_under_lock.ts";
import { freshSchema, postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

const LOCKS = [
  ["answers", "create index on history (id)", /^D008 warning the table history is locked by process \d+$/],
  ["waits", "reindex table deliveries", /the table deliveries is locked .*\nW003 .*$/],
  ["waits", "lock migrations, heartbeats", /the tables heartbeats, migrations .*\nW003 .*$/],
  ["waits", "lock inbox, ranks, dead_messages, consumers_seen", /inbox.*\nW003 .*$/],
  ["answers", "create table orders (id int); lock deliveries in share update exclusive mode", /^W003 .*$/],
] as const;

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  for (const [behaviour, statement, expected] of LOCKS) {
    it(`check ${behaviour} during "${statement}" (Postgres ${version})`, async () => {
      await using database = await freshSchema(url);
      const { sql, schema } = database;
      const found = await checkUnderLock(postgresStorage(sql, { schema }), behaviour, async () => {
        const session = await sql.reserve();
        await session.unsafe(`begin; set local search_path = ${schema}; ${statement}`);
        return () => session.unsafe("rollback").finally(() => session.release());
      });
      assert.match(found, expected);
    });
  }
}
