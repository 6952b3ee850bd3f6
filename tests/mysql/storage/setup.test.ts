// Setups on which the guarantees would not hold are rejected before anything is written.
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { inspect } from "node:util";
import { createPool, type Pool, type PoolConnection, type QueryOptions } from "mysql2";
import { createOutbox, DatabaseUnreachable, event, fire, type Outbox, receiver, runRelay } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freshMysqlDatabase, type MysqlDatabase, queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<null>("order.placed");

interface App extends AsyncDisposable {
  readonly pool: Pool;
  readonly outbox: Outbox;
}

/** An outbox on a pool of its own. `prepare` gets each new connection. */
function openApp(url: string, prepare: (connection: PoolConnection) => unknown = () => {}): App {
  const pool = createPool(url).on("connection", prepare);
  const outbox = createOutbox({ storage: mysqlStorage(pool), receivers: [receiver(Placed, "mail", () => {})] });
  return {
    pool,
    outbox,
    [Symbol.asyncDispose]: async () => {
      await outbox.close();
      await pool.promise().end().catch(() => {}); // rejects if a connection could not be opened
    },
  };
}

/** A stand-in for another server: the real one answers, but `version()` is replaced with this text. */
function reportingVersion(version: string): (connection: PoolConnection) => void {
  return (connection) => {
    const query = connection.query.bind(connection);
    Reflect.set(
      connection,
      "query",
      (options: QueryOptions, callback: () => void) =>
        query({ ...options, sql: options.sql.replace("version()", `'${version}'`) }, callback),
    );
  };
}

function fireOne({ outbox }: App): Promise<string | null> {
  return outbox.transaction((tx) => fire(tx, Placed(null)));
}

function fireJoined({ outbox }: App, pool: Pool): Promise<void> {
  return outbox.joining(async (join) => {
    const connection = await pool.promise().getConnection();
    try {
      await connection.beginTransaction();
      await fire(join(connection), Placed(null));
      await connection.commit();
    } finally {
      await connection.rollback();
      connection.release();
    }
  });
}

describe("first use of MySQL", () => {
  let database: MysqlDatabase;
  before(async () => {
    database = await freshMysqlDatabase();
    await mysqlStorage(database.pool).migrate();
  });
  after(() => database[Symbol.asyncDispose]());

  async function countEvents(url = database.url): Promise<unknown> {
    return (await queryOnce(url, "select count(*) as total from owed_events"))[0]!.total;
  }

  /** Every way to start fails, each time, and writes no event. */
  async function assertRejected(app: App, message: RegExp, url = database.url): Promise<void> {
    const events = await countEvents(url);
    await assert.rejects(fireOne(app), { name: "TypeError", message });
    await assert.rejects(app.outbox.storage.migrate(), { name: "TypeError", message });
    await assert.rejects(runRelay(app.outbox), { name: "TypeError", message });
    assert.equal(await countEvents(url), events);
  }

  it("rejects a table that is not InnoDB, until the suggested statement has run", async () => {
    await database.query("alter table owed_dedupe_keys engine = MyISAM");
    await using app = openApp(database.url);
    const message = /the table owed_dedupe_keys is not InnoDB.*run: alter table owed_dedupe_keys engine = InnoDB$/;
    try {
      await assertRejected(app, message);
      await assert.rejects(fireJoined(app, app.pool), { name: "TypeError", message });
    } finally {
      await database.query("alter table owed_dedupe_keys engine = InnoDB");
    }
    assert.ok(await fireOne(app));
  });

  it("creates InnoDB tables whatever the default engine is, and ignores the application's tables", async () => {
    await using other = await freshMysqlDatabase();
    await other.query("create table owed_by_customers (id int) engine = MyISAM");
    await using app = openApp(other.url, (connection) => connection.query("set default_storage_engine = MyISAM"));
    await app.outbox.storage.migrate();
    await using restarted = openApp(other.url);
    assert.ok(await fireOne(restarted));
  });

  it("rejects a connection without a database", async () => {
    await using app = openApp(new URL("/", database.url).href);
    await assertRejected(app, /no database is selected; name one in the URL/);
  });

  it("rejects a pool that sets the session's timestamp", async () => {
    await using app = openApp(database.url, (connection) => connection.query("set timestamp = 1700000000"));
    await assertRejected(app, /the session variable timestamp is set/);
  });

  it("rejects a pool without autocommit, but joins a connection without it", async () => {
    await using manual = openApp(database.url, (connection) => connection.query("set autocommit = 0"));
    await assertRejected(manual, /autocommit is off/);
    await using app = openApp(database.url);
    const events = await countEvents();
    await fireJoined(app, manual.pool);
    assert.equal(await countEvents(), Number(events) + 1);
  });

  it("rejects a statement-based binary log, and accepts a mixed one", async () => {
    await using server = await startMysql({ options: ["--binlog-format=STATEMENT"] });
    await using mixed = openApp(server.url, (connection) => connection.query("set binlog_format = MIXED"));
    await mixed.outbox.storage.migrate();
    assert.ok(await fireOne(mixed));
    await using app = openApp(server.url);
    await assertRejected(app, /binlog_format is STATEMENT.*set it to ROW/, server.url);
  });

  describe("with a stand-in for the server's version", () => {
    const rejected = {
      "5.7.44-log": /it is MySQL 5\.7\.44-log; upgrade to 8\.0\.30 or later/,
      "8.0.29": /it is MySQL 8\.0\.29; upgrade/,
      "8.0.3-rc": /it is MySQL 8\.0\.3-rc; upgrade/,
      "10.11.6-MariaDB-0+deb12u1": /it is MariaDB, whose transactions and locks differ/,
      "8.0.11-TiDB-v7.5.1": /it is TiDB/,
      "8.0.30-Vitess": /it is Vitess/,
    };
    for (const [version, message] of Object.entries(rejected)) {
      it(`rejects ${version}`, async () => {
        await using app = openApp(database.url, reportingVersion(version));
        await assertRejected(app, message);
      });
    }

    for (const version of ["8.0.30", "8.0.36-28", "8.1.0", "9.0.1-commercial"]) {
      it(`accepts ${version}`, async () => {
        await using app = openApp(database.url, reportingVersion(version));
        assert.ok(await fireOne(app));
      });
    }
  });

  it("reports missing migrations", async () => {
    await using empty = await freshMysqlDatabase();
    await using app = openApp(empty.url);
    await assert.rejects(fireOne(app), { name: "MigrationsMissing" });
    await assert.rejects(fireJoined(app, app.pool), { name: "MigrationsMissing" });
    await assert.rejects(runRelay(app.outbox), { name: "MigrationsMissing" });
  });

  it("reports an unreachable server by its address, and recovers", async () => {
    await using proxy = await tcpProxy(database.url);
    proxy.refuse();
    await using app = openApp(proxy.url);
    await assert.rejects(fireOne(app), (error) => {
      assert.ok(error instanceof DatabaseUnreachable, String(error));
      assert.equal(error.address, `mysql://${new URL(proxy.url).host}/${database.name}`);
      return true;
    });
    proxy.heal();
    assert.ok(await fireOne(app));
  });

  it("reports a wrong password without showing it, and not as an outage", async () => {
    const url = Object.assign(new URL(database.url), { password: "not-the-password" });
    url.searchParams.set("allowPublicKeyRetrieval", "true");
    await using app = openApp(url.href);
    for (const start of [() => fireOne(app), () => runRelay(app.outbox)]) {
      await assert.rejects(start, (error) => {
        assert.ok(!(error instanceof DatabaseUnreachable));
        assert.match(String(error), /Access denied/);
        assert.doesNotMatch(inspect(error, { depth: null }), /not-the-password/);
        return true;
      });
    }
  });

  it("keeps the outboxes of two prefixes apart", async () => {
    const storage = backendOf(mysqlStorage(database.pool, { prefix: "a".repeat(36) }));
    await storage.migrate();
    await using outbox = createOutbox({ storage, receivers: [], events: [Placed] });
    const events = await countEvents();
    const id = await outbox.transaction((tx) => fire(tx, Placed(null)));
    assert.deepEqual((await storage.findEvents({})).map((one) => one.id), [id]);
    assert.equal(await countEvents(), events);
  });

  it("rejects what is not a pool, without showing a URL's password", async () => {
    const connection = await database.pool.getConnection();
    connection.release();
    for (const source of [undefined, null, {}, "mysql://app:secret@127.0.0.1/shop", connection]) {
      assert.throws(() => mysqlStorage(source as never), { name: "TypeError", message: /^(?!.*secret).*createPool/ });
    }
  });

  it("rejects a factory that makes no new pool, at first use", async () => {
    await assert.rejects(mysqlStorage(() => ({}) as never).migrate(), { name: "TypeError", message: /createPool/ });
    await assert.rejects(mysqlStorage(() => database.pool).migrate(), /must make a new pool each time/);
  });

  it("rejects invalid options", () => {
    for (const prefix of ["", "Owed_", "1st_", "a-b", "a`b", "a".repeat(37), 7]) {
      assert.throws(() => mysqlStorage(database.pool, { prefix: prefix as string }), /Cannot use the prefix/);
    }
    for (const maxConnections of [0, 1.5, "8", NaN]) {
      const options = { maxConnections: maxConnections as number };
      assert.throws(() => mysqlStorage(() => assert.fail("made a pool"), options), /maxConnections/);
    }
    assert.throws(() => mysqlStorage(database.pool, { schema: "owed" } as never), /schema/);
  });
});
