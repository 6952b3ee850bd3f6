import { type Connection as CallbackConnection, createPool as createCallbackPool } from "mysql2";
import { type Connection, createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { freshMysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { ofConsumers, type OpenDatabase, type Row } from "./harness.ts";

const tables = [
  "events",
  "deliveries",
  "dedupe_keys",
  "locks",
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

/** How the storage gets its connections. It shares a pool with the user's code. */
export type MysqlSetup = "a promise pool" | "a callback pool" | "a factory";

/** A storage, and the user's pool. */
interface Process extends Pick<OpenDatabase, "client" | "begin">, AsyncDisposable {
  readonly storage: Backend;
}

function connect(uri: string, setup: MysqlSetup, connectionLimit = 8): Process {
  const callbackPool = createCallbackPool({ uri, connectionLimit });
  const pool = callbackPool.promise();
  const hasCallbacks = setup === "a callback pool";
  const client = hasCallbacks ? callbackPool : pool;
  const storage = backendOf(
    mysqlStorage(setup === "a factory" ? (options) => createPool({ uri, ...options }) : client),
  );
  return {
    storage,
    client,
    begin: async (work) => {
      const connection = await pool.getConnection();
      try {
        await connection.beginTransaction();
        const result = await work(hasCallbacks ? connection.connection : connection);
        await connection.commit();
        return result;
      } catch (error) {
        await connection.rollback();
        throw error;
      } finally {
        connection.release();
      }
    },
    [Symbol.asyncDispose]: async () => {
      await storage.close();
      await pool.end();
    },
  };
}

async function execute(client: unknown, sql: string): Promise<Row[]> {
  const connection = client as Connection | CallbackConnection;
  return rowsOf(await ("promise" in connection ? connection.promise() : connection).query(sql));
}

/** How the first storage and the user's pool connect. */
interface FirstProcess {
  /** The URL of a proxy to the server. */
  readonly via?: string;
  /** The size of the user's pool. */
  readonly connectionLimit?: number;
}

/** An empty database. `second` has its own pools, as another process would. */
export async function openMysql(setup: MysqlSetup, { via, connectionLimit }: FirstProcess = {}): Promise<OpenDatabase> {
  const cleanup = new AsyncDisposableStack();
  const { url, query } = cleanup.use(await freshMysqlDatabase());
  const scripts = cleanup.adopt(createPool({ uri: url, multipleStatements: true }), (pool) => pool.end());
  const firstUrl = via === undefined ? url : new URL(new URL(url).pathname, via).href;
  const { storage, client, begin } = cleanup.use(connect(firstUrl, setup, connectionLimit));
  const table = (name: string) => `owed_${name}`;
  return {
    storage,
    second: cleanup.use(connect(url, setup)).storage,
    client,
    table,
    query,
    execute,
    sleep: "select sleep(60)",
    begin,
    nextDeliveryId: async (id) => void await query(`alter table ${table("deliveries")} auto_increment = ${id}`),
    clear: async () => void await scripts.query(tables.map((name) => `delete from ${table(name)}`).join("; ")),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}
