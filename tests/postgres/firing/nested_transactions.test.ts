import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { createOutbox, type Tx } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import {
  assertBreaksDeadlock,
  assertSomeRejected,
  LOCK_DEADLOCK,
  nestedTransactionCases,
  passingLockChecks,
  passStandstill,
  poolSizeOf,
} from "../../suite/firing/nested_transactions.ts";
import { range } from "../../suite/storage/samples.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { timingOut } from "../../support/manual_time.ts";
import { closing, type OpenStorage, postgresSetups, runOn } from "../../support/postgres_setups.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;

const setups: Record<string, (url: string, schema: string) => OpenStorage> = {
  "a pool of pg": postgresSetups["a pool of pg"]!,
  "a client of postgres.js 3": postgresSetups["a client of postgres.js 3"]!,
  "a URL with postgres.js 4": (url, schema) =>
    closing(
      backendOf(postgresStorage(url, { schema, driver: postgresJsVersions["postgres.js 4"], maxConnections: 6 })),
    ),
};
if ("Bun" in globalThis) {
  setups["a factory of Bun.sql"] = (url, schema) =>
    closing(backendOf(postgresStorage((options) => newBunSql(url, options), { schema, maxConnections: 6 })));
}

for (const [name, open] of Object.entries(setups)) {
  describe(`a nested transaction on ${name}`, () => {
    nestedTransactionCases(async (cleanup) => {
      const { schema, sql } = cleanup.use(await freshSchema(url));
      const storage = cleanup.use(open(url, schema));
      await storage.migrate();
      const stock = `${schema}.stock`;
      await sql.unsafe(`create table ${stock} as select 0 as sold`);
      return {
        storage,
        stock,
        sold: async () => (await sql.unsafe(`table ${stock}`))[0]!.sold,
        async lock() {
          const session = cleanup.adopt(await sql.reserve(), (session) => session.release());
          await session`select pg_advisory_lock(hashtext(${schema}))`;
          return {
            statement: `select pg_advisory_xact_lock(hashtext('${schema}'))`,
            release: () => session`select pg_advisory_unlock_all()`,
          };
        },
      };
    });

    it("may set its isolation level", async () => {
      await using database = await freshSchema(url);
      await using storage = open(url, database.schema);
      await using outbox = createOutbox({ storage, receivers: [] });
      await outbox.transaction(() =>
        outbox.transaction((tx) => runOn(tx.client, "set transaction isolation level serializable"))
      );
    });

    it("rejects when its COMMIT waits for the outer one", async () => {
      await using database = await freshSchema(url);
      const { schema, sql } = database;
      await sql.unsafe(`create table ${schema}.seats (id int unique deferrable initially deferred)`);
      await using storage = open(url, schema);
      await using outbox = createOutbox({ storage, receivers: [] });
      const book = (tx: Tx) => runOn(tx.client, `insert into ${schema}.seats values (1)`);
      const request = outbox.transaction((tx) => book(tx).then(() => outbox.transaction(book)));
      await passingLockChecks(request);
      await assert.rejects(request, LOCK_DEADLOCK);
      assert.equal((await sql.unsafe(`table ${schema}.seats`)).length, 0);
    });

    it("rejects when the pool's other transactions wait for the outer one's row", async () => {
      await using database = await freshSchema(url);
      const { schema, sql } = database;
      await sql.unsafe(`create table ${schema}.stock as select 0 as sold`);
      await using storage = open(url, schema);
      await using outbox = createOutbox({ storage, receivers: [] });
      const size = poolSizeOf(storage);
      const sell = `update ${schema}.stock set sold = sold + 1`;
      const blocked = () => sql`select from pg_stat_activity where query = ${sell} and wait_event_type = 'Lock'`;
      let hasNested = false;
      const requests = Promise.allSettled(
        range(size + 3).map(() =>
          outbox.transaction(async (tx) => {
            await runOn(tx.client, sell);
            hasNested = true;
            await outbox.transaction(() => {});
          })
        ),
      );
      await waitFor(async () => hasNested && (await blocked()).length === size - 1, { what: "the waits for the row" });
      await passStandstill();
      const sold = await assertSomeRejected(requests);
      assert.deepEqual([...await sql.unsafe(`select sold from ${schema}.stock`)], [{ sold }]);
    });
  });
}

describe("a nested transaction on a shared pool", () => {
  it("rejects when two outboxes deadlock it", async () => {
    await using cleanup = new AsyncDisposableStack();
    const pool = cleanup.adopt(new Pool({ connectionString: url, max: 3 }), (pool) => pool.end());
    await using orders = createOutbox({ storage: postgresStorage(pool, { schema: "orders" }), receivers: [] });
    await using billing = createOutbox({ storage: postgresStorage(pool, { schema: "billing" }), receivers: [] });
    await assertBreaksDeadlock(orders, () => billing.transaction(() => {}));
  });

  it("rejects when it waits for a transaction of outbox.joining", async () => {
    await using database = await freshSchema(url);
    const { schema, sql } = database;
    await sql.unsafe(`create table ${schema}.stock as select 0 as sold`);
    await using outbox = createOutbox({ storage: postgresStorage(sql, { schema }), receivers: [] });
    const sell = (client: unknown) => runOn(client, `update ${schema}.stock set sold = sold + 1`);
    const request = outbox.joining((join) =>
      sql.begin(async (trx) => {
        await sell(join(trx).client);
        await outbox.transaction((tx) => sell(tx.client));
      })
    );
    await passingLockChecks(request);
    await assert.rejects(request, LOCK_DEADLOCK);
  });

  it("times out with the remedy when the application holds the other connections", async () => {
    await using cleanup = new AsyncDisposableStack();
    const pool = cleanup.adopt(new Pool({ connectionString: url, max: 2 }), (pool) => pool.end());
    cleanup.adopt(await pool.connect(), (connection) => connection.release());
    await using outbox = createOutbox({ storage: postgresStorage(pool), receivers: [] });
    const request = outbox.transaction(() => timingOut(outbox.transaction(() => {})));
    await assert.rejects(request, /DatabaseUnreachable.*inside another.*Pass the open transaction on/);
  });
});
