import { describe } from "node:test";
import { outboxSuite } from "../suite/outbox/suite.ts";
import { betterSqlite3, openBuiltinSqlite } from "../suite/storage/open_builtin_sqlite.ts";

const harness = {
  name: betterSqlite3.name,
  open: () => openBuiltinSqlite({ queuesWrites: true, driver: betterSqlite3 }),
};

describe(harness.name, () => outboxSuite(harness));
