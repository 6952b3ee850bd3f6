/** Exactly-once writes on each way to connect, with pools so small that every connection has served deliveries. */
import assert from "node:assert/strict";
import { describe } from "node:test";
import { Pool, type PoolConfig } from "pg";
import type { Sql, TransactionSql } from "postgres3";
import { type DeliveryContext, fire, joinTransaction } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { exactlyOnceCases, holdTransactions } from "../../suite/outbox/delivery/exactly_once.ts";
import { behindProxy, POOL_SIZE, smallPoolCases } from "../../suite/outbox/delivery/small_pool.ts";
import { type Case, type Cases, type Given, upTo } from "../../suite/outbox/given.ts";
import { StockReserved } from "../../suite/outbox/samples.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { assertFailsOnce, deliverWarm, succeededOnce, WarmRelay } from "../../suite/outbox/warm_relay.ts";
import { bunSql, type Driver, openPostgres, pg, postgresJs } from "../../suite/storage/open_postgres.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";
import { type PostgresJsVersion, postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { version, url } = postgresUrlsOfOtherDrivers().at(-1)!;

const sqlOf = async (ctx: DeliveryContext) => (await ctx.transaction()).client as TransactionSql;

const insert = (given: Given, sql: TransactionSql, note: string) =>
  sql`insert into ${sql.unsafe(given.database.table("notes"))} values (${note})`;

/** Resets every session after the warm-up, which makes each statement that was prepared fail. */
const writesOnceAfter = (reset: (given: Given) => Promise<void>): Case => async (given) => {
  const [started, wasReset] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let beforeCommit: unknown[] | undefined;
  await using warm = new WarmRelay(given, async (ctx) => {
    const { client } = await ctx.transaction();
    await Promise.allSettled([given.note(client, "written")]);
    beforeCommit ??= await given.notes();
  }, { beforeOpening: () => (started.resolve(), wasReset.promise) });
  await started.promise;
  await warm.idle();
  await reset(given).finally(wasReset.resolve);
  await waitFor(() => beforeCommit !== undefined, { what: "the handler's write" });
  assert.deepEqual(beforeCommit, []);
  assert.deepEqual(await warm.result(), succeededOnce("written"));
};

const everyDriverCases: Cases = {
  "with a concurrency of 1, no handler starts while a COMMIT waits on the server": async (given) => {
    const { query, table, execute } = given.database;
    await query(`
      create table ${table("gate")} ();
      create table ${table("counter")} as select 0 as n;
      create function ${table("pass_gate")}() returns trigger language plpgsql
        as 'begin lock table ${table("gate")} in access share mode; return null; end';
      create constraint trigger gate after update on ${table("counter")} initially deferred
        for each row execute function ${table("pass_gate")}()`);
    await using gate = new AsyncDisposableStack();
    const admin = postgresJsVersions["postgres.js 4"](url, { max: 1 });
    gate.defer(() => admin.end());
    await admin.unsafe(`begin; lock table ${table("gate")}`);
    await using warm = new WarmRelay(given, async (ctx) => {
      const { client } = await ctx.transaction();
      const [row] = await execute(client, `select n from ${table("counter")}`);
      await execute(client, `update ${table("counter")} set n = ${Number(row!.n) + 1}`);
    }, { deliveries: 3 });
    const waiting = `select from pg_locks where relation = '${table("gate")}'::regclass and not granted`;
    await waitFor(async () => (await query(waiting)).length > 0, { what: "the first COMMIT to wait" });
    await warm.idle();
    const runsDuringCommit = warm.runs;
    await gate.disposeAsync();
    await warm.result();
    assert.equal(runsDuringCommit, 1);
    assert.deepEqual(await query(`select n from ${table("counter")}`), [{ n: 3 }]);
  },

  "a write that the server cancelled prevents the success, although it is caught": (given) =>
    assertFailsOnce(given, async (ctx) => {
      const { client } = await ctx.transaction();
      await given.note(client, "debit");
      const cancelsItself = `insert into ${given.database.table("notes")}
        select 'credit' from pg_sleep(case when pg_cancel_backend(pg_backend_pid()) then 60 end)`;
      await Promise.allSettled([given.database.execute(client, cancelsItself)]);
    }, /cancel|aborted|failed/),

  "a cursor in SQL is read in one run": async (given) => {
    const result = await deliverWarm(given, async (ctx) => {
      const { client } = await ctx.transaction();
      await given.database.execute(client, "declare numbers cursor for select generate_series(1, 2) as n");
      for (const _ of upTo(2)) {
        const [row] = await given.database.execute(client, "fetch numbers");
        await given.note(client, `${row!.n}`);
      }
    });
    assert.deepEqual(result, succeededOnce("1", "2"));
  },
};

/** DISCARD ALL cannot run in a transaction, which is all that an application gets from the storage's own pool. */
const ownPoolCases: Cases = {
  "a write commits once after DEALLOCATE ALL": writesOnceAfter(async (given) => {
    await using held = await holdTransactions(given, POOL_SIZE);
    for (const client of held.clients) await given.database.execute(client, "deallocate all");
  }),
};

const sharedPoolCases: Cases = {
  "a write commits once after DISCARD ALL": writesOnceAfter(async ({ database }) => {
    const pool = database.client as Pool | Sql;
    const checkOut = () => pool instanceof Pool ? pool.connect() : pool.reserve();
    const connections = await Promise.all(upTo(POOL_SIZE).map(checkOut));
    const sessions = await Promise.all(connections.map(async (connection) => {
      const { length: lost } = await database.execute(connection, "select name from pg_prepared_statements");
      await database.execute(connection, "discard all");
      return { connection, lost };
    }));
    // pg reuses the connection that was released last, which must not be one that had nothing to lose.
    for (const { connection } of sessions.toSorted((a, b) => a.lost - b.lost)) connection.release();
  }),
};

/** For the drivers that have savepoints of their own. */
const savepointCases: Cases = {
  "joinTransaction in the driver's savepoint fires in the receiver's transaction": async (given) => {
    const result = await deliverWarm(given, async (ctx, { outbox }) => {
      const sql = await sqlOf(ctx);
      await insert(given, sql, "written");
      await sql.savepoint((inner) => fire(joinTransaction(outbox, inner), StockReserved({ orderId: 1 })));
    });
    assert.deepEqual(result, succeededOnce("written"));
    assert.equal((await given.storage.findEvents({ name: "stock.reserved" })).length, 1);
  },

  "a late write of the driver's savepoint does not commit after its rollback": async (given) => {
    const { runs, notes } = await deliverWarm(given, async (ctx) => {
      const sql = await sqlOf(ctx);
      const rolledBack = Promise.withResolvers<void>();
      let slow: Promise<unknown> | undefined;
      await sql.savepoint((inner) => {
        slow = rolledBack.promise.then(() => insert(given, inner, "undone"));
        return Promise.all([slow, Promise.reject(new Error("The other step failed"))]);
      }).catch(() => {});
      rolledBack.resolve();
      await Promise.allSettled([slow]);
    });
    assert.deepEqual({ runs, notes }, { runs: 1, notes: [] });
  },

  "a late write of the driver's savepoint does not commit after a failure that it caught": async (given) => {
    const { runs, notes } = await deliverWarm(given, async (ctx) => {
      const sql = await sqlOf(ctx);
      let kept: TransactionSql;
      await sql.savepoint((inner) => Promise.allSettled([given.fail(kept = inner)])).catch(() => {});
      await Promise.allSettled([Promise.try(() => insert(given, kept, "undone"))]);
    });
    assert.deepEqual({ runs, notes }, { runs: 1, notes: [] });
  },
};

async function saveTwoAtOnce(given: Given, ctx: DeliveryContext): Promise<void> {
  const sql = await sqlOf(ctx);
  await Promise.all(["a", "b"].map((note) => sql.savepoint((inner) => insert(given, inner, note))));
}

const postgresJsSavepointCases: Cases = {
  ...savepointCases,

  "two of the driver's savepoints at once both commit": async (given) =>
    assert.deepEqual(await deliverWarm(given, (ctx) => saveTwoAtOnce(given, ctx)), succeededOnce("a", "b")),
};

/** Only in version 4. Version 3 has `cancel`, but never ends a transaction in which it cancelled an unsent query. */
const aborted = (query: unknown) =>
  (query as { signal(signal: AbortSignal): Promise<unknown> }).signal(AbortSignal.abort());

const bunSqlCases: Cases = {
  ...savepointCases,

  // Bun.sql releases its savepoints, and releasing the first also destroys the second.
  "two of the driver's savepoints at once fail together": (given) =>
    assertFailsOnce(given, (ctx) => saveTwoAtOnce(given, ctx), /savepoint|aborted/),

  "a first write that was cancelled before it was sent does not run": (given) =>
    assertFailsOnce(given, async (ctx) => {
      const query = insert(given, await sqlOf(ctx), "cancelled");
      query.cancel();
      await query;
    }, /cancelled/),
};

const postgresJsCases: Record<PostgresJsVersion, Cases> = {
  "postgres.js 3": {
    ...postgresJsSavepointCases,

    // This version cannot send a statement until the cursor has ended.
    "the driver's cursor is read in one run": async (given) => {
      const result = await deliverWarm(given, async (ctx) => {
        const sql = await sqlOf(ctx);
        const notes = [];
        for await (const [row] of sql`select generate_series(1, 2) as n`.cursor()) notes.push(`${row!.n}`);
        for (const note of notes) await insert(given, sql, note);
      });
      assert.deepEqual(result, succeededOnce("1", "2"));
    },
  },

  "postgres.js 4": {
    ...postgresJsSavepointCases,

    "a first write that was cancelled before it was sent does not run": (given) =>
      assertFailsOnce(given, async (ctx) => await aborted(insert(given, await sqlOf(ctx), "cancelled")), /57014/),

    "a write that was cancelled before it was sent prevents the success, although it is caught": (given) =>
      assertFailsOnce(given, async (ctx) => {
        const sql = await sqlOf(ctx);
        await insert(given, sql, "debit");
        await Promise.allSettled([aborted(insert(given, sql, "credit"))]);
      }, /57014/),

    "the driver's cursor is read in one run, with writes between its rows": async (given) => {
      const result = await deliverWarm(given, async (ctx) => {
        const sql = await sqlOf(ctx);
        for await (const [row] of sql`select generate_series(1, 2) as n`.cursor()) {
          await insert(given, sql, `${row!.n}`);
        }
      });
      assert.deepEqual(result, succeededOnce("1", "2"));
    },

    'a nested begin("read only") does not write': (given) =>
      assertFailsOnce(given, async (ctx) => {
        const sql = await sqlOf(ctx) as unknown as Sql;
        await sql.begin("read only", (inner) => insert(given, inner, "written"));
      }, /NESTED_TRANSACTION_MODE/),
  },
};

interface Setup {
  readonly connect: (url: string) => Driver;
  readonly cases: Cases;
  readonly isShared?: boolean;
}

/** Leaves `POOL_SIZE` for transactions, beside one each for LISTEN and the relay's statements. */
const maxConnections = POOL_SIZE + 2;

const setups: Record<string, Setup> = {};

for (const [version, driver] of Object.entries(postgresJsVersions) as [PostgresJsVersion, never][]) {
  const shared = (url: string) => postgresJs(url, { version, max: POOL_SIZE, isShared: true });
  const cases = postgresJsCases[version];
  setups[`a client of ${version}`] = { connect: shared, cases, isShared: true };
  setups[`a URL with ${version}`] = {
    connect: (url) => ({
      ...shared(url),
      storage: (schema) => backendOf(postgresStorage(url, { schema, driver, maxConnections })),
    }),
    cases,
  };
}

// The outbox suite runs `exactlyOnceCases` on the other drivers, but on only one of these ways to use pg.
for (const [name, config] of Object.entries({ pg: {}, "pg with pipeline: true": { pipeline: true } as PoolConfig })) {
  const shared = (url: string) => pg(url, { max: POOL_SIZE, ...config });
  const factoryFor = (url: string) => (options: PoolConfig) =>
    new Pool({ connectionString: url, ...config, ...options });
  setups[`a pool of ${name}`] = { connect: shared, cases: exactlyOnceCases, isShared: true };
  setups[`a factory of ${name}`] = {
    connect: (url) => ({
      ...shared(url),
      storage: (schema) => backendOf(postgresStorage(factoryFor(url), { schema, maxConnections })),
    }),
    cases: exactlyOnceCases,
  };
}

if ("Bun" in globalThis) {
  const shared = (url: string) => bunSql(url, { max: POOL_SIZE, isShared: true });
  const cases = bunSqlCases;
  setups["a client of Bun.sql"] = { connect: shared, cases, isShared: true };
  setups["a factory of Bun.sql"] = {
    connect: (url) => ({
      ...shared(url),
      storage: (schema) => backendOf(postgresStorage((options) => newBunSql(url, options), { schema, maxConnections })),
    }),
    cases,
  };
}

for (const [setup, { connect, cases, isShared }] of Object.entries(setups)) {
  const harness = {
    name: `Postgres ${version} with ${setup}`,
    open: () => behindProxy(url, (proxied) => openPostgres(url, connect, proxied)),
  };
  // The reset comes last, since the statements that it drops would also fail the next case's fire.
  const reset = isShared ? sharedPoolCases : ownPoolCases;
  const all = { ...everyDriverCases, ...cases, ...smallPoolCases, ...reset };
  describe(harness.name, () => outboxSuite(harness, { "exactly-once writes": all }));
}
