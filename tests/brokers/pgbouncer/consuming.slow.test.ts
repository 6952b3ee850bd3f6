import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { behindPgbouncer } from "../../suite/storage/behind_pgbouncer.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  const harness = behindPgbouncer(server);
  describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
}
