import { createClient, type Transaction } from "@libsql/client";
import { createPool, type PoolConnection } from "mysql2/promise";
import pg from "pg";
import postgres, { type TransactionSql } from "postgres";
import type { Storage } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { freshSchema, temporaryFile } from "../../support/databases.ts";
import { startHrana } from "../../support/hrana_server.ts";
import type { Gate } from "../../support/lock_step/counter.ts";
import { fetchOnNewConnection, HranaGate } from "../../support/lock_step/hrana_gate.ts";
import { mysqlGate } from "../../support/lock_step/mysql_gate.ts";
import { postgresGate } from "../../support/lock_step/postgres_gate.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

/** A migrated database behind a gate, with one table of the application's. Disposal removes it. */
export interface GatedDatabase extends AsyncDisposable {
  readonly gate: Gate;
  /** A new storage, which has no connection yet. */
  storage(): Storage;
  /** A new client of the application's own, which the storage does not share. */
  application(): Application;
  /** Inserts a row with one parameter, through a transaction's client. */
  write(client: unknown): Promise<unknown>;
  /** Counts the committed rows, bypassing the gate. */
  countWritten(): Promise<number>;
}

/** Opens the transactions that the outbox joins. Disposal closes its connections. */
export interface Application extends AsyncDisposable {
  begin(work: (client: unknown) => Promise<void>): Promise<unknown>;
}

const POSTGRES_SETUPS = {
  prepared: (url, schema) => postgresStorage(url, { schema, driver: postgres }),
  unprepared: (url, schema) => postgresStorage(url, { schema, driver: postgres, prepare: false }),
  bareUrl: (url, schema) => postgresStorage(url, { schema }),
  pg: (connectionString, schema) =>
    postgresStorage((options) => new pg.Pool({ connectionString, ...options }), { schema }),
} satisfies Record<string, (url: string, schema: string) => Storage>;

export async function gatedPostgres(url: string, setup: keyof typeof POSTGRES_SETUPS): Promise<GatedDatabase> {
  await using stack = new AsyncDisposableStack();
  const { schema, sql } = stack.use(await freshSchema(url));
  await migrate(POSTGRES_SETUPS[setup](url, schema));
  await sql`create table ${sql(schema)}.orders (id int)`;
  const gate = stack.use(await postgresGate(url));
  return {
    gate,
    storage: () => POSTGRES_SETUPS[setup](gate.url, schema),
    application: () =>
      setup === "pg" ? pgApplication(gate.url) : postgresJsApplication(gate.url, setup !== "unprepared"),
    write: setup === "pg"
      ? (client: pg.PoolClient) => client.query(`insert into ${schema}.orders values ($1)`, [1])
      : (tx: TransactionSql) => tx`insert into ${tx(schema)}.orders values (${1})`,
    countWritten: async () => (await sql`select id from ${sql(schema)}.orders`).length,
    ...disposing(stack.move()),
  };
}

function postgresJsApplication(url: string, prepare: boolean): Application {
  const sql = postgres(url, { prepare });
  return { begin: (work) => sql.begin(work), [Symbol.asyncDispose]: () => sql.end() };
}

function pgApplication(connectionString: string): Application {
  const pool = new pg.Pool({ connectionString });
  return { begin: async (work) => commitOn(await pool.connect(), work), [Symbol.asyncDispose]: () => pool.end() };
}

async function commitOn(
  connection: { query(text: string): Promise<unknown>; release(): void },
  work: (client: unknown) => Promise<void>,
): Promise<void> {
  try {
    await connection.query("begin");
    await work(connection);
    await connection.query("commit");
  } finally {
    connection.release();
  }
}

/** Uses the stand-in for a libSQL server. */
export async function gatedLibsql(): Promise<GatedDatabase> {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(await startHrana(stack.use(temporaryFile()).path));
  const direct = stack.adopt(createClient({ url, fetch: fetchOnNewConnection }), (client) => client.close());
  await migrate(libsqlStorage(direct));
  await direct.execute("create table orders (id int)");
  const gate = new HranaGate();
  return {
    gate,
    storage: () => libsqlStorage(createClient({ url, fetch: gate.fetch })),
    application() {
      const client = createClient({ url, fetch: gate.fetch });
      return {
        async begin(work) {
          const tx = await client.transaction("write");
          await work(tx);
          await tx.commit();
        },
        [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
      };
    },
    write: (tx: Transaction) => tx.execute({ sql: "insert into orders values (?)", args: [1] }),
    countWritten: async () => (await direct.execute("select id from orders")).rows.length,
    ...disposing(stack.move()),
  };
}

export async function gatedMysql(url: string): Promise<GatedDatabase> {
  await using stack = new AsyncDisposableStack();
  const database = stack.use(await freshMysqlDatabase(url));
  await migrate(mysqlStorage(database.pool));
  await database.query("create table orders (id int)");
  const gate = stack.use(await mysqlGate(database.url));
  return {
    gate,
    // mysql2's connect timeout does not follow virtual time.
    storage: () => mysqlStorage((options) => createPool({ uri: gate.url, ...options, connectTimeout: 0 })),
    application() {
      const pool = createPool({ uri: gate.url, connectTimeout: 0 });
      return {
        begin: async (work) => commitOn(await pool.getConnection(), work),
        [Symbol.asyncDispose]: () => pool.end(),
      };
    },
    write: (connection: PoolConnection) => connection.query("insert into orders values (?)", [1]),
    countWritten: async () => (await database.query("select id from orders")).length,
    ...disposing(stack.move()),
  };
}

async function migrate(storage: Storage): Promise<void> {
  try {
    await storage.migrate();
  } finally {
    await storage.close();
  }
}

function disposing(stack: AsyncDisposableStack): AsyncDisposable {
  return { [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
