import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { libsqlStorage } from "@owed/outbox/libsql";
import { deliverPending, event, fire, RetryAfter, type Storage, withTransactionType } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import { assertFired, ManualClock, testOutbox } from "@owed/outbox/testing";
import type { TransactionSql } from "postgres3";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

const Placed = event<{ id: number; coupon?: string | undefined }>("orders.placed");
const { receiver } = withTransactionType<TransactionSql>();

for (const year of [2001, 2101]) {
  it(`testOutbox on Postgres follows a manual clock set to ${year}`, async () => {
    await using database = await freshSchema(postgresUrls().at(-1)!.url);
    const { sql, schema } = database;
    await sql`create table ${sql(schema)}.reminders (attempt int)`;
    const remind = receiver(Placed, "remind", async (_order, ctx) => {
      const { client } = await ctx.transaction();
      await client`insert into ${client(schema)}.reminders values (${ctx.attempt})`;
      if (ctx.attempt === 1) throw new Error("SMTP is down");
    }, { due: { hours: 48 }, backoff: { base: { minutes: 10 } } });
    const clock = new ManualClock(new Date(Date.UTC(year, 0)));
    await using outbox = testOutbox({ storage: postgresStorage(sql, { schema }), receivers: [remind], clock });
    await outbox.storage.migrate();

    await outbox.transaction((tx) => fire(tx, Placed({ id: 1, coupon: undefined })));
    assert.deepEqual(await assertFired(outbox, Placed), [{ id: 1 }]);
    clock.advance({ hours: 47 });
    assert.deepEqual(await deliverPending(outbox), {});
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await deliverPending(outbox), {});
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual([...await sql`select attempt from ${sql(schema)}.reminders`], [{ attempt: 2 }]);
  });
}

for (const backend of ["Postgres", "SQLite"]) {
  it(`on ${backend}, a delay recorded in a batch's transaction counts from the manual clock`, async () => {
    await using database = await freshSchema(postgresUrls().at(-1)!.url);
    const storage: Storage = backend === "Postgres"
      ? postgresStorage(database.sql, { schema: database.schema })
      : libsqlStorage(() => createClient({ url: ":memory:" }));
    const report = withTransactionType<unknown>().receiver(Placed, "report", async (orders, ctx) => {
      await ctx.transaction();
      if (orders.length === 2) ctx.fail(0, new RetryAfter({ minutes: 10 }));
    }, { batch: { max: 2 } });
    const clock = new ManualClock(new Date(Date.UTC(2001, 0)));
    await using outbox = testOutbox({ storage, receivers: [report], clock });
    await storage.migrate();
    for (const id of [1, 2]) await outbox.transaction((tx) => fire(tx, Placed({ id })));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 1 });
    clock.advance({ minutes: 9 });
    assert.deepEqual(await deliverPending(outbox), {});
    clock.advance({ minutes: 11 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  });
}
