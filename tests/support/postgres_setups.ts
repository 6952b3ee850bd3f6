import { Pool } from "pg";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";
import { newBunSql } from "./bun_sql.ts";
import { postgresJsVersions } from "./postgresjs.ts";

/** A storage whose disposal also closes a client that it shares. */
export type OpenStorage = Backend & AsyncDisposable;

type Setup = (url: string, schema: string, settings?: { readonly prepare?: boolean }) => OpenStorage;

export function closing(storage: Backend, closeClient: () => Promise<unknown> = () => Promise.resolve()): OpenStorage {
  const close = storage.close.bind(storage);
  return Object.assign(storage, { [Symbol.asyncDispose]: async () => void (await close(), await closeClient()) });
}

/** Each way to give a Postgres storage its connections, with the driver's default settings. */
export const postgresSetups: Record<string, Setup> = {
  "a bare URL": (url, schema, settings) => closing(backendOf(postgresStorage(url, { schema, ...settings }))),
  "a factory of pg": (url, schema, settings) =>
    closing(
      backendOf(postgresStorage((options) => ignoringIdleErrors(new Pool({ connectionString: url, ...options })), {
        schema,
        ...settings,
      })),
    ),
  "a pool of pg": (url, schema, settings) => {
    const pool = ignoringIdleErrors(new Pool({ connectionString: url, max: 4 }));
    return closing(backendOf(postgresStorage(pool, { schema, ...settings })), () => pool.end());
  },
};

for (const [name, driver] of Object.entries(postgresJsVersions)) {
  postgresSetups[`a URL with ${name}`] = (url, schema, settings) =>
    closing(backendOf(postgresStorage(url, { schema, driver, ...settings })));
  postgresSetups[`a factory of ${name}`] = (url, schema, settings) =>
    closing(backendOf(postgresStorage((options) => driver(url, options), { schema, ...settings })));
  postgresSetups[`a client of ${name}`] = (url, schema, settings) => {
    const sql = driver(url, { max: 4, onnotice: () => {} });
    return closing(backendOf(postgresStorage(sql, { schema, ...settings })), () => sql.end({ timeout: 1 }));
  };
}

if ("Bun" in globalThis) {
  postgresSetups["a factory of Bun.sql"] = (url, schema, settings) =>
    closing(backendOf(postgresStorage((options) => newBunSql(url, options), { schema, ...settings })));
}

/** `pg` requires every application to listen for the errors of idle connections. */
function ignoringIdleErrors(pool: Pool): Pool {
  return pool.on("error", () => {});
}

/** Runs a statement in a transaction of any driver, unprepared where the driver allows it, as Drizzle does. */
export async function runOn(client: unknown, text: string, values: unknown[] = []): Promise<void> {
  const driver = client as Partial<Record<"unsafe" | "query", (text: string, values: unknown[]) => Promise<unknown>>>;
  await (driver.unsafe ? driver.unsafe(text, values) : driver.query!(text, values));
}
