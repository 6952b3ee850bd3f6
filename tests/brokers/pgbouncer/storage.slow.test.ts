import { describe } from "node:test";
import { storageSuite } from "../../suite/storage/suite.ts";
import { behindPgbouncer, unheardByStorages } from "../../suite/storage/behind_pgbouncer.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

for (const server of postgresUrlsOfOtherDrivers()) {
  const harness = behindPgbouncer(server, [unheardByStorages]);
  describe(harness.name, () => storageSuite(harness));
}
