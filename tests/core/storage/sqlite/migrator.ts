/** Migrates and prints how many migrations it applied. Started by sharing.test.ts. */
import { argv } from "node:process";
import { createClient } from "@libsql/client";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";

const storage = libsqlStorage(() => queuedClient(createClient({ url: argv[2]! })));
console.log(`applied ${(await storage.migrate()).length}`);
await storage.close();
