import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { builtinDrivers, openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";

const harness = {
  name: builtinDrivers[0].name,
  isSecondary: true,
  open: () => openBuiltinSqlite({ queuesWrites: true }),
};

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
