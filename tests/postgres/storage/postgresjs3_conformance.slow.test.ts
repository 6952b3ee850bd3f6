import { describe } from "node:test";
import { onPostgres } from "../../suite/storage/on_postgres.ts";
import { storageSuite } from "../../suite/storage/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  for (const driver of ["postgres.js 3, prepared, by URL", "postgres.js 3, unprepared"] as const) {
    const harness = onPostgres(server, driver);
    describe(harness.name, () => storageSuite(harness));
  }
}
