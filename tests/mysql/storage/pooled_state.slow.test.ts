// What the application's SQL leaves on a pooled connection must not change what the storage's statements do.
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { createPool, type Pool, type PoolConnection, type PoolOptions } from "mysql2/promise";
import {
  checkOutbox,
  consumer,
  createOutbox,
  deliverPending,
  type DeliveryContext,
  event,
  fire,
  handle,
  type Outbox,
  pruneEvents,
  publish,
  receiveMessage,
  receiver,
} from "../../../mod.ts";
import { Connections } from "../../../src/storage/mysql/connection/connections.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { quoted, raw } from "../../../src/storage/mysql/escaped_sql.ts";
import { mysqlTables } from "../../../src/storage/mysql/identifiers.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { freshMysqlDatabase, type MysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Billed = event<{ n: number }>("billed", { key: () => "same" });
const mail = receiver(Billed, "mail", () => {});

/** Has no outbox, so a statement that strays into it fails. */
let tenant: MysqlDatabase;
/** Has an outbox, so a statement that strays into it succeeds. */
let neighbour: MysqlDatabase;

const countIn = async (database: MysqlDatabase, table: string) =>
  (await database.query(`select count(*) as n from ${table}`))[0]!.n;

/** With one connection, each statement meets what the last one left. */
function poolOn(cleanup: AsyncDisposableStack, uri: string, options: PoolOptions = {}): Pool {
  return cleanup.adopt(createPool({ uri, connectionLimit: 1, ...options }), (pool) => pool.end());
}

async function migrated(cleanup: AsyncDisposableStack): Promise<{ own: MysqlDatabase; pool: Pool; outbox: Outbox }> {
  const own = cleanup.use(await freshMysqlDatabase());
  const pool = poolOn(cleanup, own.url);
  const outbox = cleanup.use(createOutbox({ storage: mysqlStorage(pool), receivers: [mail] }));
  await outbox.storage.migrate();
  return { own, pool, outbox };
}

function fireJoined(outbox: Outbox, pool: Pool, afterJoin = "do 0"): Promise<unknown> {
  return outbox.joining(async (join) => {
    const connection = await pool.getConnection();
    try {
      await connection.beginTransaction();
      const tx = join(connection);
      await connection.query(afterJoin);
      await fire(tx, Billed({ n: 0 }), { dedupeKey: crypto.randomUUID(), serialize: true });
      await connection.commit();
    } catch (error) {
      await connection.rollback();
      throw error;
    } finally {
      connection.release();
    }
  });
}

/** Makes a pool send a statement on its connections before anyone gets them. */
type Hook = (pool: Pool, statement: string) => void;

const listen: Hook = (pool, statement) => pool.on("connection", (connection) => connection.query(statement));

/** Wraps `getConnection` of the callback pool, which serves both the promise pool and the storage. */
function wrap(when: "always" | "once"): Hook {
  return ({ pool }, statement) => {
    const original = pool.getConnection.bind(pool);
    const seen = new WeakSet<object>();
    pool.getConnection = (callback) =>
      original((error, connection) => {
        if (error || when === "once" && seen.has(connection)) return callback(error, connection);
        seen.add(connection);
        connection.query(statement, (error) => callback(error, connection));
      });
  };
}

const HOOKS: readonly [name: string, hook: Hook, selects: boolean][] = [
  ["no hook", () => {}, false],
  ["a listener that selects the database", listen, true],
  ["a listener that selects none", listen, false],
  ["a wrapper that selects the database at every checkout", wrap("always"), true],
  ["a wrapper that selects the database once per connection", wrap("once"), true],
  ["a wrapper that selects none", wrap("always"), false],
];

describe("a pooled MySQL connection", () => {
  before(async () => {
    [tenant, neighbour] = await Promise.all([freshMysqlDatabase(), freshMysqlDatabase()]);
    await tenant.query("create table invoices (n int)");
    await mysqlStorage(neighbour.pool).migrate();
  });
  after(() => Promise.all([tenant, neighbour].map((database) => database[Symbol.asyncDispose]())));

  it("keeps every table in the pool's database after a USE that precedes the first statement", async () => {
    await using cleanup = new AsyncDisposableStack();
    const own = cleanup.use(await freshMysqlDatabase());
    const pool = poolOn(cleanup, own.url);
    await pool.query(`use ${tenant.name}`);
    const broker = inProcessBroker();
    const bill = receiver(Billed, "bill", async ({ n }, ctx: DeliveryContext<PoolConnection>) => {
      await (await ctx.transaction()).client.query("insert into invoices values (?)", [n]);
    }, { ordered: true });
    const outbox = cleanup.use(
      createOutbox({ storage: mysqlStorage(pool), receivers: [bill, publish(broker, Billed)] }),
    );

    assert.equal((await outbox.storage.migrate()).length, backendOf(outbox.storage).migrations.length);
    await fireJoined(outbox, pool);
    await outbox.transaction((tx) => fire(tx, Billed({ n: 1 })));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 4 });
    const reader = consumer("reader", { outbox, handlers: { billed: handle(Billed, () => {}) }, rank: () => 1 });
    assert.equal(await receiveMessage(reader, broker.published[0]!), "processed");
    assert.deepEqual(await checkOutbox(outbox), []);
    assert.deepEqual([await countIn(own, "owed_events"), await countIn(own, "owed_inbox")], [2, 1]);
    assert.deepEqual(await pruneEvents(outbox, { now: new Date("2100-01-01") }), { events: 2, deliveries: 4 });

    assert.equal(await countIn(tenant, "invoices"), 2);
    assert.equal((await tenant.query("show tables")).length, 1);
    assert.deepEqual(rowsOf(await pool.query("select database() as name")), [{ name: tenant.name }]);
  });

  it("fires into its own outbox after a USE inside a transaction", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own, pool, outbox } = await migrated(cleanup);
    await fireJoined(outbox, pool, `use ${neighbour.name}`);
    await pool.query(`use ${own.name}`);
    await outbox.transaction(async (tx) => {
      await (tx.client as PoolConnection).query(`use ${neighbour.name}`);
      await fire(tx, Billed({ n: 1 }));
    });
    assert.deepEqual([await countIn(own, "owed_events"), await countIn(neighbour, "owed_events")], [2, 0]);
  });

  it("refuses a joined connection that was opened on another database", async () => {
    await using cleanup = new AsyncDisposableStack();
    const [{ own, outbox }, other] = [await migrated(cleanup), await migrated(cleanup)];
    await assert.rejects(fireJoined(outbox, other.pool), /not on the outbox's database/);
    assert.deepEqual([await countIn(own, "owed_events"), await countIn(other.own, "owed_events")], [0, 0]);
  });

  it("refuses a join after a wrapper of the promise pool has selected another database", async () => {
    await using cleanup = new AsyncDisposableStack();
    const [{ own: configured, pool, outbox }, { own: selected }] = [await migrated(cleanup), await migrated(cleanup)];
    const original = pool.getConnection.bind(pool);
    pool.getConnection = async () => {
      const connection = await original();
      await connection.query(`use ${selected.name}`);
      return connection;
    };
    await assert.rejects(fireJoined(outbox, pool), /not on the outbox's database/);
    assert.deepEqual([await countIn(configured, "owed_events"), await countIn(selected, "owed_events")], [0, 0]);
  });

  for (const [name, hook, selects] of HOOKS) {
    it(`finds an existing outbox despite a USE, on a pool with ${name}`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const { own } = await migrated(cleanup);
      const connect = (options: PoolOptions): Pool => {
        const pool = createPool({ uri: selects ? tenant.url : own.url, ...options });
        hook(pool, selects ? `use ${own.name}` : "do 0");
        return pool;
      };
      let fired = 0;
      for (const source of ["a factory", "a new pool", "a used pool"]) {
        for (const firstUse of ["join", "migrate"]) {
          const pool = cleanup.adopt(connect({ connectionLimit: 2 }), (pool) => pool.end());
          if (source === "a used pool") await pool.query("do 0");
          const storage = mysqlStorage(source === "a factory" ? connect : pool);
          await using outbox = createOutbox({ storage, receivers: [mail] });
          await pool.query(`use ${neighbour.name}`);
          if (firstUse === "migrate") assert.deepEqual(await storage.migrate(), [], source);
          await fireJoined(outbox, pool);
          assert.deepEqual(await deliverPending(outbox), { succeeded: 1 }, `${source}, ${firstUse}`);
          assert.equal(await countIn(own, "owed_events"), ++fired);
        }
      }
      assert.equal((await tenant.query("show tables")).length, 1);
    });
  }

  it("follows a hook in a first join that fills a used pool, and is not moved afterwards", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own } = await migrated(cleanup);
    const pool = poolOn(cleanup, neighbour.url);
    pool.on("connection", (connection) => connection.query(`use ${own.name}`));
    await pool.query("do 0");
    const outbox = cleanup.use(createOutbox({ storage: mysqlStorage(pool), receivers: [mail] }));
    await fireJoined(outbox, pool);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    await pool.query(`use ${neighbour.name}`);
    await fireJoined(outbox, pool);
    assert.deepEqual([await countIn(own, "owed_events"), await countIn(neighbour, "owed_events")], [2, 0]);
  });

  it("follows a wrapper that delegates to a full pool, and is not moved afterwards", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own } = await migrated(cleanup);
    const pool = poolOn(cleanup, neighbour.url);
    wrap("once")(pool, `use ${own.name}`);
    const { config, getConnection } = pool.pool;
    const delegate = { config, getConnection } as typeof pool.pool;
    const outbox = cleanup.use(createOutbox({ storage: mysqlStorage(delegate), receivers: [mail] }));
    await fireJoined(outbox, pool);
    await pool.query(`use ${neighbour.name}`);
    assert.equal(await backendOf(outbox.storage).failover!.isReadOnly(), false);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    await pool.query(`use ${neighbour.name}`);
    await fireJoined(outbox, pool);
    assert.deepEqual([await countIn(own, "owed_events"), await countIn(neighbour, "owed_events")], [2, 0]);
  });

  it("handles any name that a hook selects, if the pool names none", async () => {
    await using cleanup = new AsyncDisposableStack();
    const name = `${tenant.name} \`$&'é?/*own*/database()`;
    await tenant.query(`create database ${quoted(name)}`);
    cleanup.defer(async () => void await tenant.query(`drop database ${quoted(name)}`));
    const pool = poolOn(cleanup, new URL("/", tenant.url).href);
    pool.pool.on("connection", (connection) => connection.query(`use ${quoted(name)}`));
    const outbox = cleanup.use(createOutbox({ storage: mysqlStorage(pool), receivers: [mail] }));
    await outbox.storage.migrate();
    await fireJoined(outbox, pool, `use ${neighbour.name}`);
    assert.equal(await countIn(tenant, `${quoted(name)}.owed_events`), 1);
    assert.deepEqual(await checkOutbox(outbox), []);
  });

  it("is replaced once MySQL refuses a delete because of the selected database", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own, pool, outbox } = await migrated(cleanup);
    await pool.query("use information_schema");
    const once = () => outbox.transaction((tx) => fire(tx, Billed({ n: 1 }), { dedupeKey: "once" }));
    await assert.rejects(once(), { errno: 1044 });
    await once();
    assert.equal(await countIn(own, "owed_events"), 1);
  });

  it("is killed if its receiver hangs after a USE", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own, outbox } = await migrated(cleanup);
    await outbox.transaction((tx) => fire(tx, Billed({ n: 1 })));
    const [claimed] = await backendOf(outbox.storage).claim({
      worker: "a",
      limit: 1,
      receivers: [{ key: "mail", leaseMs: 60_000 }],
    });
    const opened = await backendOf(outbox.storage).acknowledge(claimed!.fence, { timeoutMs: 60_000 });
    const client = opened!.tx.client as PoolConnection;
    await client.query(`use ${tenant.name}`);
    // Unlike SLEEP, this does not notice that its client has gone.
    const hung = assert.rejects(
      client.query("do benchmark(2000000000, sha2('a', 256))"),
      /outbox closed this connection/,
    );
    await opened!.abandon();
    await hung;
    assert.equal((await own.query("select 1 from owed_deliveries for update skip locked")).length, 1);
  });

  it("reads every row despite sql_select_limit", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { own, pool, outbox } = await migrated(cleanup);
    await pool.query("set sql_select_limit = 0");
    for (const n of [1, 2, 1]) {
      await outbox.transaction((tx) => fire(tx, Billed({ n }), { dedupeKey: `${n}`, onDuplicate: "ignore" }));
    }
    assert.equal(await countIn(own, "owed_events"), 2);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual(await checkOutbox(outbox), []);
  });

  const leftovers: Record<string, readonly string[]> = {
    "autocommit off": ["set autocommit = 0"],
    "an open transaction": ["begin", "insert into drafts values (1)"],
  };
  for (const [title, statements] of Object.entries(leftovers)) {
    it(`is replaced if it was released with ${title}`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const { own, pool, outbox } = await migrated(cleanup);
      await own.query("create table drafts (n int)");
      const leave = async () => {
        // In one checkout, or a background statement could replace the connection between two of them.
        const connection = await pool.getConnection();
        for (const statement of statements) await connection.query(statement);
        connection.release();
      };
      await leave();
      await outbox.transaction((tx) => fire(tx, Billed({ n: 1 })));
      await leave();
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      await leave();
      assert.deepEqual(await deliverPending(outbox), {});

      // A snapshot from the last poll would hide this.
      const other = cleanup.use(createOutbox({ storage: mysqlStorage(own.pool), receivers: [mail] }));
      await other.transaction((tx) => fire(tx, Billed({ n: 2 })));
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });

      const session = new Connections(pool, mysqlTables("owed_"), 4, undefined).session("write", "work");
      // The first use also checks the setup.
      for (const n of [2, 3]) {
        await leave();
        await session.execute(raw(`insert into drafts values (${n})`));
      }
      assert.deepEqual(await own.query("select n from drafts order by n"), [{ n: 2 }, { n: 3 }]);
    });
  }

  it("gives up if every new connection has autocommit off", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { pool, outbox } = await migrated(cleanup);
    pool.pool.on("connection", (connection) => connection.query("set autocommit = 0"));
    await pool.query("set autocommit = 0");
    await assert.rejects(backendOf(outbox.storage).pendingMigrations(), {
      name: "TypeError",
      message: /restore autocommit/,
    });
  });
});
