import { describe } from "node:test";
import { openPostgres, urlWithDriver } from "../../suite/storage/open_postgres.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  const harness = {
    name: `Postgres ${version} with postgres.js 3, by URL`,
    isSecondary: true,
    open: () => openPostgres(url, (url) => urlWithDriver(url, { version: "postgres.js 3" })),
  };
  describe(harness.name, () => outboxSuite(harness));
}
