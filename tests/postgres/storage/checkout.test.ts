import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { it } from "node:test";
import { Pool, type PoolClient } from "pg";
import { attributed, createOutbox, deliverPending, event, fire, fireAll, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { range } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

const Paid = event<number>("order.paid");

it("runs each delivery as the tenant that the pool sets at checkout", async () => {
  await using place = await freshSchema(postgresUrls()[0]!.url);
  const { sql, schema, url } = place;
  const tenant = new AsyncLocalStorage<string | undefined>();
  const factory = (options: object): Pool => {
    const pool = new Pool({ connectionString: url, ...options });
    const connect = pool.connect.bind(pool);
    const connectAsTenant = async (): Promise<PoolClient> => {
      const id = tenant.getStore() ?? "";
      const client = await connect();
      await client.query("select set_config('app.tenant', $1, false)", [id]);
      return client;
    };
    return Object.assign(pool, {
      connect: (callback?: () => void) => callback ? connect(callback) : connectAsTenant(),
    });
  };
  const book = receiver(Paid, "ledger.book", async (n, ctx) => {
    const client = (await ctx.transaction()).client as PoolClient;
    await client.query(`insert into ${schema}.ledger values ($1, current_setting('app.tenant'))`, [n]);
  });
  await using outbox = createOutbox({
    storage: postgresStorage(factory, { schema }),
    receivers: [book],
    aroundDelivery: (ctx, next) => tenant.run(ctx.actor ?? undefined, next),
  });
  await outbox.storage.migrate();
  await sql.unsafe(`create table ${schema}.ledger (n int, tenant text)`);
  const tenants = range(20).map((_, n) => `tenant-${n}`);
  await outbox.transaction(async (tx) => {
    for (const [n, actor] of tenants.entries()) await attributed({ actor }, () => fire(tx, Paid(n)));
  });

  assert.deepEqual(await deliverPending(outbox, { concurrency: 1 }), { succeeded: 20 });
  const rows = await sql.unsafe(`select tenant from ${schema}.ledger order by n`);
  assert.deepEqual(rows.map((row) => row.tenant), tenants);
});

it("gives each delivery a now() after its due time and after the previous commit", async () => {
  await using place = await freshSchema(postgresUrls()[0]!.url);
  const { sql, schema, url } = place;
  const book = receiver(Paid, "ledger.book", async (n, ctx) => {
    const client = (await ctx.transaction()).client as PoolClient;
    await client.query(`insert into ${schema}.ledger values ($1, $2, now())`, [n, ctx.eventId]);
  });
  const storage = postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema });
  await using outbox = createOutbox({ storage, receivers: [book] });
  await storage.migrate();
  // A delivery may fall due during the previous commit, so its transaction must begin after that.
  await sql.unsafe(`
    create table ${schema}.ledger (n int, event_id uuid, began_at timestamptz, committed_at timestamptz);
    create function ${schema}.stamp() returns trigger language plpgsql as $$ begin
      update ${schema}.ledger set committed_at = clock_timestamp() where n = new.n;
      return null;
    end $$;
    create constraint trigger stamp after insert on ${schema}.ledger initially deferred
      for each row execute function ${schema}.stamp()`);
  await outbox.transaction((tx) => fireAll(tx, range(20).map((n) => Paid(n))));
  await sql.unsafe(`create table ${schema}.due as select event_id, available_at from ${schema}.deliveries`);

  assert.deepEqual(await deliverPending(outbox, { concurrency: 1 }), { succeeded: 20 });
  const rows = await sql.unsafe(`
    select began_at >= greatest(available_at, lag(committed_at) over (order by n)) as is_after
    from ${schema}.ledger join ${schema}.due using (event_id)`);
  assert.deepEqual(rows.map((row) => row.is_after), Array(20).fill(true));
});
