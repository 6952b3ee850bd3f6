import { PGlite, type Transaction } from "@electric-sql/pglite";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { OpenDatabase, Row } from "./harness.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** An empty data directory. Initialising one takes seconds, which must not count against the first test's timeout. */
const template: Blob = await createTemplate();

async function createTemplate(): Promise<Blob> {
  await using db = await PGlite.create();
  await db.exec("create schema owed");
  return await db.dumpDataDir("none");
}

/** An empty PGlite database in memory. */
export async function openPglite(): Promise<OpenDatabase> {
  const db = await PGlite.create({ loadDataDir: template });
  const storage = backendOf(postgresStorage(db));
  const execute = async (on: unknown, sql: string) => (await (on as Transaction).exec(sql)).at(-1)!.rows as Row[];
  return {
    storage,
    client: db,
    table: (name) => `owed.${name}`,
    query: (sql) => execute(db, sql),
    execute,
    begin: (work) => db.transaction(work),
    nextDeliveryId: async (id) => void await db.exec(`alter table owed.deliveries alter column id restart with ${id}`),
    async clear() {
      const tables = await execute(
        db,
        "select tablename from pg_tables where schemaname = 'owed' and tablename !~ 'migrations'",
      );
      await db.exec(tables.map(({ tablename }) => `delete from owed.${tablename};`).join(" "));
    },
    async [Symbol.asyncDispose]() {
      await storage.close();
      await db.close();
    },
  };
}
