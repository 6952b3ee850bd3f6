import { describe } from "node:test";
import { topics } from "../suite/consuming/topics.ts";
import { outboxSuite } from "../suite/outbox/suite.ts";
import { betterSqlite3, openBuiltinSqlite } from "../suite/storage/open_builtin_sqlite.ts";

const harness = {
  name: betterSqlite3.name,
  open: () => openBuiltinSqlite({ queuesWrites: true, driver: betterSqlite3 }),
};

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
