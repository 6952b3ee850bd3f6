import { describe } from "node:test";
import { oneWriter } from "../../suite/storage/one_writer.ts";
import { builtinDrivers, openBuiltinSqlite, synchronous } from "../../suite/storage/open_builtin_sqlite.ts";
import { storageSuite } from "../../suite/storage/suite.ts";

const harness = {
  name: builtinDrivers[0].name,
  isSecondary: true,
  open: openBuiltinSqlite,
  skip: [oneWriter, synchronous],
};

describe(harness.name, () => storageSuite(harness));
