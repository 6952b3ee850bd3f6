import { createClient } from "@libsql/client";
import type { PGlite } from "@electric-sql/pglite";
import postgres from "postgres3";
import type { PostgresStorageOptions } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { type Fixture, isOnMysql, openOrm, type OrmName } from "./fixture.ts";

/** An ORM on a new, migrated database with an `orders` table. */
export interface OrmDatabase {
  readonly url: string;
  readonly orm: Fixture;
  /** What precedes the names of the outbox's tables. */
  readonly owed: string;
  /** Runs on a separate connection, so it sees only committed rows. */
  query(text: string): Promise<Record<string, unknown>[]>;
  /** Deletes the orders, events and deliveries. */
  clear(): Promise<void>;
}

export async function openDatabase(
  name: OrmName,
  resources: AsyncDisposableStack,
  options: PostgresStorageOptions = {},
): Promise<OrmDatabase> {
  let url: string, query: OrmDatabase["query"];
  let [owed, tables] = ["owed.", ["deliveries", "history", "events"]];
  if (isOnMysql(name)) {
    ({ url, query } = resources.use(await freshMysqlDatabase()));
    [owed, tables] = ["owed_", ["deliveries", "dedupe_keys", "events"]];
  } else if (name === "Drizzle on libSQL") {
    ({ url } = resources.use(temporaryFile()));
    const client = resources.adopt(createClient({ url }), (client) => client.close());
    query = async (text) => (await client.execute(text)).rows;
    [owed, tables] = ["owed_", ["deliveries", "events"]];
  } else if (name === "Drizzle on PGlite") {
    ({ url } = resources.use(temporaryFile()));
    query = async (text) => (await (orm.root as { $client: PGlite }).$client.query<Record<string, unknown>>(text)).rows;
  } else {
    ({ url } = resources.use(await freshDatabase()));
    const sql = resources.adopt(postgres(url, { max: 1 }), (sql) => sql.end());
    query = (text) => sql.unsafe(text);
  }
  const orm = resources.adopt(await openOrm(name, url, options), async (orm) => void await orm.close());
  await query(`create table orders (id integer primary key, details ${isOnMysql(name) ? "json" : "jsonb"})`);
  await orm.storage.migrate();
  const clear = async () => {
    for (const table of ["orders", ...tables.map((table) => owed + table)]) await query(`delete from ${table}`);
  };
  return { url, orm, owed, query, clear };
}
