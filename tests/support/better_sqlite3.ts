import { createRequire } from "node:module";
import { env } from "node:process";
import type { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { installTools } from "../../tools/install.ts";

/** Returns the package's folder: OWED_TEST_BETTER_SQLITE3, else that of the pinned version, which it installs. */
export function installBetterSqlite3(): string {
  if (env.OWED_TEST_BETTER_SQLITE3) return env.OWED_TEST_BETTER_SQLITE3;
  installTools("better_sqlite3");
  return fileURLToPath(new URL("../../tools/better_sqlite3/node_modules/better-sqlite3", import.meta.url));
}

/** Opens a connection of `better-sqlite3`. It is typed as `DatabaseSync`, so that tests can be shared. */
export function openBetterSqlite3(path: string, options?: object): DatabaseSync {
  const Database = createRequire(import.meta.url)(installBetterSqlite3());
  return new Database(path, options);
}
