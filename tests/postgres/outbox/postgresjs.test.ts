import { describe } from "node:test";
import { openPostgres, urlWithDriver } from "../../suite/storage/open_postgres.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { postgresUrls } from "../../support/databases.ts";

for (const { version, url } of postgresUrls()) {
  const harness = { name: `Postgres ${version} with postgres.js 4`, open: () => openPostgres(url, urlWithDriver) };
  describe(harness.name, () => outboxSuite(harness));
}
