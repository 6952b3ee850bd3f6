import { Pool, type PoolClient, type PoolConfig } from "pg";
import type { TransactionSql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { type BunSql, newBunSql } from "../../support/bun_sql.ts";
import { freshSchema } from "../../support/databases.ts";
import { type PostgresJsVersion, postgresJsVersions } from "../../support/postgresjs.ts";
import { ofConsumers, type OpenDatabase, type Row } from "./harness.ts";

const tables = [
  "events",
  "deliveries",
  "history",
  "receivers",
  "receiver_successes",
  "receiver_limits",
  "heartbeats",
  "declarations",
  "cancellations",
  "pauses",
  "notes",
  ...ofConsumers,
];

/** A driver configuration: a storage and a user's client. */
export interface Driver {
  readonly client: unknown;
  storage(schema: string): Backend;
  execute(client: unknown, sql: string): Promise<Row[]>;
  begin: OpenDatabase["begin"];
  mayBeDamaged?(): boolean;
  end(): Promise<void>;
}

/** How postgres.js connects. */
interface PostgresJsOptions {
  readonly max?: number;
  readonly prepare?: boolean;
  /** Whether the storage uses the user's client, and makes none of its own. */
  readonly isShared?: boolean;
  readonly version?: PostgresJsVersion;
}

/** postgres.js. The storage creates its own clients unless `isShared` is set. */
export function postgresJs(
  url: string,
  { isShared = false, max = 4, prepare = true, version = "postgres.js 4" }: PostgresJsOptions = {},
): Driver {
  const postgres = postgresJsVersions[version];
  const quiet = { onnotice: () => {} };
  let hasClosedConnection = false;
  const sql = postgres(url, { max, prepare, ...quiet, onclose: () => void (hasClosedConnection = true) });
  return {
    client: sql,
    storage: (schema) =>
      backendOf(postgresStorage(isShared ? sql : (options) => postgres(url, { ...quiet, ...options }), {
        schema,
        ...(prepare ? {} : { prepare }),
      })),
    execute: async (tx, text) => await (tx as TransactionSql).unsafe(text),
    begin: async <R>(work: (client: unknown) => Promise<R>) => (await sql.begin(work)) as R,
    // Version 3 cannot reopen a connection that closed with a write still buffered; see docs/contributing/drivers.md.
    mayBeDamaged: () => version === "postgres.js 3" && hasClosedConnection,
    end: () => sql.end({ timeout: 1 }),
  };
}

/** postgres.js as the guides teach it: the storage gets a URL and the user's driver. */
export function urlWithDriver(
  url: string,
  { max = 4, prepare = true, version = "postgres.js 4" as PostgresJsVersion } = {},
): Driver {
  const options = { driver: postgresJsVersions[version], ...(prepare ? {} : { prepare }) };
  return {
    ...postgresJs(url, { max, prepare, version }),
    storage: (schema) => backendOf(postgresStorage(url, { ...options, schema })),
  };
}

/** Bun.sql, through a factory unless the storage is to share the user's client. */
export function bunSql(url: string, { isShared = false, max = 8, prepare = true } = {}): Driver {
  const sql = newBunSql(url, { max, prepare });
  // Bun opens all of a pool's connections at once, and test files share a server.
  const factory = ({ max }: { max: number }) => newBunSql(url, { max: Math.min(max, 8) });
  return {
    client: sql,
    storage: (schema) => backendOf(postgresStorage(isShared ? sql : factory, { schema, prepare })),
    execute: async (tx, text) => [...await (tx as BunSql).unsafe(text)],
    begin: (work) => sql.begin(work),
    end: () => sql.close({ timeout: 1 }),
  };
}

/** A pool of pg, shared between the storage and the user. */
export function pg(url: string, config: PoolConfig = {}): Driver {
  const pool = new Pool({ connectionString: url, max: 8, ...config });
  return {
    client: pool,
    storage: (schema) => backendOf(postgresStorage(pool, { schema })),
    execute: async (client, text) => (await (client as PoolClient).query(text)).rows,
    begin: async (work) => {
      const client = await pool.connect();
      try {
        await client.query("begin");
        const result = await work(client);
        await client.query("commit");
        return result;
      } catch (error) {
        await client.query("rollback");
        throw error;
      } finally {
        client.release();
      }
    },
    end: () => pool.end(),
  };
}

/**
 * An empty schema; `second` has connections of its own, as another process has them.
 *
 * @param via where the first storage and the user's client connect, such as a proxy
 */
export async function openPostgres(url: string, connect: (url: string) => Driver, via = url): Promise<OpenDatabase> {
  const place = await freshSchema(url);
  const [first, other] = [connect(via), connect(url)];
  const [storage, second] = [first.storage(place.schema), other.storage(place.schema)];
  const table = (name: string) => `${place.schema}.${name}`;
  const query = async (text: string) => [...await place.sql.unsafe(text)];
  return {
    storage,
    second,
    client: first.client,
    table,
    query,
    execute: first.execute,
    sleep: "select pg_sleep(60)",
    begin: first.begin,
    nextDeliveryId: async (id) => {
      await query(`alter table ${table("deliveries")} alter column id restart with ${id}`);
    },
    clear: async () => {
      await query(tables.map((name) => `delete from ${table(name)};`).join(" "));
    },
    mayBeDamaged: () => [first, other].some((driver) => driver.mayBeDamaged?.()),
    [Symbol.asyncDispose]: async () => {
      await Promise.all([storage.close(), second.close()]);
      await Promise.all([first.end(), other.end()]);
      await place[Symbol.asyncDispose]();
    },
  };
}
