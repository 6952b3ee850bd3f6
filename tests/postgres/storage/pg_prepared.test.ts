import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pool, PoolClient, PoolConfig } from "pg";
import { targetDigest } from "../../../src/storage/contract/keys.ts";
import { adaptPg } from "../../../src/storage/postgres/drivers/pg.ts";
import { MAX_STATEMENTS, STATEMENTS_WORTH_A_CHECK } from "../../../src/storage/postgres/drivers/pg_prepared.ts";
import { joinPg } from "../../../src/storage/postgres/drivers/pg_transactions.ts";
import { prepared, statement } from "../../../src/storage/postgres/statements/statement.ts";
import { integer } from "../../../src/storage/sql/columns.ts";
import { onePgConnection, PgShop, type PgShopOptions, preparedRuns } from "../../suite/storage/pg_shop.ts";
import { range } from "../../suite/storage/samples.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresWire } from "../../support/postgres_wire.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;
const HOT = ["append_one", "mark_joined", "claim_of_one", "succeed_ahead"];

interface Given extends AsyncDisposable {
  readonly stack: AsyncDisposableStack;
  readonly place: FreshSchema;
  readonly pool: Pool;
  readonly shop: PgShop;
  /** The text of each message that the pool has sent. */
  readonly sent: string[];
}

async function given(options: PgShopOptions = {}, config: PoolConfig = {}): Promise<Given> {
  await using stack = new AsyncDisposableStack();
  const place = stack.use(await freshSchema(url));
  const sent: string[] = [];
  const wire = stack.use(await postgresWire(url, (sql, phase) => (phase === "before" && sent.push(sql), false)));
  const pool = onePgConnection(stack, wire.url, config);
  const shop = stack.use(await PgShop.open(pool, place, options));
  const owned = stack.move();
  return { stack: owned, place, pool, shop, sent, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** A shop whose connection is shown to run its hot statements prepared. */
async function warm(options: PgShopOptions = {}, config: PoolConfig = {}): Promise<Given> {
  await using stack = new AsyncDisposableStack();
  const all = stack.use(await given(options, config));
  await all.shop.trade(2);
  const runs = await preparedRuns(all.pool);
  assert.deepEqual(HOT.filter((name) => !(name in runs)), []);
  stack.move();
  return all;
}

/** Replaces `query` on the pool's connection, as tracers and test libraries do. */
async function wrapQuery(pool: Pool, change: (config: { text: string }) => object): Promise<void> {
  const client = await pool.connect();
  const query = client.query.bind(client) as (...args: unknown[]) => unknown;
  const wrapped = (config: string | { text: string }, ...rest: unknown[]) =>
    query(change(typeof config === "string" ? { text: config } : config), ...rest);
  Object.assign(client, { query: wrapped }).release();
}

/** Creates a function that drops prepared statements, which no command tag shows. Returns a statement that calls it. */
async function hiddenDrop({ sql, schema }: FreshSchema): Promise<string> {
  await sql.unsafe(`create function ${schema}.reset() returns void language plpgsql as 'begin deallocate all; end'`);
  return `select ${schema}.reset()`;
}

describe("a direct pg connection", () => {
  for (const options of [{}, { prepare: true }]) {
    it(`writes once in three round trips, with ${JSON.stringify(options)}`, async () => {
      await using all = await warm(options);
      const { storage } = all.shop.outbox;
      await all.shop.placeJoined();
      const claimed = await backendOf(storage).claim({
        worker: "w",
        limit: 2,
        receivers: [{ key: "bill", leaseMs: 600_000 }],
      });
      // A success that is not kept needs no new timestamp, however slow this machine is.
      const success = { kind: "succeeded", isForgotten: true } as const;
      let sent: string[] = [];
      for (const { fence } of claimed) {
        all.sent.length = 0;
        const opened = await backendOf(storage).acknowledgeAll([fence], { timeoutMs: 60_000, success });
        await opened!.tx.client.query("select 1");
        assert.equal(await opened!.finish(success), "applied");
        // The outbox may use the pool before and after the transaction, to follow up on the joined one.
        sent = all.sent.slice(all.sent.findIndex((sql) => sql.startsWith("begin")), all.sent.indexOf("commit") + 1);
        assert.deepEqual(sent.map((sql) => /\w+/.exec(sql)![0]), ["begin", "select", "commit"]);
      }
      assert.match(sent[0]!, /^begin[\w ]+; execute owed_forget_ahead/);
    });
  }

  it("prepares the statements of an ordered receiver", async () => {
    await using all = await given({ ordered: true });
    await all.shop.trade(2);
    assert.ok((await preparedRuns(all.pool)).open_acknowledgement! > 1);
  });

  it("prepares nothing with prepare: false", async () => {
    await using all = await given({ prepare: false });
    await all.shop.trade(STATEMENTS_WORTH_A_CHECK / 2);
    assert.deepEqual(await preparedRuns(all.pool), {});
    assert.deepEqual(all.sent.filter((sql) => sql.startsWith("select pg_backend_pid()")), []);
  });

  it("prepares none of the application's statements", async () => {
    await using all = await warm();
    await all.shop.place((client) => client.query("select $1::int", [1]));
    const { rows } = await all.pool.query("select from pg_prepared_statements where name not like 'owed%'");
    assert.equal(rows.length, 0);
  });

  it("asks for its process id only after many statements that do not show it", async () => {
    await using all = await given();
    const checks = () => all.sent.filter((sql) => sql.startsWith("select pg_backend_pid()")).length;
    const { storage } = all.shop.outbox;
    const claim = () =>
      backendOf(storage).claim({ worker: "w", limit: 1, receivers: [{ key: "none", leaseMs: 1_000 }] });
    for (const _ of range(STATEMENTS_WORTH_A_CHECK)) await claim();
    assert.deepEqual([checks(), await preparedRuns(all.pool)], [0, {}]);
    for (const _ of range(3)) await claim();
    assert.deepEqual([checks(), await preparedRuns(all.pool)], [1, { claim_of_one: 3 }]);
  });

  it("prepares for a producer that only fires in the outbox's transactions", async () => {
    await using all = await given();
    for (const _ of range(STATEMENTS_WORTH_A_CHECK + 3)) await all.shop.place();
    assert.ok((await preparedRuns(all.pool)).append_one! >= 3);
  });

  it("prepares nothing if the login reported another process id", async () => {
    await using stack = new AsyncDisposableStack();
    const place = stack.use(await freshSchema(url));
    const proxy = stack.use(await tcpProxy(url));
    proxy.inventProcessIds();
    const pool = onePgConnection(stack, proxy.url);
    await stack.use(await PgShop.open(pool, place)).trade(2);
    assert.deepEqual(await preparedRuns(pool), {});
  });

  it("does not take another session's process id for its own", async () => {
    await using all = await given();
    const other = statement({
      name: "other_session",
      sql: (_, columns) => `select ${columns}`,
      columns: { pid: integer("pg_backend_pid() + 1") },
    });
    await adaptPg(all.pool).transaction((tx) => tx.run(other, [], false));
    await all.shop.trade(2);
    const runs = await preparedRuns(all.pool);
    assert.deepEqual(HOT.filter((name) => !(name in runs)), []);
  });

  it("keeps its settings through prepared claims", async () => {
    await using all = await warm();
    const { rows } = await all.pool.query("select name from pg_settings where source = 'session'");
    assert.deepEqual(rows, []);
  });

  for (const driver of ["reports it", "cannot report it, as before 8.18"]) {
    it(`keeps the settings of a transaction that was left open on it, if pg ${driver}`, async () => {
      await using all = await warm();
      if (driver !== "reports it") {
        const client = await all.pool.connect();
        Reflect.set(client, "getTransactionStatus", undefined);
        client.release();
      }
      await all.pool.query("begin");
      await backendOf(all.shop.outbox.storage).claim({
        worker: "w",
        limit: 1,
        receivers: [{ key: "bill", leaseMs: 1_000 }],
      });
      const { rows } = await all.pool.query("show enable_seqscan");
      await all.pool.query("rollback");
      assert.deepEqual(rows, [{ enable_seqscan: "on" }]);
    });
  }

  it("keeps a failure's message out of SQL text", async () => {
    await using all = await warm();
    all.shop.inReceiver = () => Promise.reject(new Error("card 4242"));
    await all.shop.place();
    await assert.rejects(all.shop.deliver(), assert.AssertionError);
    assert.equal(
      (await backendOf(all.shop.outbox.storage).findDeliveries({})).filter(({ status }) => status === "dead").length,
      1,
    );
    assert.deepEqual(all.sent.filter((sql) => sql.includes("card 4242")), []);
  });

  it("keeps the digest of a target, which may be a person's address, out of SQL text", async () => {
    await using all = await warm();
    const target = "ada@example.com";
    await backendOf(all.shop.outbox.storage).targets!.claim({
      worker: "w",
      receiver: { key: "bill", isOrdered: false, blocksOnDead: false },
      leaseMs: 1_000,
      quotas: [{ target, limit: 1 }],
      window: 1,
    });
    assert.ok(all.sent.some((sql) => sql.includes("quota.max_rows")));
    assert.deepEqual(all.sent.filter((sql) => sql.includes(targetDigest(target))), []);
  });

  it("serves two schemas", async () => {
    await using all = await warm();
    await using place = await freshSchema(url);
    await using other = await PgShop.open(all.pool, place);
    for (const shop of [other, all.shop, other]) await shop.trade();
    const { rows } = await all.pool.query("select from pg_prepared_statements where name like 'owed_succeed_ahead%'");
    assert.ok(rows.length >= 2);
  });

  it("serves two copies of the library", async () => {
    await using all = await given();
    const path = "../../../src/storage/postgres/drivers/pg_prepared.ts";
    const copies: typeof import("../../../src/storage/postgres/drivers/pg_prepared.ts")[] = [
      await import(path),
      await import(`${path}?copy`),
    ];
    const client = all.stack.adopt(await all.pool.connect(), (client) => client.release());
    const statement = { ...prepared("pid", "select pg_backend_pid()::text, $1::text"), backendPidAt: 0 };
    for (const { preparedOn } of copies) {
      const { rows } = await client.query({ text: statement.text, values: [""], rowMode: "array" });
      preparedOn(client)!.observe(statement, rows);
      await client.query(preparedOn(client)!.executionOf(statement, [""])!);
    }
    assert.deepEqual(await preparedRuns(client), { pid: 2 });
  });

  it("uses other names than an earlier connection, whose session a PGlite server would give it", async () => {
    await using all = await warm();
    const names = async () => (await all.pool.query("select name from pg_prepared_statements")).rows;
    const earlier = new Set((await names()).map(({ name }) => name));
    (await all.pool.connect()).release(true);
    await all.shop.trade(2);
    assert.deepEqual(new Set((await names()).map(({ name }) => earlier.has(name))), new Set([false]));
  });

  it("prepares a limited number of statements, under names that Postgres does not cut", async () => {
    await using all = await given();
    adaptPg(all.pool);
    const client = all.stack.adopt(await all.pool.connect(), (client) => client.release());
    for (const n of range(MAX_STATEMENTS + 1)) {
      const rows = await joinPg(client).run(prepared("long".repeat(20), `select $1::int + ${n}`), [0], true);
      assert.deepEqual(rows, [[`${n}`]]);
    }
    const { rows } = await client.query("select length(name) from pg_prepared_statements");
    assert.equal(rows.length, MAX_STATEMENTS);
    assert.ok(rows.every(({ length }) => length + "_sql".length <= 63));
  });

  it("works after its tables were altered", async () => {
    await using all = await warm();
    const { sql, schema } = all.place;
    await sql.unsafe(`alter table ${schema}.deliveries add column extra int;
      alter table ${schema}.history add column extra int;
      alter table ${schema}.events add column extra int`);
    await all.shop.trade(2);
  });

  it("pins the plan of a claim, and leaves the session's settings alone", async () => {
    await using all = await warm();
    const text = "select current_setting($1::text) as value";
    const setting = { ...prepared("setting", text), mayInline: true };
    assert.deepEqual(await adaptPg(all.pool).runPinned!(setting, ["enable_seqscan"], 60_000), [["off"]]);
    assert.deepEqual((await all.pool.query(text, ["enable_seqscan"])).rows, [{ value: "on" }]);
  });

  it("runs a claim again whose result has changed its type", async () => {
    await using all = await warm();
    const { sql, schema } = all.place;
    const text = `select value from ${schema}.changing where $1::int = 1`;
    const read = () => adaptPg(all.pool).runPinned!({ ...prepared("changing", text), mayInline: true }, [1], 60_000);
    await sql.unsafe(`create table ${schema}.changing as select 7 as value`);
    assert.deepEqual([await read(), (await preparedRuns(all.pool)).changing], [[["7"]], 1]);
    await sql.unsafe(`alter table ${schema}.changing alter value type text`);
    assert.deepEqual(await read(), [["7"]]);
  });

  it("works after the application has changed its role and search path", async () => {
    await using all = await warm();
    await all.pool.query("set search_path = pg_catalog");
    const before = (await preparedRuns(all.pool)).succeed_ahead!;
    all.shop.inReceiver = (client) => client.query("set local role pg_write_all_data");
    await all.shop.trade();
    assert.equal((await preparedRuns(all.pool)).succeed_ahead, before + 3);
  });

  it("works behind a tracer that adds another comment to each statement", async () => {
    await using all = await given();
    let span = 0;
    await wrapQuery(all.pool, (config) => ({ ...config, text: `${config.text} /* span ${span++} */` }));
    await all.shop.trade(2);
  });

  it("works after a wrapper has replaced the message that prepares the acknowledgement", async () => {
    await using all = await given();
    let isReplacing = true;
    await wrapQuery(all.pool, (config) => isReplacing && config.text.startsWith("begin") ? { text: "begin" } : config);
    await all.shop.trade();
    isReplacing = false;
    await all.shop.trade();
    assert.deepEqual(all.sent.filter((sql) => sql === "rollback"), []);
  });
});

for (const pipeline of [false, true]) {
  describe(`dropped statements on pg, with pipeline: ${pipeline}`, () => {
    const config = { pipeline } as PoolConfig;

    async function deallocateByName(client: Pick<PoolClient, "query">): Promise<void> {
      const { rows } = await client.query("select name from pg_prepared_statements");
      for (const { name } of rows) await client.query(`deallocate ${name}`);
    }
    const drops: Record<string, (client: Pick<PoolClient, "query">) => Promise<unknown>> = {
      "DEALLOCATE ALL": (client) => client.query("select 1; deallocate all; select 2"),
      "DEALLOCATE name": deallocateByName,
      "a DO block": (client) => client.query("do 'begin deallocate all; end'"),
    };

    for (const options of [{}, { prepare: true }]) {
      it(`fail nothing after DISCARD ALL, with ${JSON.stringify(options)}`, async () => {
        await using all = await warm(options, config);
        await all.pool.query("discard all");
        await all.shop.trade(2);
        assert.deepEqual(await preparedRuns(all.pool), {});
      });
    }

    for (const [name, drop] of Object.entries(drops)) {
      for (const way of ["place", "placeJoined"] as const) {
        it(`fail nothing after ${name} inside the transaction: ${way}`, async () => {
          await using all = await warm({}, config);
          await all.shop[way](drop);
          await all.shop.trade();
        });
      }
    }

    it("fail nothing if DEALLOCATE ALL is still on its way", async () => {
      await using all = await warm({}, config);
      await all.shop.placeJoined((client) => void client.query("select pg_sleep(0.01); deallocate all"));
      await all.shop.deliver();
    });

    it("fail nothing if the pool's release listener sends DISCARD ALL", async () => {
      await using all = await warm({}, config);
      const discards: Promise<unknown>[] = [];
      const discard = (_: unknown, client: PoolClient) => void discards.push(client.query("discard all"));
      all.pool.on("release", discard);
      await all.shop.trade(2);
      all.pool.off("release", discard);
      await Promise.all(discards);
      assert.deepEqual(all.sent.filter((sql) => sql === "rollback"), []);
    });

    it("do not fail an ordered receiver that drops them", async () => {
      await using all = await given({ ordered: true }, config);
      await all.shop.trade(2);
      all.shop.inReceiver = drops["DEALLOCATE ALL"]!;
      await all.shop.trade();
    });

    it("do not fail a claim if a function has dropped them", async () => {
      await using all = await warm({}, config);
      await all.shop.place();
      await all.pool.query(await hiddenDrop(all.place));

      await all.shop.deliver();
      await all.shop.trade();
    });

    it("let nothing autocommit if a function has dropped the acknowledgement", async () => {
      await using all = await warm({}, config);
      const { sql, schema } = all.place;
      const { storage } = all.shop.outbox;
      await all.shop.place();
      const [claimed] = await backendOf(storage).claim({
        worker: "w",
        limit: 1,
        receivers: [{ key: "bill", leaseMs: 600_000 }],
      });
      const counts = async () => [...await sql.unsafe(`table ${schema}.bills union all select from ${schema}.history`)];
      const before = await counts();
      await all.pool.query(await hiddenDrop(all.place));
      const opened = await backendOf(storage).acknowledgeAll([claimed!.fence], {
        timeoutMs: 60_000,
        success: { kind: "succeeded" },
      });
      await opened!.tx.client.query(`insert into ${schema}.bills default values`);
      await opened!.abandon();
      assert.deepEqual(await counts(), before);
      assert.equal(all.sent.filter((sql) => sql === "rollback").length, 2);
    });

    it("stop the whole pool from preparing if a function has dropped them", async () => {
      await using all = await warm({}, config);
      await all.pool.query(await hiddenDrop(all.place));
      await all.shop.deliver();
      (await all.pool.connect()).release(true);
      await all.shop.trade(2);
      assert.deepEqual(await preparedRuns(all.pool), {});
    });
  });
}
