import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { openPostgres, pg } from "../../suite/storage/open_postgres.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  const harness = { name: `Postgres ${version} with pg`, isSecondary: true, open: () => openPostgres(url, pg) };
  describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
}
