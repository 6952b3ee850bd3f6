/**
 * Outbox storage for Postgres 15 and later, using postgres.js, `pg` or Bun.sql, or PGlite in tests and development.
 *
 * @example With postgres.js
 * ```ts no-run
 * import postgres from "postgres";
 * import { postgresStorage } from "@owed/outbox/postgres";
 *
 * const storage = postgresStorage(postgres("postgres://localhost/shop"));
 * ```
 *
 * @module
 */
import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import type { Storage } from "../storage.ts";
import type { BunSqlClient } from "./drivers/bun_sql.ts";
import type { PgConnection, PgPool, PgPoolConnection } from "./drivers/pg.ts";
import type { PgliteClient } from "./drivers/pglite.ts";
import type { PostgresJsClient, PostgresJsQuery, PostgresJsTransaction } from "./drivers/postgresjs.ts";
import { secureSource } from "./connection/secure_source.ts";
import { Connections } from "./connection/connections.ts";
import { MIN_CONNECTIONS } from "./connection/pool_sizes.ts";
import { DEADLINE_MS } from "../shared/deadline.ts";
import { checkedSchema } from "./identifiers.ts";
import { PostgresStorage } from "./storage.ts";

export type {
  BunSqlClient,
  PgConnection,
  PgliteClient,
  PgPool,
  PgPoolConnection,
  PostgresJsClient,
  PostgresJsQuery,
  PostgresJsTransaction,
};

/** Options of {@linkcode postgresStorage}. */
export interface PostgresStorageOptions {
  /** The schema that holds the tables. At most 63 bytes; always quoted. Default: `owed`. */
  readonly schema?: string;
  /**
   * Whether to use prepared statements. By default postgres.js follows its own option and `pg` does not prepare. Set
   * `false` behind a pooler in transaction mode. A shared Bun.sql client follows only its own `prepare` option.
   */
  readonly prepare?: boolean;
  /** The database's name in logs and errors. Default: its address without the password. */
  readonly address?: string;
  /**
   * How many connections a factory's pools may open in total, including the one for `LISTEN`: 4 to 1,000. Default 21.
   * Only `ctx.transaction()` waits for a connection, so this does not limit `concurrency`. Not for a shared client.
   */
  readonly maxConnections?: number;
}

/** The argument of a client factory. Pass it on to the driver. */
export interface PostgresClientOptions {
  /** How many connections the client may open. */
  max: number;
  /** Start-up options of the session, such as `-c jit=off`. */
  options?: string;
  /** Receives server notices, which postgres.js would otherwise print. */
  onnotice?: (notice: unknown) => void;
}

/** A client of postgres.js, `pg` or Bun.sql, whose transactions are `Tx`. */
export type PostgresClient<Tx> = PostgresJsClient<Tx> | PgPool<Tx> | BunSqlClient<Tx>;

/**
 * Creates an outbox storage on Postgres.
 *
 * A client is shared with the application, which must close it. With a factory, the storage creates and closes its own
 * pools: one for transactions, and small ones with fixed query plans for claims. Prefer a factory in a relay.
 *
 * @param source A postgres.js `Sql`, a `pg` `Pool`, a Bun `SQL`, or a function that makes one; or a `PGlite`.
 * @throws {TypeError} if the source or an option is invalid.
 * @throws {RangeError} if `maxConnections` is out of range.
 *
 * @example With a client factory
 * ```ts no-run
 * import postgres from "postgres";
 * import { postgresStorage } from "@owed/outbox/postgres";
 *
 * const storage = postgresStorage((options) => postgres("postgres://localhost/shop", options), { schema: "outbox" });
 * await storage.migrate();
 * await storage.close();
 * ```
 */
export function postgresStorage<Tx>(
  source: PostgresClient<Tx> | PgliteClient<Tx> | ((options: PostgresClientOptions) => PostgresClient<Tx>),
  options: PostgresStorageOptions = {},
): Storage<Tx> {
  rejectUnknownOptions(options, ["schema", "prepare", "address", "maxConnections"], "make a Postgres storage");
  const schema = checkedSchema(options.schema ?? "owed");
  const { maxConnections } = options;
  if (maxConnections !== undefined) requireInteger(maxConnections, MIN_CONNECTIONS, 1000, "maxConnections");
  return new PostgresStorage(
    new Connections<Tx>(
      secureSource(source),
      options.prepare ?? null,
      options.address ?? null,
      DEADLINE_MS,
      maxConnections,
    ),
    schema,
  );
}
