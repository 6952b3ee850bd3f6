import { describe } from "node:test";
import { onPostgres } from "../../suite/storage/on_postgres.ts";
import { storageSuite } from "../../suite/storage/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  const harness = onPostgres(server, "Bun.sql, unprepared");
  describe(harness.name, () => storageSuite(harness));
}
