import type { OpenDatabase } from "../suite/storage/harness.ts";
import { openLibsqlFile, openLibsqlMemory } from "../suite/outbox/open_libsql.ts";
import { openMysql } from "../suite/storage/open_mysql.ts";
import { openPostgres, urlWithDriver } from "../suite/storage/open_postgres.ts";
import { postgresUrls } from "../support/databases.ts";

export type BackendName = "Postgres" | "libSQL" | "MySQL";

/** A database backend to verify. */
export interface Backend {
  readonly name: BackendName;
  /** Creates a private, migrated database with a notes table. */
  open(): Promise<OpenDatabase>;
  /** A faster `open` for callers that need only one connection. */
  openForOne(): Promise<OpenDatabase>;
}

async function migrated(opening: Promise<OpenDatabase>): Promise<OpenDatabase> {
  const database = await opening;
  await database.storage.migrate();
  await database.query(`create table ${database.table("notes")} (note text)`);
  return database;
}

/** The backends that need only npm. The storage suites cover differences between Postgres versions. */
export function backends(): readonly Backend[] {
  const openOnPostgres = () => migrated(openPostgres(postgresUrls().at(-1)!.url, urlWithDriver));
  return [
    { name: "Postgres", open: openOnPostgres, openForOne: openOnPostgres },
    { name: "libSQL", open: () => migrated(openLibsqlFile()), openForOne: () => migrated(openLibsqlMemory()) },
  ];
}

const openOnMysql = () => migrated(openMysql("a factory"));

/** Needs the server of `OWED_TEST_MYSQL_URL`. */
export const mysqlBackend: Backend = { name: "MySQL", open: openOnMysql, openForOne: openOnMysql };

/** Finds any backend, MySQL included. */
export function backendNamed(name: string | undefined): Backend | undefined {
  return [...backends(), mysqlBackend].find((backend) => backend.name === name);
}
