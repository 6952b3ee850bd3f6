import { describe } from "node:test";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { builtinDrivers, openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";

const harness = {
  name: builtinDrivers[0].name,
  isSecondary: true,
  open: () => openBuiltinSqlite({ queuesWrites: true }),
};

describe(harness.name, () => outboxSuite(harness));
