import type { PoolConnection } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freshMysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";

/** Runs a statement in a transaction. */
export type Say = (sql: string) => Promise<unknown>;

/** A migrated database with a table of notes, and the means to hold and watch its locks. */
export async function openLocks() {
  const cleanup = new AsyncDisposableStack();
  const { name, pool, query } = cleanup.use(await freshMysqlDatabase());
  const storage = cleanup.adopt(mysqlStorage(pool), (storage) => storage.close());
  await storage.migrate();
  await query("create table notes (note varchar(100) primary key)");
  await query("create table ballast (n int)");
  return {
    storage,
    query,
    notes: async () => (await query("select note from notes order by note")).map(({ note }) => note),

    /** Waits until this many transactions wait for a row lock. */
    async lockWaiters(count: number): Promise<void> {
      const waiting = `select distinct engine_transaction_id from performance_schema.data_locks
        where object_schema = '${name}' and lock_status = 'WAITING'`;
      await waitFor(async () => (await query(waiting)).length === count, { what: `${count} lock waiters` });
    },

    /** Runs work in a transaction that is rolled back. It is large, so the server spares it in a deadlock. */
    async rival<R>(work: (say: Say) => Promise<R>): Promise<R> {
      const connection: PoolConnection = await pool.getConnection();
      const say: Say = async (sql) => rowsOf(await connection.query(sql));
      try {
        await say("begin");
        await say(`insert into ballast values ${Array(100).fill("(1)")}`);
        return await work(say);
      } finally {
        await say("rollback");
        connection.release();
      }
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

/** The result of `openLocks`. */
export type Locks = Awaited<ReturnType<typeof openLocks>>;
