import { describe } from "node:test";
import { openLibsqlMemory } from "../../suite/outbox/open_libsql.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";

const harness = {
  name: "libSQL in memory",
  isSecondary: true,
  open: openLibsqlMemory,
  skip: [{
    reason: "a database in memory is migrated by itself",
    tests: ["the relay: without the migrations it does not start"],
  }, {
    reason: "a database in memory runs one delivery at a time",
    tests: [
      "receiver limits: concurrency caps one receiver and leaves the other slots free",
      "customer webhooks: a relay serves a healthy target behind a hung target's backlog",
      "claims by target: many targets with a backlog each are claimed by target",
      "isolation: a healthy receiver is delivered beside hung receivers",
      "isolation: a healthy receiver does not wait for a slow receiver's backlog",
      "isolation: a relay's only receiver uses every slot",
      "isolation: reservedSlots: 0 lets one of several receivers use every slot",
      "isolation: deliveries run concurrently after one lapse",
    ],
  }],
};

describe(harness.name, () => outboxSuite(harness));
