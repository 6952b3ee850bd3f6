import { describe } from "node:test";
import { oneWriter } from "../../suite/storage/one_writer.ts";
import { builtinDrivers, openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";
import { storageSuite } from "../../suite/storage/suite.ts";

const synchronous = {
  reason: "statements run on the JavaScript thread: none can be left running",
  tests: ["acknowledge: abandon does not wait for a running statement"],
};
const harness = {
  name: builtinDrivers[0].name,
  isSecondary: true,
  open: openBuiltinSqlite,
  skip: [oneWriter, synchronous],
};

describe(harness.name, () => storageSuite(harness));
