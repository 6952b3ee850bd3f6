import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool, type PoolClient } from "pg";
import postgres from "postgres";
import { createOutbox, event, fire, joinTransaction, outboxHealth, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { assertJoinsOwnDatabase, type Shard, withoutTimeLimit } from "../../suite/outbox/own_database.ts";
import { freshDatabase } from "../../support/databases.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres, startStandby } from "../../support/postgres_server.ts";
import { waitFor } from "../../support/wait_for.ts";

/** Hides the client, as Prisma does. */
function beneathOrm(client: PoolClient): unknown {
  return { $queryRawUnsafe: async (text: string, ...values: string[]) => (await client.query(text, values)).rows };
}

function onPgPool(url: string, cleanup: AsyncDisposableStack, wrap: (client: PoolClient) => unknown, max = 1): Shard {
  const pool = cleanup.adopt(new Pool({ connectionString: url, max }), (pool) => pool.end());
  return {
    storage: postgresStorage(pool),
    async begin(work) {
      const client = await pool.connect();
      try {
        await client.query("begin");
        await work(wrap(client));
        await client.query("commit");
      } catch (error) {
        await client.query("rollback");
        throw error;
      } finally {
        client.release();
      }
    },
  };
}

const SETUPS: Record<string, (url: string, cleanup: AsyncDisposableStack) => Shard> = {
  "postgres.js 4, whose only connection the caller holds": (url, cleanup) => {
    const sql = cleanup.adopt(postgres(url, { max: 1, onnotice: () => {} }), (sql) => sql.end());
    return { storage: postgresStorage(sql), begin: (work) => sql.begin(work) };
  },
  "pg, whose only connection the caller holds": (url, cleanup) => onPgPool(url, cleanup, (client) => client),
  "an ORM that holds the only connection of a pg pool": (url, cleanup) => onPgPool(url, cleanup, beneathOrm),
  "an ORM that runs the statements itself, on a pool that the storage does not share": (url, cleanup) => {
    const sql = cleanup.adopt(postgres(url), (sql) => sql.end());
    const asPrisma = (trx: postgres.TransactionSql) => ({
      $queryRawUnsafe: (text: string, ...values: string[]) => trx.unsafe(text, values),
    });
    return { storage: postgresStorage(url), begin: (work) => sql.begin((trx) => work(asPrisma(trx))) };
  },
};

describe("an outbox refuses another database's transaction", () => {
  for (const [name, open] of Object.entries(SETUPS)) {
    it(name, async () => {
      await using cleanup = new AsyncDisposableStack();
      const shard = async () => open(cleanup.use(await freshDatabase()).url, cleanup);
      await assertJoinsOwnDatabase(await shard(), await shard());
    });
  }
});

it("an outbox accepts its primary's transaction after a restart, and when its own reads go to a standby", async () => {
  await using primary = await startPostgres(availablePostgresVersion(15), "replicated");
  const Placed = event("order.placed");
  const open = (url: string) =>
    createOutbox({ storage: postgresStorage(url), receivers: [receiver(Placed, "mail", () => {})] });
  await using direct = open(primary.url);
  await direct.storage.migrate();
  const place = async (outbox: typeof direct): Promise<unknown> => {
    const sql = postgres(primary.url, { max: 1 });
    try {
      await sql.begin((trx) => fire(joinTransaction(outbox, trx), Placed({})));
      return (await sql`select count(*)::int from owed.events`)[0]!.count;
    } finally {
      await sql.end();
    }
  };
  assert.equal(await place(direct), 1);
  await primary.stop("fast");
  await primary.start();
  assert.equal(await place(direct), 2);

  await using standby = await startStandby(primary);
  await using proxied = open(standby.url);
  assert.equal(await place(proxied), 3);
});

describe("when an ORM's first transactions fill the shared pool", () => {
  const Placed = event("order.placed");
  const receivers = [receiver(Placed, "mail", () => {})];

  it("they do not wait for the outbox to ask its own database", async () => {
    await using database = await freshDatabase();
    await using cleanup = new AsyncDisposableStack();
    const { storage, begin } = onPgPool(database.url, cleanup, beneathOrm, 2);
    await storage.migrate();
    await using outbox = createOutbox({ storage, receivers });
    using _ = withoutTimeLimit();
    await Promise.all([1, 2, 3, 4].map(() => begin((trx) => fire(joinTransaction(outbox, trx), Placed({})))));
    assert.equal((await outboxHealth(outbox)).owed, 4);
  });

  it("a join on another database is logged, and the next is refused", async () => {
    await using cleanup = new AsyncDisposableStack();
    const shard = async () => onPgPool(cleanup.use(await freshDatabase()).url, cleanup, beneathOrm, 2);
    const [own, other] = [await shard(), await shard()];
    for (const { storage } of [own, other]) await storage.migrate();
    const logs = await recordLogs();
    await using outbox = createOutbox({ storage: own.storage, receivers });
    const whilePoolIsFull = () =>
      own.begin(() => own.begin(() => other.begin((trx) => fire(joinTransaction(outbox, trx), Placed({})))));
    await whilePoolIsFull();
    await waitFor(() => logs.problems().some((line) => line.includes("was on another database")), { what: "the log" });
    await assert.rejects(whilePoolIsFull(), /it is not on the outbox's database/);
  });
});

it("an outbox asks its own database once, however many transactions it joins", async () => {
  await using database = await freshDatabase();
  await using cleanup = new AsyncDisposableStack();
  let lookups = 0;
  const debug = (_connection: number, text: string) => void (lookups += Number(text.includes("postmaster")));
  const own = cleanup.adopt(postgres(database.url, { debug, onnotice: () => {} }), (sql) => sql.end());
  const sql = cleanup.adopt(postgres(database.url), (sql) => sql.end());
  const Placed = event("order.placed");
  await using outbox = createOutbox({ storage: postgresStorage(own), receivers: [receiver(Placed, "mail", () => {})] });
  await outbox.storage.migrate();
  const place = () => sql.begin((trx) => fire(joinTransaction(outbox, trx), Placed({})));
  for (let round = 0; round < 3; round++) await Promise.all([place(), place()]);
  await waitFor(() => lookups > 0, { what: "the lookup" });
  assert.equal(lookups, 1);
});
