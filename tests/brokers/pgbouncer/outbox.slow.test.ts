import { describe } from "node:test";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { behindPgbouncer, skippedOutboxCases } from "../../suite/storage/behind_pgbouncer.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  const harness = behindPgbouncer(server, skippedOutboxCases);
  describe(harness.name, () => outboxSuite(harness));
}
