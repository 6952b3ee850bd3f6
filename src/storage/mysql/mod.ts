/**
 * Outbox storage for MySQL 8.0.30 and later, using mysql2.
 *
 * @example With the application's pool
 * ```ts no-run
 * import { createPool } from "mysql2/promise";
 * import { mysqlStorage } from "@owed/outbox/mysql";
 *
 * const storage = mysqlStorage(createPool("mysql://shop@localhost/shop"));
 * ```
 *
 * @module
 */
import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import type { Storage } from "../contract/storage.ts";
import { Connections } from "./connection/connections.ts";
import { MysqlStorage } from "./storage.ts";
import { mysqlTables } from "./identifiers.ts";

/** Options of {@linkcode mysqlStorage}. */
export interface MysqlStorageOptions {
  /** Prefix of all table names: up to 36 lowercase letters, digits and underscores. Default: `"owed_"`. */
  readonly prefix?: string;
  /** The database's name in logs and errors. Default: its address without the user and password. */
  readonly address?: string;
  /**
   * How many connections a factory's pools may open in total: 4 to 1,000. Default 20. Only `ctx.transaction()` waits
   * for a connection, so this does not limit `concurrency`. Not for a shared pool.
   */
  readonly maxConnections?: number;
}

/** The argument of a pool factory. Pass it on to `createPool`. */
export interface MysqlPoolOptions {
  /** How many connections the pool may open. */
  connectionLimit: number;
}

/** A pool from `mysql2/promise`, whose connections are `Tx`. */
export interface MysqlPromisePool<Tx> {
  /** Takes a connection from the pool. */
  getConnection(): Promise<Tx>;
}

/** A pool from `mysql2`, with the callback API. */
export interface MysqlCallbackPool<Tx> {
  /** The same pool with the promise API. */
  promise(): MysqlPromisePool<Tx>;
}

/** A mysql2 pool. With either API, `tx.client` is a connection of `mysql2/promise`. */
export type MysqlPool<Tx> = MysqlPromisePool<Tx> | MysqlCallbackPool<Tx>;

/**
 * Creates an outbox storage on MySQL. Its tables are in the database in which the pool's connections start, whatever a
 * later `USE` selects.
 *
 * A pool is shared with the application, which must close it. With a factory, the storage creates and closes its own
 * pools: one for transactions, and a small one for claims. Prefer a factory in a relay. Its pools close connections
 * that have not been needed for 10 to 20 seconds, unless you set `maxIdle` or `idleTimeout`.
 *
 * If you select the database in a `connection` listener, or by wrapping the callback pool's `getConnection`, create and
 * use the storage before the pool's first query. Do not set the session variable `timestamp`, which stops the outbox's
 * clock: only the first connection is checked.
 *
 * @param source A mysql2 pool, or a function that makes one.
 * @throws {TypeError} if the source or an option is invalid; on first use, if the server is not a supported MySQL, or
 *   an outbox table is not InnoDB.
 * @throws {RangeError} if `maxConnections` is out of range.
 *
 * @example With a pool factory
 * ```ts no-run
 * import { createPool } from "mysql2/promise";
 * import { mysqlStorage } from "@owed/outbox/mysql";
 *
 * const storage = mysqlStorage((options) => createPool({ uri: "mysql://shop@localhost/shop", ...options }));
 * await storage.migrate();
 * await storage.close();
 * ```
 */
export function mysqlStorage<Tx>(
  source: MysqlPool<Tx> | ((options: MysqlPoolOptions) => MysqlPool<Tx>),
  options: MysqlStorageOptions = {},
): Storage<Tx> {
  rejectUnknownOptions(options, ["prefix", "address", "maxConnections"], "make a MySQL storage");
  const { prefix = "owed_", address, maxConnections } = options;
  if (maxConnections !== undefined) {
    requireInteger(maxConnections, 4, 1000, "maxConnections");
    if (typeof source !== "function") {
      throw new TypeError("Cannot use maxConnections with a shared pool: set its connectionLimit, or pass a factory");
    }
  }
  return new MysqlStorage<Tx>(new Connections(source, mysqlTables(prefix), maxConnections ?? 20, address));
}
