import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { openLibsqlMemory } from "../../suite/outbox/open_libsql.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";

const harness = {
  name: "libSQL in memory",
  isSecondary: true,
  open: openLibsqlMemory,
  skip: [{
    reason: "outbox.joining holds the write queue, which a database in memory also needs for reads",
    tests: ["pruning without a worker: retryParked leaves pruning to a call that is outside the caller's transactions"],
  }],
};

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
