import { describe } from "node:test";
import { onPostgres } from "../../suite/storage/on_postgres.ts";
import { storageSuite } from "../../suite/storage/suite.ts";
import { postgresUrls } from "../../support/databases.ts";

for (const server of postgresUrls()) {
  const harness = onPostgres(server, "postgres.js 4, prepared, by URL");
  describe(harness.name, () => storageSuite(harness));
}
