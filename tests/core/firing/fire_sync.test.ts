import { fireSyncSuite, mixedDriversSuite } from "../../suite/firing/fire_sync.ts";
import { builtinDrivers } from "../../suite/storage/open_builtin_sqlite.ts";

for (const driver of builtinDrivers) fireSyncSuite(driver);

const [first, second] = builtinDrivers;
if (second) mixedDriversSuite(first, second);
