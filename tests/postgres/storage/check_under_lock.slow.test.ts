import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { checkUnderLock } from "../../suite/storage/check_under_lock.ts";
import { freshSchema, postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

const LOCKS = {
  "create index on history (id)": /^D008 warning the table history is locked by process \d+$/,
  "reindex table deliveries": /^D008 info the table deliveries is locked .* not run$/,
  "lock events, deliveries, history, receivers, pauses": /^D008 info the tables .* not run$/,
  "lock migrations, heartbeats": /^D008 info the tables heartbeats, migrations .*$/,
  "lock inbox, ranks, dead_messages, consumers_seen": /^W003 .*\nD008 info .*inbox.*$/,
  "create table orders (id int); lock deliveries in share update exclusive mode": /^W003 .*$/,
};

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  for (const [statement, expected] of Object.entries(LOCKS)) {
    it(`check answers during "${statement}" (Postgres ${version})`, async () => {
      await using database = await freshSchema(url);
      const { sql, schema } = database;
      const found = await checkUnderLock(postgresStorage(sql, { schema }), async () => {
        const session = await sql.reserve();
        await session.unsafe(`begin; set local search_path = ${schema}; ${statement}`);
        return () => session.unsafe("rollback").finally(() => session.release());
      });
      assert.match(found, expected);
    });
  }
}
