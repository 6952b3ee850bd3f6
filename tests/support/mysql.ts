import { randomUUID } from "node:crypto";
import { env } from "node:process";
import { createConnection, createPool, type Pool, type PoolConnection } from "mysql2/promise";
import { HANG_LIMIT_MS } from "./wait_for.ts";

/** An empty database. Disposal drops it, and ends the sessions that still use it. */
export interface MysqlDatabase extends AsyncDisposable {
  /** The server's URL, with this database as its path. */
  readonly url: string;
  /** Unique on the server; needs no quotes. */
  readonly name: string;
  /** A pool with mysql2's default options, closed on disposal. */
  readonly pool: Pool;
  /** Runs one statement on the pool. Returns its rows, which for a write are none. */
  query(sql: string): Promise<Record<string, unknown>[]>;
}

/** The server that tests share. They create their own databases on it, and never stop or reconfigure it. */
export function mysqlUrl(): string {
  if (env.OWED_TEST_MYSQL_URL) return env.OWED_TEST_MYSQL_URL;
  throw new Error("OWED_TEST_MYSQL_URL must be set: run `deno task test:mysql <file>`, which starts a server");
}

/** @param options Follows the name in `create database`, such as `character set latin1`. */
export async function freshMysqlDatabase(url: string = mysqlUrl(), options = ""): Promise<MysqlDatabase> {
  const name = `owed_test_${randomUUID().replaceAll("-", "").slice(0, 16)}`;
  await queryOnce(url, `create database ${name} ${options}`);
  const database = new URL(url);
  database.pathname = `/${name}`;
  const pool = createPool(database.href);
  return {
    url: database.href,
    name,
    pool,
    query: async (sql) => rowsOf(await pool.query(sql)),
    [Symbol.asyncDispose]: async () => {
      await pool.end().catch(() => {}); // a test may have ended the pool, or killed its connections
      await dropDatabase(url, name);
    },
  };
}

/** Runs one statement on a new connection. */
export async function queryOnce(url: string, sql: string): Promise<Record<string, unknown>[]> {
  const connection = await createConnection(url);
  try {
    return rowsOf(await connection.query(sql));
  } finally {
    await connection.end();
  }
}

/** Runs work in a transaction of the driver, as an application does. */
export async function inTransactionOf<R>(pool: Pool, work: (connection: PoolConnection) => Promise<R>): Promise<R> {
  const connection = await pool.getConnection();
  try {
    await connection.beginTransaction();
    const result = await work(connection);
    await connection.commit();
    return result;
  } catch (error) {
    await connection.rollback().catch(() => {}); // the connection may be gone
    throw error;
  } finally {
    connection.release();
  }
}

/** The rows of a mysql2 result, as plain objects. */
export function rowsOf([result]: readonly [unknown, unknown]): Record<string, unknown>[] {
  return Array.isArray(result) ? result.map((row) => ({ ...row })) : [];
}

async function dropDatabase(url: string, name: string): Promise<void> {
  const connection = await createConnection(url);
  try {
    // A transaction that a test left open would block the drop.
    const sessions = rowsOf(await connection.query("show processlist")).filter(({ db }) => db === name);
    for (const { Id } of sessions) await connection.query(`kill ${Id}`).catch(() => {}); // it may have just ended
    await connection.query(`set lock_wait_timeout = ${Math.ceil(HANG_LIMIT_MS / 1000)}`);
    await connection.query(`drop database if exists ${name}`);
  } finally {
    await connection.end();
  }
}
