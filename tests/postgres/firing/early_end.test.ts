import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, Pool } from "pg";
import type { Sql, TransactionSql } from "postgres3";
import { createOutbox, event, fire, joinTransaction, TransactionEndedEarly } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { thisRuntime } from "../../support/processes.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Happened = event("test.happened");
const { url } = postgresUrls()[0]!;

it("pg: joining rejects unbalanced transactions and accepts balanced ones", async () => {
  await using place = await freshSchema(url);
  const pool = new Pool({ connectionString: url, max: 1, options: "-c client_min_messages=error" });
  await using _ = { [Symbol.asyncDispose]: () => pool.end() };
  const storage = backendOf(postgresStorage(pool, { schema: place.schema }));
  await using outbox = createOutbox({ storage, receivers: [], events: [Happened] });
  await storage.migrate();
  await pool.query("create temporary table orders (id int)");
  const cause = new Error("failed");
  const run = (script: string) =>
    outbox.joining(async (join) => {
      let client = await pool.connect();
      try {
        for (const step of script.split(", ")) {
          if (step === "throw") throw cause;
          if (step === "fire") await fire(join(client), Happened(null));
          else if (step === "next checkout") client = await (client.release(), pool.connect());
          else await client.query(step === "write" ? "insert into orders values (1)" : step);
        }
      } finally {
        client.release();
      }
    });
  const unbalanced = [
    "begin, begin, fire, rollback, write, commit",
    "begin, fire, commit, write, rollback",
    "begin, fire, rollback, commit",
    "begin, fire, begin; commit, write, commit",
    "begin, fire, savepoint a, rollback to a, begin; commit, rollback",
  ];
  for (const script of unbalanced) await assert.rejects(run(script), TransactionEndedEarly, script);
  await assert.rejects(run("begin, fire, begin; commit, rollback, throw"), { name: "TransactionEndedEarly", cause });
  const balanced = {
    "begin, fire, commit, rollback": 1,
    "begin, fire, rollback, write": 0,
    "begin, fire, rollback, begin, fire, fire, commit": 2,
    "begin, fire, commit, begin, write, commit": 1,
    "begin, fire, savepoint a, rollback to a, write, commit": 1,
    "begin, fire, commit, next checkout, commit": 1,
  };
  for (const [script, events] of Object.entries(balanced)) {
    const before = (await storage.findEvents({})).length;
    await run(script);
    assert.equal((await storage.findEvents({})).length - before, events, script);
  }
});

it("pg: beneath an ORM that hides its client, only the joined transaction's COMMIT reports a rollback", async () => {
  await using place = await freshSchema(url);
  const pool = new Pool({ connectionString: url });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => pool.end());
  const storage = postgresStorage(pool, { schema: place.schema });
  const outbox = cleanup.use(createOutbox({ storage, receivers: [], events: [Happened] }));
  await storage.migrate();
  const checkOut = async () => cleanup.adopt(await pool.connect(), (client) => client.release());
  const [joined, unrelated] = [await checkOut(), await checkOut()];
  for (const client of [joined, unrelated]) await client.query("begin");
  const asPrisma = {
    $queryRawUnsafe: async (text: string, ...values: string[]) => (await joined.query(text, values)).rows,
  };
  await fire(joinTransaction(outbox, asPrisma), Happened(null));
  for (const client of [joined, unrelated]) await assert.rejects(client.query("select 1 / 0"), /division by zero/);

  await assert.rejects(joined.query("commit"), /a statement in it had failed/);
  assert.equal((await unrelated.query("commit")).command, "ROLLBACK");
});

it("pg: a COMMIT resolves only if the joined transaction was stored whole", async () => {
  await using place = await freshSchema(url);
  const storage = backendOf(postgresStorage(url, { schema: place.schema }));
  await using outbox = createOutbox({ storage, receivers: [], events: [Happened] });
  await storage.migrate();
  const client = new Client({ connectionString: url, options: "-c client_min_messages=error" });
  await client.connect();
  await using _ = { [Symbol.asyncDispose]: () => client.end() };
  await client.query("create temporary table orders (id int)");
  const write = () => client.query("insert into orders values (1)");
  const placeOrder = async (): Promise<void> => {
    await client.query("begin");
    await write();
    await fire(joinTransaction(outbox, client), Happened(null));
  };
  const stored = async () => [(await client.query("table orders")).rowCount, (await storage.findEvents({})).length];

  await placeOrder();
  await assert.rejects(client.query("begin"), /Cannot run "begin" in a joined transaction.*use a savepoint/);
  await client.query("rollback");
  assert.deepEqual(await stored(), [0, 0]);

  const commits = [
    () => client.query("commit"),
    () => client.query({ text: "/* done */ END" }),
    () => new Promise((resolve, reject) => client.query("commit", (error) => error ? reject(error) : resolve(null))),
  ];
  for (const commit of commits) {
    await client.query("begin");
    await write();
    await client.query("set transaction read only");
    await assert.rejects(fire(joinTransaction(outbox, client), Happened(null)), /read-only/);
    await assert.rejects(commit(), /a statement in it had failed/);
  }
  assert.deepEqual(await stored(), [0, 0]);

  await placeOrder();
  await client.query("savepoint a");
  await assert.rejects(client.query("select 1 / 0"), /division by zero/);
  await client.query("rollback to a; commit");
  assert.deepEqual(await stored(), [1, 1]);

  await placeOrder();
  await client.query("rollback");
  await write();
  await assert.rejects(client.query("commit"), TransactionEndedEarly);

  await placeOrder();
  await client.query("commit");
  assert.deepEqual(await stored(), [3, 2]);
});

it("every join of a transaction works until it ends, and none in the connection's next transaction", async () => {
  await using place = await freshSchema(url);
  const pool = new Pool({ connectionString: url, max: 2 });
  await using _ = { [Symbol.asyncDispose]: () => pool.end() };
  const storage = backendOf(postgresStorage(pool, { schema: place.schema }));
  await using outbox = createOutbox({ storage, receivers: [], events: [Happened] });
  await storage.migrate();
  const client = await pool.connect();
  await outbox.joining(async (join) => {
    await client.query("begin");
    const joins = [join(client), join(client)];
    for (const tx of joins) await fire(tx, Happened(null));
    await client.query("commit");
    await client.query("begin");
    await fire(join(client), Happened(null));
    for (const tx of joins) await assert.rejects(fire(tx, Happened(null)), /the transaction has ended/);
    await client.query("commit");
  }).finally(() => client.release());
  assert.equal((await storage.findEvents({})).length, 3);
});

const drivers = {
  ...postgresJsVersions,
  ...thisRuntime === "bun" && { "Bun.sql": newBunSql as unknown as (url: string, options: object) => Sql },
};

for (const [version, postgres] of Object.entries(drivers)) {
  it(`${version}: a transaction of joinTransaction rejects if it goes on after an inner ROLLBACK`, async () => {
    await using place = await freshSchema(url);
    const sql = postgres(url, { max: 2, onnotice: () => {} });
    await using _ = { [Symbol.asyncDispose]: () => sql.end({ timeout: 1 }) };
    const storage = postgresStorage(sql, { schema: place.schema });
    await using outbox = createOutbox({ storage, receivers: [], events: [Happened] });
    await storage.migrate();
    const work = sql.begin(async (trx) => {
      await fire(joinTransaction(outbox, trx), Happened(null));
      await trx`rollback`;
      await trx`select 1`;
    });
    await assert.rejects(work, TransactionEndedEarly);
  });

  it(`${version}: an inner end is refused in a savepoint and detected in a tagged template`, async () => {
    await using place = await freshSchema(url);
    const sql = postgres(url, { max: 2, onnotice: () => {} });
    await using _ = { [Symbol.asyncDispose]: () => sql.end({ timeout: 1 }) };
    const storage = backendOf(postgresStorage(sql, { schema: place.schema }));
    await using outbox = createOutbox({ storage, receivers: [], events: [Happened] });
    await storage.migrate();
    const run = (end: (trx: TransactionSql) => Promise<unknown>) =>
      outbox.joining((join) =>
        sql.begin(async (trx) => {
          await fire(join(trx), Happened(null));
          await end(trx);
        })
      );
    await assert.rejects(run((trx) => trx.savepoint((inner) => inner.unsafe("commit"))), /Cannot run "commit"/);
    for (const text of ["end", "begin", "begin; select 1; commit", "commit; begin; commit", "commit and no chain"]) {
      await assert.rejects(run((trx) => trx.unsafe(text).values()), /Cannot run/, text);
      await assert.rejects(run((trx) => trx.unsafe(text).execute()), /Cannot run/, text);
    }
    assert.deepEqual(await storage.findEvents({}), []);
    await assert.rejects(run((trx) => trx`${trx.unsafe("rollback")}`), TransactionEndedEarly);
    await assert.rejects(run((trx) => trx`rollback`), TransactionEndedEarly);
    await assert.rejects(run((trx) => trx`commit`), TransactionEndedEarly);
    await assert.rejects(run((trx) => trx.savepoint((inner) => inner`rollback`)), TransactionEndedEarly);
    await run((trx) => trx.savepoint((inner) => inner`select 1 / 0`).catch(() => {}));
  });
}
