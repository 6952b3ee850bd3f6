/** Chooses the adapter for a client or transaction. Drivers are recognised by their methods, so none is imported. */
import { OTHER_ORMS } from "../../connection/orm_advice.ts";
import { QueryHandle } from "../../connection/query_handle.ts";
import { adaptBunSql, type BunSqlClient, configureBunSql, isBunSql, joinBunSql } from "./bun_sql.ts";
import type { Client, Joined, Setup } from "./client.ts";
import { joinOrm } from "./orm.ts";
import { adaptPg, configurePg } from "./pg.ts";
import { isConnectionOfPool } from "./pg_checkouts.ts";
import { isIdlePgConnection, isPgConnection, isPgPool, type PgPool } from "./pg_shapes.ts";
import { joinPg } from "./pg_transactions.ts";
import { adaptPglite, isPglite, isPgliteTransaction, joinPglite, type PgliteClient } from "./pglite.ts";
import {
  adaptPostgresJs,
  configurePostgresJs,
  isPostgresJsClient,
  isPostgresJsTransaction,
} from "./postgresjs/adapter.ts";
import { joinPostgresJs } from "./postgresjs/transaction.ts";
import type { PostgresJsClient } from "./postgresjs/types.ts";

/** A client of a supported driver. */
export type KnownClient<Tx> = PostgresJsClient<Tx> | PgPool<Tx> | BunSqlClient<Tx>;

/** Makes a client with its own connections; all options are meant for the driver. */
export type Factory<Tx> = (
  options: { max: number; options?: string; onnotice?: (notice: unknown) => void },
) => KnownClient<Tx>;

/** A shared client, or a factory of clients. */
export type Source<Tx> = KnownClient<Tx> | PgliteClient<Tx> | Factory<Tx>;

/** Detects a client's driver and adapts it; null if unsupported. */
export function adaptClient<Tx>(source: unknown): Client<Tx> | null {
  // Bun.sql comes first: it also has every method by which postgres.js is recognised.
  if (isBunSql(source)) return adaptBunSql(source as BunSqlClient<Tx>);
  if (isPostgresJsClient(source)) return adaptPostgresJs(source as unknown as PostgresJsClient<Tx>);
  if (isPgPool(source)) return adaptPg(source as unknown as PgPool<Tx>);
  if (isPglite(source)) return adaptPglite(source as PgliteClient<Tx>);
  return null;
}

/** @throws {TypeError} for the result of Neon's `neon()`, which is a function and would pass for a factory */
export function rejectNeonHttp(client: unknown): void {
  if (typeof client !== "function" || !("transaction" in client) || "begin" in client) return;
  if (!("query" in client && "unsafe" in client)) return;
  throw new TypeError(
    "Cannot use Neon's HTTP client: it cannot keep a transaction open; use the database's URL, or a Pool from " +
      "@neondatabase/serverless",
  );
}

/** Sets up a client that a factory made. */
export function configureClient(client: unknown, setup: Setup): void {
  if (isBunSql(client)) configureBunSql(client, setup);
  else if (isPostgresJsClient(client)) configurePostgresJs(client as unknown as PostgresJsClient<never>, setup);
  else if (isPgPool(client)) configurePg(client as unknown as PgPool<never>, setup.startup, setup.limitsLockWaits);
}

/** Whether a joined transaction is known to be on one of this client's connections. Sends nothing. */
export function isConnectionOf(client: unknown, joined: Joined<unknown>): boolean {
  if (isPgPool(client)) return isConnectionOfPool(client, joined);
  // PGlite's only connection cannot be asked during a transaction.
  if (isPglite(client)) return (client as { isInTransaction?(): boolean }).isInTransaction?.() !== false;
  // postgres.js and Bun.sql create this helper for each client, and put it on that client's transactions.
  const { json } = client as { readonly json?: unknown };
  return json !== undefined && json === (joined.handle as { readonly json?: unknown }).json;
}

/**
 * Detects an open transaction's driver and adapts it.
 *
 * @throws {TypeError} if the value is not an open transaction of a supported driver.
 */
export function joined<Tx>(client: unknown): Joined<Tx> {
  if (client instanceof QueryHandle) return joinOrm(client);
  if (isBunSql(client)) return joinBunSql(client);
  if (isPostgresJsTransaction(client)) return joinPostgresJs(client as Tx);
  if (isPgConnection(client)) {
    if (isIdlePgConnection(client)) {
      throw new TypeError("Cannot join this pg client: no transaction is open on it; await `begin` first");
    }
    return joinPg(client as Tx);
  }
  if (isPgliteTransaction(client)) return joinPglite(client as Tx);
  rejectNeonHttp(client);
  if (isPglite(client)) {
    throw new TypeError(
      "Cannot join this PGlite database: it is not a transaction; pass what `transaction` gives its callback",
    );
  }
  if (isPostgresJsClient(client)) {
    throw new TypeError(
      "Cannot join this postgres.js client: it is not a transaction; pass what `begin` gives its callback",
    );
  }
  if (isPgPool(client)) {
    throw new TypeError("Cannot join this pg pool: it is not a transaction; pass the client on which `begin` was run");
  }
  throw new TypeError(
    "Cannot join this value: expected the transaction of a supported driver (postgres.js, pg, Bun.sql or PGlite) " +
      `or ORM (Drizzle, Kysely, Prisma, Knex, Sequelize or TypeORM). ${OTHER_ORMS}`,
  );
}
