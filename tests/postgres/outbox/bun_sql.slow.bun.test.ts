import { describe } from "node:test";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { onPostgres } from "../../suite/storage/on_postgres.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  const harness = onPostgres(server, "Bun.sql, prepared");
  describe(harness.name, () => outboxSuite(harness));
}
