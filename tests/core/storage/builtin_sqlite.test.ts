import { describe } from "node:test";
import { builtinDriverTests } from "../../suite/storage/builtin_driver.ts";
import { builtinDrivers } from "../../suite/storage/open_builtin_sqlite.ts";

for (const driver of builtinDrivers) describe(driver.name, () => builtinDriverTests(driver));
