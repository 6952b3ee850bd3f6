import { after, before, describe } from "node:test";
import { Pool } from "pg";
import postgres from "postgres3";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { type FailoverSite, silentFailoverSuite } from "../../suite/failures/silent_failover.ts";
import { postgresUrls } from "../../support/databases.ts";
import { type PostgresServer, startPostgres } from "../../support/postgres_server.ts";
import { postgresSetups, runOn } from "../../support/postgres_setups.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";

const { version } = postgresUrls().at(-1)!;
// A shared postgres.js or Bun.sql client cannot drop its silent connections.
const SETUPS = ["a URL with postgres.js 3", "a URL with postgres.js 4", "a factory of pg", "a pool of pg"];
if ("Bun" in globalThis) SETUPS.push("a factory of Bun.sql");

/** The database's address for each answered check of a session. */
const checked: string[] = [];
const { onRelayPool } = Connections.prototype;
Connections.prototype.onRelayPool = async function (...args) {
  const rows = await onRelayPool.apply(this, args);
  if (args[1].name.startsWith("owed_check_session_")) checked.push(this.address);
  return rows;
};

let server: PostgresServer;
let sites = 0;

function openStorage(setup: string, url: string, stack: AsyncDisposableStack): Backend {
  if (setup !== "a pool of pg") return stack.use(postgresSetups[setup]!(url, "owed"));
  // The check needs a free connection. Two handlers and the relay's maintenance can hold all four of the usual setup.
  const pool = stack.adopt(new Pool({ connectionString: url, max: 10 }), (pool) => pool.end());
  return backendOf(stack.adopt(postgresStorage(pool), (storage) => storage.close()));
}

async function startSite(setup: string, stack: AsyncDisposableStack): Promise<FailoverSite> {
  const database = `site_${++sites}`;
  await server.run("psql", "-Xc", `create database ${database}`, server.url);
  const url = new URL(database, server.url).href;
  const sql = stack.adopt(postgres(url, { max: 1, onnotice: () => {} }), (sql) => sql.end());
  const direct = postgresStorage(sql);
  await direct.migrate();
  await sql`create table effects (name text)`;
  const proxy = stack.use(await tcpProxy(url));
  const storage = openStorage(setup, proxy.url, stack);
  stack.defer(() => proxy.closeSilenced());
  const checkCount = () => checked.filter((address) => address.endsWith(database)).length;
  return {
    proxy,
    storage,
    direct,
    inboxTable: "owed.inbox",
    query: (text) => sql.unsafe(text),
    execute: runOn,
    async checks(count) {
      const target = checkCount() + count;
      await waitFor(() => checkCount() >= target, { what: "checks of the session", everyMs: 200 });
    },
  };
}

describe(`a silent failover, Postgres ${version}`, () => {
  before(async () => void (server = await startPostgres(version)));
  after(() => server[Symbol.asyncDispose]());

  silentFailoverSuite(Object.fromEntries(SETUPS.map((setup) => [setup, (stack) => startSite(setup, stack)])));
});
