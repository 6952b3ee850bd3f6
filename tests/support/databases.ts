import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env } from "node:process";
import postgres, { type Sql } from "postgres3";
import { assertValidRows } from "./valid_rows.ts";
import { HANG_LIMIT_MS } from "./wait_for.ts";

export interface PostgresUrl {
  /** The major version, such as 15. */
  version: number;
  url: string;
}

/** The servers to test on; loop over them, and name the version in the title of the tests. */
export function postgresUrls(): PostgresUrl[] {
  const listed = env.OWED_TEST_POSTGRES_SERVERS;
  if (listed) return JSON.parse(listed);
  throw new Error("This test needs Postgres: put it in tests/postgres, and run it with `deno task test <file>`");
}

/** The servers for secondary drivers and connection modes: the newest, or all of them with `--all`. */
export function postgresUrlsOfOtherDrivers(): PostgresUrl[] {
  const servers = postgresUrls();
  return env.OWED_TEST_REPEATS ? servers : servers.slice(-1);
}

export interface FreshSchema extends AsyncDisposable {
  /** The schema's name, unique in this run; needs no quotes. */
  readonly schema: string;
  readonly url: string;
  /** A client of the test's own, closed when the schema is dropped. */
  readonly sql: Sql;
}

/** An empty schema, dropped with all it holds at the end of the `await using` scope. */
export async function freshSchema(url: string): Promise<FreshSchema> {
  const schema = `test_${randomUUID().replaceAll("-", "").slice(0, 16)}`;
  const sql = postgres(url, { max: 4, onnotice: () => {} });
  await sql`create schema ${sql(schema)}`;
  return {
    schema,
    url,
    sql,
    [Symbol.asyncDispose]: async () => {
      try {
        // A transaction that a test left open would make this wait for ever.
        await sql.begin(async (tx) => {
          await tx`select set_config('lock_timeout', ${String(HANG_LIMIT_MS)}, true)`;
          await assertValidRows(tx, schema);
          await tx`drop schema if exists ${tx(schema)} cascade`;
        });
      } finally {
        await sql.end({ timeout: 5 });
      }
    },
  };
}

/**
 * An empty database on the newest server, for processes that only take a URL. Dropped on disposal.
 *
 * @param suffix the end of its name
 */
export async function freshDatabase(options = "", suffix = ""): Promise<AsyncDisposable & { readonly url: string }> {
  const { url } = postgresUrls().at(-1)!;
  const name = `owed_test_${randomUUID().slice(0, 8)}${suffix}`;
  const sql = postgres(url, { max: 1, onnotice: () => {} });
  await sql.unsafe(`create database ${name} ${options}`);
  const database = new URL(url);
  database.pathname = `/${name}`;
  return {
    url: database.href,
    [Symbol.asyncDispose]: async () => {
      await sql.unsafe(`drop database if exists ${name} with (force)`);
      await sql.end();
    },
  };
}

export interface TemporaryFile extends AsyncDisposable {
  readonly path: string;
  /** The same as `file:` URL, for libSQL. */
  readonly url: string;
}

/** A path in a private directory. Disposal removes it with its `-wal` and `-shm` files. */
export function temporaryFile(name = "test.db", within = tmpdir()): TemporaryFile {
  const folder = mkdtempSync(join(within, "owed-test-"));
  const path = join(folder, name);
  return {
    path,
    url: `file:${path}`,
    [Symbol.asyncDispose]: () => {
      rmSync(folder, { recursive: true, force: true });
      return Promise.resolve();
    },
  };
}
