import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool, type PoolClient } from "pg";
import type { Sql } from "postgres3";
import { createOutbox, deliverPending, event, fire, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";

const { url } = postgresUrls().at(-1)!;
const Placed = event<null>("orders.placed");

const drivers = {
  ...ofEachPostgresJs((connect) => ({
    connect: () => connect(url, { max: 1, onnotice() {} }),
    run: (client: unknown, text: string) => (client as Sql).unsafe(text, [1], { prepare: true }),
  })),
  "pg": {
    connect: () => new Pool({ connectionString: url, max: 1 }),
    run: (client: unknown, text: string) => (client as PoolClient).query({ name: "orders", text, values: [1] }),
  },
};

describe("an added column", () => {
  for (const [name, { connect, run }] of Object.entries(drivers)) {
    it(`costs a prepared statement one rerun and no attempt: ${name}`, async () => {
      await using fresh = await freshSchema(url);
      const { schema, sql } = fresh;
      await using stack = new AsyncDisposableStack();
      const pool = stack.adopt(connect(), (pool) => pool.end());
      let calls = 0;
      const book = receiver(Placed, "book", async (_, ctx) => {
        calls++;
        await run((await ctx.transaction()).client, `select * from ${schema}.orders where id = $1`);
      });
      await using outbox = createOutbox({ storage: postgresStorage(pool as Sql, { schema }), receivers: [book] });
      await outbox.storage.migrate();
      for (const change of ["create table % (id integer)", "alter table % add column note text"]) {
        await sql.unsafe(change.replace("%", `${schema}.orders`));
        await outbox.transaction((tx) => fire(tx, Placed(null)));
        assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      }
      assert.equal(calls, 3);
    });
  }
});
