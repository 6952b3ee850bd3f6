import { createClient } from "@libsql/client";
import { createConnection, createPool } from "mysql2/promise";
import postgres from "postgres3";
import type { Storage } from "@owed/outbox";
import { libsqlStorage, queuedClient } from "@owed/outbox/libsql";
import { mysqlStorage } from "@owed/outbox/mysql";
import { postgresStorage } from "@owed/outbox/postgres";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { readRecording, type Release } from "./releases.ts";

export type Backend = "postgres" | "libsql" | "mysql";

export function openStorage(backend: Backend, url: string): Storage {
  if (backend === "mysql") return mysqlStorage((options) => createPool({ uri: url, ...options }));
  return backend === "postgres"
    ? postgresStorage((options) => postgres(url, options))
    : libsqlStorage(() => queuedClient(createClient({ url })));
}

/** A temporary copy of the database that the release wrote, not yet migrated. */
export async function releasedDatabase(
  release: Release,
  backend: Backend,
): Promise<AsyncDisposable & { readonly url: string }> {
  const database = await { postgres: freshDatabase, libsql: temporaryFile, mysql: freshMysqlDatabase }[backend]();
  await execute(backend, database.url, readRecording(release, `${backend}.sql`));
  return database;
}

export async function execute(backend: Backend, url: string, script: string): Promise<void> {
  if (backend === "postgres") {
    const sql = postgres(url, { max: 1 });
    await sql.unsafe(script).finally(() => sql.end());
  } else if (backend === "mysql") {
    const connection = await createConnection({ uri: url, multipleStatements: true });
    await connection.query(script).finally(() => connection.end());
  } else {
    const client = createClient({ url });
    await client.executeMultiple(script).finally(() => client.close());
  }
}
