import { createClient } from "@libsql/client";
import type { Storage } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

export type Backend = "postgres" | "libsql" | "mysql";

/** A storage, and direct access to its database. */
interface Database {
  readonly storage: Storage;
  table(name: string): string;
  query(text: string): Promise<unknown[][]>;
}

/** An empty, migrated database. */
export async function openBackend(backend: Backend): Promise<Database & AsyncDisposable> {
  const cleanup = new AsyncDisposableStack();
  const database = await connect(backend, cleanup);
  await database.storage.migrate();
  return { ...database, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

async function connect(backend: Backend, cleanup: AsyncDisposableStack): Promise<Database> {
  if (backend === "postgres") {
    const { sql, schema } = cleanup.use(await freshSchema(postgresUrls().at(-1)!.url));
    return {
      storage: postgresStorage(sql, { schema }),
      table: (name) => `"${schema}".${name}`,
      query: (text) => sql.unsafe(text).values(),
    };
  }
  const table = (name: string) => `owed_${name}`;
  if (backend === "mysql") {
    const { pool } = cleanup.use(await freshMysqlDatabase());
    const query = async (sql: string) => (await pool.query({ sql, rowsAsArray: true }))[0] as unknown[][];
    return { storage: mysqlStorage(pool), table, query };
  }
  const client = cleanup.adopt(createClient({ url: ":memory:" }), (client) => client.close());
  const query = async (text: string) => (await client.execute(text)).rows.map((row) => Array.from(row));
  return { storage: libsqlStorage(client), table, query };
}
