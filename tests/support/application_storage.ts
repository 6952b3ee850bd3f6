import { env } from "node:process";
import postgres from "postgres";
import { openStorage } from "../../src/cli/open_storage.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";

/** Opens Postgres as the guides teach, with the application's postgres.js 4, and other databases as the command does. */
export async function applicationStorage(url: string = env.DATABASE_URL!): Promise<Backend> {
  if (/^postgres(ql)?:/.test(url)) return backendOf(postgresStorage(url, { driver: postgres }));
  return backendOf((await openStorage(url)).storage);
}
