import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres4";
import { createOutbox, event, fire, joinTransaction, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { assertJoinsOwnDatabase, type Shard } from "../../suite/outbox/own_database.ts";
import { freshDatabase } from "../../support/databases.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres, startStandby } from "../../support/postgres_server.ts";

const SETUPS: Record<string, (url: string, cleanup: AsyncDisposableStack) => Shard> = {
  "postgres.js 4, whose only connection the caller holds": (url, cleanup) => {
    const sql = cleanup.adopt(postgres(url, { max: 1, onnotice: () => {} }), (sql) => sql.end());
    return { storage: postgresStorage(sql), begin: (work) => sql.begin(work) };
  },
  "an ORM that runs the statements itself, on a pool that the storage does not share": (url, cleanup) => {
    const sql = cleanup.adopt(postgres(url), (sql) => sql.end());
    const asPrisma = (trx: postgres.TransactionSql) => ({
      $queryRawUnsafe: (text: string, ...values: string[]) => trx.unsafe(text, values),
    });
    return { storage: postgresStorage(url), begin: (work) => sql.begin((trx) => work(asPrisma(trx))) };
  },
};

describe("a named outbox refuses another database's transaction", () => {
  for (const [name, open] of Object.entries(SETUPS)) {
    it(name, async () => {
      await using cleanup = new AsyncDisposableStack();
      const shard = async () => open(cleanup.use(await freshDatabase()).url, cleanup);
      await assertJoinsOwnDatabase(await shard(), await shard());
    });
  }
});

it("a named outbox accepts its primary's transaction after a restart, and when its own reads go to a standby", async () => {
  await using primary = await startPostgres(availablePostgresVersion(15), "replicated");
  const Placed = event("order.placed");
  const open = (url: string) =>
    createOutbox({ name: "eu", storage: postgresStorage(url), receivers: [receiver(Placed, "mail", () => {})] });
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
