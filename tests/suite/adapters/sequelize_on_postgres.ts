import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import { createOutbox } from "../../../mod.ts";
import { withOrm } from "../../../src/adapters/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { ormsFolder } from "./fixture.ts";

/** Sequelize's adapter on the storage's `pg` connections, which Sequelize has not set up. */
export function sequelizeOnPostgres(): void {
  describe("Sequelize on the storage's connections", () => {
    for (const timezone of ["+00:00", "-03:30", "05:30", "Asia/Kolkata"]) {
      it(`gets the same results in time zone ${timezone} as on its own`, async () => {
        await using database = await freshDatabase();
        const sql = postgres(database.url);
        await sql.unsafe(`
          create type tag as enum ('new', 'paid');
          create table sales as select '2026-01-02'::date as day, '{new,paid}'::tag[] as tags,
            int4range(1, 5) as seats, '2026-01-02T03:04:05Z'::timestamptz as at`).finally(() => sql.end());
        const { db, storage, adapter } = await (await import(`${ormsFolder}fixtures.ts`)).sequelizeOn(database.url, {
          timezone,
        });
        await using _ = { [Symbol.asyncDispose]: () => db.close() };
        await using outbox = createOutbox({ storage: withOrm(storage, adapter), receivers: [] });

        const read = (transaction: unknown) =>
          db.query("select *, at::text as local from sales", { transaction, plain: true });
        // First, because in a relay Sequelize has never connected.
        const lent = await outbox.transaction(({ client }) => read(client));
        assert.deepEqual([lent.day, lent.tags], ["2026-01-02", ["new", "paid"]]);
        assert.deepEqual(lent, await db.transaction(read));
      });
    }
  });
}
