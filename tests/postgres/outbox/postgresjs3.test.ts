import { describe } from "node:test";
import { bareUrl, openPostgres } from "../../suite/storage/open_postgres.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  const harness = {
    name: `Postgres ${version} with postgres.js 3, by bare URL`,
    isSecondary: true,
    open: () => openPostgres(url, bareUrl),
  };
  describe(harness.name, () => outboxSuite(harness));
}
