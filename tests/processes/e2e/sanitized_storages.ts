// Run with `deno test` by closing.slow.test.ts.
import { DatabaseSync } from "node:sqlite";
import { PGlite } from "@electric-sql/pglite";
import { createClient } from "@libsql/client";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { testLeavesNothing } from "../../suite/sanitized.ts";
import { freshSchema, postgresUrls, temporaryFile } from "../../support/databases.ts";
import { postgresSetups } from "../../support/postgres_setups.ts";

const { url } = postgresUrls()[0]!;

testLeavesNothing(
  "node:sqlite",
  () => sqliteStorage(() => new DatabaseSync(":memory:")),
);
testLeavesNothing("libSQL", (cleanup) => {
  const { path } = cleanup.use(temporaryFile());
  return libsqlStorage(cleanup.adopt(createClient({ url: `file:${path}` }), (client) => client.close()));
});
for (const [name, open] of Object.entries(postgresSetups)) {
  testLeavesNothing(name, async (cleanup) => cleanup.use(open(url, cleanup.use(await freshSchema(url)).schema)));
}
testLeavesNothing("PGlite", (cleanup) => postgresStorage(cleanup.adopt(new PGlite(), (db) => db.close())));
