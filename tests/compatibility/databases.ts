import { createClient } from "@libsql/client";
import postgres from "postgres";
import type { Storage } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { postgresStorage } from "@owed/outbox/postgres";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import { readRecording, type Release } from "./releases.ts";

export const backends = ["postgres", "libsql"] as const;
export type Backend = typeof backends[number];

export function openStorage(backend: Backend, url: string): Storage {
  return backend === "postgres"
    ? postgresStorage((options) => postgres(url, options))
    : libsqlStorage(() => createClient({ url }));
}

/** A temporary copy of the database that the release wrote, not yet migrated. */
export async function releasedDatabase(
  release: Release,
  backend: Backend,
): Promise<AsyncDisposable & { readonly url: string }> {
  const database = backend === "postgres" ? await freshDatabase() : temporaryFile();
  await execute(backend, database.url, readRecording(release, `${backend}.sql`));
  return database;
}

export async function execute(backend: Backend, url: string, script: string): Promise<void> {
  if (backend === "postgres") {
    const sql = postgres(url, { max: 1 });
    await sql.unsafe(script).finally(() => sql.end());
  } else {
    const client = createClient({ url });
    await client.executeMultiple(script).finally(() => client.close());
  }
}
