import { describe } from "node:test";
import type { StorageHarness } from "../../suite/storage/harness.ts";
import { openMysql } from "../../suite/storage/open_mysql.ts";
import { storageSuite } from "../../suite/storage/suite.ts";

const harness: StorageHarness = {
  name: "MySQL with a callback pool",
  open: () => openMysql("a callback pool"),
  skip: [{
    reason: "MySQL has no notifications: other processes poll",
    tests: ["wake: reaches other processes", "wake: neither waits for nor blocks transactions"],
  }, {
    reason: "MySQL has a single migration, and none from 0.1.0",
    tests: [
      "migrate: an edited additive migration is refused",
      ...[2, 3, 4].map((n) =>
        `migrate: migrate restores lost records, at every fourth version of the schema from ${n}`
      ),
      "migrate: the table that 0.1.0 reads lists only its migrations",
      "migrate: the incremental script upgrades the migration tables of 0.1.0",
    ],
  }],
};

describe(harness.name, () => storageSuite(harness));
