/** The private databases of a rehearsal, and what their administrators do to them. */
import type { Socket } from "node:net";
import { createConnection, createPool } from "mysql2/promise";
import postgres from "postgres";
import type { Storage } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { Row } from "../../suite/storage/harness.ts";
import { queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { mysqlError, postgresError, refusingProxy } from "../../support/refusing_proxy.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { directSqlIn } from "../ledger.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** One process's access to the database. */
export interface Link {
  readonly storage: Storage;
  /** Runs the application's SQL in a transaction, as a prepared statement where the driver has them. */
  execute(client: unknown, sql: string): Promise<unknown>;
  /** Rejects with the driver's error for a statement that was prepared before its table changed. */
  sendStaleStatement(client: unknown): Promise<unknown>;
  /** Drops the connections for good, as the death of the process does. */
  sever(): void;
}

/** A migrated database. A fault lasts until its result is disposed. */
export interface Database extends AsyncDisposable {
  /** The tables that hold events, all deliveries, successes and consumed messages. */
  readonly tables: Readonly<Record<"events" | "deliveries" | "history" | "inbox", string>>;
  link(): Promise<Link>;
  /** Runs SQL as the administrator. */
  query(sql: string): Promise<readonly Row[]>;
  /** Blocks writes to a table, as building an index does. */
  lock(table: string): Promise<AsyncDisposable>;
  readonly server?: Server;
}

/** The faults that a file cannot have. */
export interface Server {
  stop(): Promise<AsyncDisposable>;
  /** Makes a proxy refuse new connections with {@link REFUSAL}. Open ones keep working. */
  refuseLogins(): Disposable;
  revokeUpdates(): Promise<AsyncDisposable>;
}

/** No list in the library has this text. */
export const REFUSAL = "tenant is being moved";

/** A prepared statement outlives the rollback, so each call names a new one. */
const STALE_ON_POSTGRES = `do $$
  declare statement_name text := gen_random_uuid();
  begin
    create temporary table rates (cents integer);
    execute format('prepare %I as select * from rates', statement_name);
    alter table rates add column currency text;
    execute format('execute %I', statement_name);
  end $$`;
/** MySQL keeps sending this error while its `table_definition_cache` is too small. */
const STALE_ON_MYSQL =
  "signal sqlstate 'HY000' set mysql_errno = 1615, message_text = 'Prepared statement needs to be re-prepared'";

export const PREFIXED_TABLES: Database["tables"] = {
  events: "owed_events",
  deliveries: "owed_deliveries",
  history: "owed_deliveries",
  inbox: "owed_inbox",
};

export function undoneBy(undo: () => unknown): AsyncDisposable {
  return { [Symbol.asyncDispose]: async () => void await undo() };
}

export async function openPostgres(): Promise<Database> {
  const server = await startPostgres(availablePostgresVersion(18));
  const connect = () => postgres(server.url, { max: 1, onnotice: () => {} });
  const query = async (text: string): Promise<Row[]> => {
    const sql = connect();
    return await sql.unsafe(text).finally(() => sql.end());
  };
  await query(`create role shop login;
    alter default privileges grant usage on schemas to shop;
    alter default privileges grant all on tables to shop;
    alter default privileges grant all on sequences to shop`);
  return await behindProxy(server, {
    tables: { events: "owed.events", deliveries: "owed.every_delivery", history: "owed.history", inbox: "owed.inbox" },
    query,
    open: (url) => ({
      storage: postgresStorage(url, { driver: postgres }),
      execute: (client, sql) => (client as postgres.Sql).unsafe(sql, [], { prepare: true, simple: false } as object),
      sendStaleStatement: (client) => (client as postgres.Sql).unsafe(STALE_ON_POSTGRES),
    }),
    lock: async (table) => {
      const sql = connect();
      await sql.unsafe(`begin; lock table ${table} in share mode`);
      return undoneBy(() => sql.end({ timeout: 0 }));
    },
    refuse: (client) => client.once("data", () => client.end(postgresError("XX000", REFUSAL))),
    updates: "update on owed.deliveries",
  });
}

export async function openMysql(): Promise<Database> {
  const server = await startMysql();
  const query = (sql: string) => queryOnce(server.url, sql);
  await query("create user shop");
  await query("grant select, insert, delete on test.* to shop");
  const database = await behindProxy(server, {
    tables: PREFIXED_TABLES,
    query,
    open: (uri) => {
      const storage = backendOf(mysqlStorage((options) => createPool({ uri, ...options })));
      const { execute } = directSqlIn(storage);
      return { storage, execute, sendStaleStatement: (client) => execute(client, STALE_ON_MYSQL) };
    },
    lock: async (table) => {
      const connection = await createConnection(server.url);
      await connection.query(`lock tables ${table} read`);
      return undoneBy(() => connection.end());
    },
    refuse: (client) => client.end(mysqlError(1105, REFUSAL, 0)),
    updates: "update on owed_deliveries",
  });
  // Only a table's privilege can be revoked from open sessions.
  for (const row of await query("show tables")) await query(`grant update on ${row.Tables_in_test} to shop`);
  return database;
}

interface Dialect extends Pick<Database, "tables" | "query" | "lock"> {
  open(url: string): Omit<Link, "sever">;
  refuse(client: Socket): void;
  /** The privilege that claims need. */
  readonly updates: string;
}

async function behindProxy(
  server: AsyncDisposable & { url: string; stop(): Promise<void>; start(): Promise<void> },
  { open, refuse, updates, ...admin }: Dialect,
): Promise<Database> {
  const stack = new AsyncDisposableStack();
  stack.use(server);
  const { storage } = open(server.url);
  await storage.migrate().finally(() => storage.close());
  const proxy = stack.use(await refusingProxy(server.url.replace(/\w+@/, "shop@"), refuse));
  proxy.limit = Infinity;
  return {
    ...admin,
    link: async () => {
      const network = stack.use(await tcpProxy(proxy.url));
      const sever = (): void => {
        network.cut("end");
        network.refuse();
      };
      return { ...open(network.url), sever };
    },
    server: {
      stop: () => server.stop().then(() => undoneBy(server.start)),
      refuseLogins: () => {
        proxy.limit = 0;
        return { [Symbol.dispose]: () => proxy.limit = Infinity };
      },
      revokeUpdates: async () => {
        await admin.query(`revoke ${updates} from shop`);
        return undoneBy(() => admin.query(`grant ${updates} to shop`));
      },
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
