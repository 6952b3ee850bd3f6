import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { createPool, type PoolConnection } from "mysql2/promise";
import { createOutbox, deliverPending, event, fire, fireAll, receiver } from "../../../mod.ts";
import { Connections } from "../../../src/storage/mysql/connection/connections.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { MysqlStorage } from "../../../src/storage/mysql/storage.ts";
import { mysqlTables } from "../../../src/storage/mysql/identifiers.ts";
import { endingWith, failureSuite, networkOutages, type Outage, type Site } from "../../suite/failures/suite.ts";
import { freshMysqlDatabase, queryOnce, rowsOf } from "../../support/mysql.ts";
import { type MysqlServer, startMysql } from "../../support/mysql_server.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** A database and an account of the same name. */
interface MysqlSite extends Site {
  readonly name: string;
  readonly proxy: TcpProxy;
}

/** InnoDB's error for a full disk, wherever an outcome needs space. Claims reuse their page. */
const FULL = "and exists (select 1 from disk) then signal sqlstate 'HY000' set mysql_errno = 1114; end if";
const IS_SETTLED = "for each row if new.completed_at is not null";
const TABLES = [
  "create table effects (name text)",
  "create table disk (is_full bool)",
  `create trigger settled before update on owed_deliveries ${IS_SETTLED} ${FULL}`,
  `create trigger processed before update on owed_inbox ${IS_SETTLED} ${FULL}`,
  `create trigger received before insert on owed_inbox for each row if true ${FULL}`,
];

const Paid = event<null>("order.paid");

let server: MysqlServer;

async function startSite(isShared: boolean, deadlineMs: number | undefined): Promise<MysqlSite> {
  const stack = new AsyncDisposableStack();
  const { name, pool, query } = stack.use(await freshMysqlDatabase(server.url));
  const direct = mysqlStorage(pool);
  await direct.migrate();
  const account = [`create user ${name} identified by 'secret'`, `grant all on ${name}.* to ${name}`];
  for (const statement of [...TABLES, ...account]) await query(statement);
  const proxy = stack.use(await tcpProxy(`mysql://${name}:secret@127.0.0.1:${server.port}/${name}`));
  const connect = (options: object) =>
    createPool({
      uri: proxy.url,
      ssl: { rejectUnauthorized: false },
      connectTimeout: deadlineMs ?? 10_000,
      ...options,
    });
  const storageOn = (source: unknown) =>
    new MysqlStorage(new Connections(source, mysqlTables("owed_"), 8, undefined, deadlineMs));
  return {
    name,
    proxy,
    direct,
    open() {
      if (!isShared) return storageOn(connect);
      const shared = connect({ connectionLimit: 6 });
      // `end` reports a silent connection that the storage closes meanwhile.
      return endingWith(storageOn(shared), () => shared.end().catch(() => {}));
    },
    table: (table) => `owed_${table}`,
    query,
    execute: (client, text) => (client as PoolConnection).query(text),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** An outage that one statement begins for new connections, and another ends. `%` stands for the site's name. */
function ofAccount(cause: RegExp, begin: string, end: string): Outage<MysqlSite> {
  return {
    cause,
    async begin({ name, proxy, query }) {
      await query(begin.replace("%", name));
      proxy.cut("end");
    },
    end: ({ name, query }) => query(end.replace("%", name)),
  };
}

/** A mode of the whole server, which does not apply to its administrator. */
function ofServer(cause: RegExp, variable: string): Outage<MysqlSite> {
  return {
    cause,
    isServerWide: true,
    begin: ({ query }) => query(`set global ${variable} = on`),
    end: ({ query }) => query(`set global ${variable} = off`),
  };
}

describe("failure policy, MySQL", () => {
  before(async () => void (server = await startMysql()));
  after(() => server[Symbol.asyncDispose]());

  it("receivers share the connections that the server allows, and each runs once", async () => {
    await using site = await startSite(false, undefined);
    await site.query(`alter user ${site.name} with max_user_connections 3`);
    let calls = 0;
    const receivers = [receiver(Paid, "receipt", async (_, ctx) => {
      calls++;
      await ctx.transaction();
      await takeTime(20);
    })];
    await using outbox = createOutbox({ storage: site.open(), receivers });
    await outbox.transaction((tx) => fireAll(tx, Array(12).fill(Paid(null))));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 12 }), { succeeded: 12 });
    assert.equal(calls, 12);
  });

  it("at the connection limit, a query that a transaction waits for fails instead of waiting for it", async () => {
    await using site = await startSite(false, 2000);
    await site.query(`alter user ${site.name} with max_user_connections 1`);
    await using outbox = createOutbox({ storage: site.open(), receivers: [] });
    await assert.rejects(
      outbox.transaction(() => backendOf(outbox.storage).queries(monitorQueries).health()),
      /too many connections/,
    );
  });

  it("a statement that fills a temporary table uses an attempt", async () => {
    await using site = await startSite(false, undefined);
    const text =
      "signal sqlstate 'HY000' set mysql_errno = 1114, message_text = 'The table ''/tmp/#sql1_9_0'' is full'";
    const report = receiver(Paid, "report", async (_, ctx) => {
      await site.execute((await ctx.transaction()).client, text);
    }, { maxAttempts: 1 });
    await using outbox = createOutbox({ storage: site.open(), receivers: [report] });
    await outbox.transaction((tx) => fire(tx, Paid(null)));
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { dead: 1 });
  });

  it("one rejected write in a joined transaction replaces a shared pool's read-only connections", async () => {
    await using database = await freshMysqlDatabase(server.url);
    const { pool } = database;
    await using outbox = createOutbox({ storage: mysqlStorage(pool), receivers: [receiver(Paid, "mail", () => {})] });
    await outbox.storage.migrate();
    await database.query("create table orders (id int)");
    const order = () =>
      outbox.joining(async (join) => {
        const connection = await pool.getConnection();
        try {
          await connection.beginTransaction();
          // As an ORM reports it.
          await connection.query("insert into orders values (1)").catch((cause) => {
            throw new Error("Failed query", { cause });
          });
          await fire(join(connection), Paid(null));
          await connection.commit();
        } finally {
          await connection.rollback();
          connection.release();
        }
      });
    const demoted = await Promise.all([1, 2, 3].map(() => pool.getConnection()));
    for (const connection of demoted) await connection.query("set session transaction_read_only = on");
    for (const connection of demoted) connection.release();
    await assert.rejects(order(), /Failed query/);
    await order();
    assert.equal((await backendOf(outbox.storage).queries(monitorQueries).health()).owed, 1);
  });

  failureSuite<MysqlSite>({
    setups: {
      "mysql2": (deadlineMs) => startSite(false, deadlineMs),
      "shared mysql2": (deadlineMs) => startSite(true, deadlineMs),
    },
    outages: {
      ...networkOutages,
      "rejected credentials": ofAccount(
        /credentials rejected/,
        "alter user % identified by 'new'",
        "alter user % identified by 'secret'",
      ),
      // The hourly limit is the only one that can refuse an account's every connection.
      "the connection limit": {
        cause: /connection limit/,
        needsShortDeadline: true,
        async begin({ name, proxy, query }) {
          await query(`alter user ${name} with max_connections_per_hour 1`);
          await queryOnce(proxy.url, "do 0").catch(() => {});
          proxy.cut("end");
        },
        end: ({ name, query }) => query(`alter user ${name} with max_connections_per_hour 0`),
      },
      "offline mode": ofServer(/no connection: ER_SERVER_OFFLINE_MODE/, "offline_mode"),
      "a read-only server": ofServer(/read-only/, "read_only"),
      "a full disk": {
        cause: /out of disk/,
        begin: ({ query }) => query("insert into disk values (true)"),
        end: ({ query }) => query("delete from disk"),
      },
    },
    timeouts: {
      wait_timeout: {
        cause: /timed out the transaction \(4031\)/,
        async exceed(site, client) {
          const [session] = rowsOf(await (client as PoolConnection).query("select connection_id() as id"));
          await site.execute(client, "set wait_timeout = 1");
          const hasEnded = async () =>
            (await site.query("show processlist")).every(({ Id }) => Number(Id) !== Number(session!.id));
          await waitFor(hasEnded, { what: "the session to end", everyMs: 200 });
        },
      },
    },
  });
});
