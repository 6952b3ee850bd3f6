import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { createOutbox, deliverPending, event, fire, LeaseLost, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

const { url } = postgresUrls().at(-1)!;
const Placed = event<null>("orders.placed");

it("ctx.acknowledge rolls back if it is answered after the attempt's timeout was recorded", async () => {
  await using fresh = await freshSchema(url);
  const { schema, sql } = fresh;
  await using stack = new AsyncDisposableStack();
  const application = stack.adopt(postgres(url, { max: 1 }), (pool) => pool.end());
  let acknowledge: (ctx: { acknowledge(client: unknown): Promise<void> }) => Promise<void>;
  const book = receiver(Placed, "book", (_, ctx) => acknowledge(ctx), { timeout: { milliseconds: 50 } });
  await using outbox = createOutbox({ storage: postgresStorage(url, { driver: postgres, schema }), receivers: [book] });
  await outbox.storage.migrate();
  await sql.unsafe(`create table ${schema}.ledger (id integer)`);
  await outbox.transaction((tx) => fire(tx, Placed(null)));

  // The transaction begins first, so that the timeout cannot pass before the handler has called `acknowledge`.
  const booking = application.begin(async (tx) => {
    let work: Promise<unknown> | undefined;
    acknowledge = async (ctx) => {
      const inserting = tx.unsafe(`insert into ${schema}.ledger values (1)`).execute();
      await (work = Promise.all([inserting, ctx.acknowledge(tx)]));
    };
    await sql.begin(async (maintenance) => {
      await maintenance.unsafe(`lock table ${schema}.ledger`);
      await deliverPending(outbox, { limit: 1 });
    });
    await work;
  });
  await assert.rejects(booking, LeaseLost);
  assert.equal((await sql.unsafe(`select from ${schema}.ledger`)).length, 0);
});
