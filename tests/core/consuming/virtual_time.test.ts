import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { openBuiltinSqlite, virtualTimeDriver } from "../../suite/storage/open_builtin_sqlite.ts";

const harness = {
  name: virtualTimeDriver.name,
  followsVirtualTime: true,
  open: () => openBuiltinSqlite({ queuesWrites: true, driver: virtualTimeDriver }),
};

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
