/** A temporary database for the demo: a libSQL file or a Postgres schema. */
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Storage } from "@owed/outbox";
import { type Sql, sqlIn } from "../sql.ts";

export interface DemoDatabase extends AsyncDisposable {
  readonly title: string;
  /** Variables for {@linkcode openStorage}, in this process and in the relays. */
  readonly env: Environment;
  /** Runs outside any transaction, so it sees only committed data. */
  readonly sql: Sql;
  /** Returns the rows of the outbox's table of events, oldest first, with their JSON as text. */
  storedEvents(): PromiseLike<Readonly<Record<string, unknown>>[]>;
}

type Environment = Readonly<Record<string, string | undefined>>;

const isPostgres = (url: string) => /^postgres(ql)?:/.test(url);

/** Opens the database named by the variables. The storage owns its connections. */
export async function openStorage(
  { DATABASE_URL: url = "", SHOP_SCHEMA: schema = "owed" }: Environment,
): Promise<Storage> {
  if (isPostgres(url)) {
    const { default: postgres } = await import("postgres");
    const { postgresStorage } = await import("@owed/outbox/postgres");
    return postgresStorage((options) => postgres(url, options), { schema });
  }
  const { createClient } = await import("@libsql/client");
  const { libsqlStorage } = await import("@owed/outbox/libsql");
  return libsqlStorage(() => createClient({ url, timeout: 5000 }));
}

/** Creates a database for one run of the demo. */
export async function makeDatabase(url = ""): Promise<DemoDatabase> {
  if (url === "") return await makeFile();
  if (isPostgres(url)) return await makeSchema(url);
  throw new TypeError(
    "DATABASE_URL must be postgres://..., or unset to use a temporary libSQL file",
  );
}

async function makeFile(): Promise<DemoDatabase> {
  const { createClient } = await import("@libsql/client");
  const { queuedClient } = await import("@owed/outbox/libsql");
  const folder = mkdtempSync(join(tmpdir(), "owed-shop-"));
  const url = `file:${join(folder, "shop.db")}`;
  const client = queuedClient(createClient({ url, timeout: 5000 }));
  const sql = sqlIn({ client });
  return {
    title: "libSQL, in a temporary file",
    env: { DATABASE_URL: url },
    sql,
    storedEvents: () => sql`select id, version, payload, scope, suppressed_reason from owed_events order by id`,
    [Symbol.asyncDispose]: () => {
      client.close();
      return Promise.resolve(rmSync(folder, { recursive: true, force: true }));
    },
  };
}

async function makeSchema(server: string): Promise<DemoDatabase> {
  const { default: postgres } = await import("postgres");
  const schema = `owed_shop_${randomUUID().slice(0, 8)}`;
  const url = new URL(server);
  url.searchParams.set("search_path", schema);
  const client = postgres(url.href, { max: 1, onnotice: () => {} });
  await client`create schema ${client(schema)}`;
  const sql = sqlIn({ client });
  return {
    title: `Postgres, in a temporary schema (${schema})`,
    env: { DATABASE_URL: url.href, SHOP_SCHEMA: schema },
    sql,
    storedEvents: () => sql`select id, version, payload::text, scope::text, suppressed_reason from events order by id`,
    [Symbol.asyncDispose]: async () => {
      await client`drop schema ${client(schema)} cascade`;
      await client.end();
    },
  };
}
