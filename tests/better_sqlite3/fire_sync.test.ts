import { fireSyncSuite, mixedDriversSuite } from "../suite/firing/fire_sync.ts";
import { betterSqlite3, builtinDrivers } from "../suite/storage/open_builtin_sqlite.ts";

fireSyncSuite(betterSqlite3);
mixedDriversSuite(betterSqlite3, builtinDrivers[0], { refusesFire: true });
