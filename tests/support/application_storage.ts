import { env } from "node:process";
import postgres from "postgres4";
import { openStorage } from "../../src/cli/open_storage.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import type { Storage } from "../../src/storage/contract/storage.ts";

/** Opens Postgres as the guides teach, with the application's postgres.js 4, and other databases as the command does. */
export async function applicationStorage(url: string = env.DATABASE_URL!): Promise<Storage> {
  if (/^postgres(ql)?:/.test(url)) return postgresStorage(url, { driver: postgres });
  return (await openStorage(url)).storage;
}
