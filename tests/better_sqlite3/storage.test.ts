import { describe } from "node:test";
import { oneWriter } from "../suite/storage/one_writer.ts";
import { betterSqlite3, openBuiltinSqlite, synchronous } from "../suite/storage/open_builtin_sqlite.ts";
import { storageSuite } from "../suite/storage/suite.ts";

const harness = {
  name: betterSqlite3.name,
  open: () => openBuiltinSqlite({ driver: betterSqlite3 }),
  skip: [oneWriter, synchronous],
};

describe(harness.name, () => storageSuite(harness));
