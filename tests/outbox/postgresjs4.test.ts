import { describe } from "node:test";
import { openPostgres, postgresJs } from "../suite/storage/open_postgres.ts";
import { outboxSuite } from "../suite/outbox/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../support/databases.ts";

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  const harness = {
    name: `Postgres ${version} with postgres.js 4`,
    isSecondary: true,
    open: () => openPostgres(url, (url) => postgresJs(url, { version: "postgres.js 4" })),
  };
  describe(harness.name, () => outboxSuite(harness));
}
