import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { openLibsqlMemory } from "../../suite/outbox/open_libsql.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";

const harness = { name: "libSQL in memory", isSecondary: true, open: openLibsqlMemory };

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
