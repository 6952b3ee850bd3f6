// What is specific to PGlite.
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { PGlite, type Transaction } from "@electric-sql/pglite";
import { createOutbox, deadDeliveries, event, fire, receiver, runRelay } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number }>("placed");
const db = await PGlite.create();
await db.exec("create table shipped (id integer)");

const ship = receiver(Placed, "ship", async ({ id }, ctx) => {
  await ((await ctx.transaction()).client as Transaction).sql`insert into shipped values (${id})`;
  if (id === 2) throw new Error("out of stock");
}, { maxAttempts: 1 });

async function open() {
  const storage = postgresStorage(db, { schema: `Test ${crypto.randomUUID()}` });
  await storage.migrate();
  return createOutbox({ storage, receivers: [ship], settings: { poll: { hours: 1 } } });
}

describe("PGlite", () => {
  after(() => db.close());

  it("wakes a relay, which commits only the work of successful deliveries", async () => {
    await using outbox = await open();
    await new Promise<void>((onReady, reject) => runRelay(outbox, { onReady }).catch(reject));
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    await outbox.joining((join) => db.transaction((tx) => fire(join(tx), Placed({ id: 2 }))));
    const statuses = async () =>
      (await backendOf(outbox.storage).findDeliveries({})).map(({ status }) => status).join();
    await waitFor(async () => await statuses() === "succeeded,dead", { what: "both outcomes" });
    assert.deepEqual((await db.query("select id from shipped")).rows, [{ id: 1 }]);
  });

  it("rejects calls that would wait for the caller's own transaction", async () => {
    await using outbox = await open();
    const deadlock = /PGlite has one \w+, so it would wait for itself/;
    await assert.rejects(outbox.transaction(() => outbox.transaction(() => {})), deadlock);
    await assert.rejects(outbox.transaction(() => deadDeliveries(outbox)), deadlock);
    await outbox.joining(async (join) => {
      await assert.rejects(db.transaction((tx) => (join(tx), deadDeliveries(outbox))), deadlock);
      assert.deepEqual(await deadDeliveries(outbox), []);
    });
  });

  it("reports no commit after an early end or a caught statement error", async () => {
    await using outbox = await open();
    const afterFiring = (work: (client: Transaction) => Promise<unknown>) =>
      outbox.transaction((tx) => fire(tx, Placed({ id: 3 })).then(() => work(tx.client)));
    await assert.rejects(afterFiring((client) => client.exec("commit")), /the outbox begins and ends it/);
    await assert.rejects(afterFiring((client) => client.sql`commit`), /the outbox begins and ends it/);
    await assert.rejects(afterFiring((client) => client.rollback()), /the outbox begins and ends it/);
    await assert.rejects(
      afterFiring((client) => client.exec("select 1 / 0").catch(() => {})),
      /rolled everything back/,
    );
    assert.deepEqual(await backendOf(outbox.storage).findEvents({}), []);
  });

  it("rejects a factory, and the database in place of a transaction", () => {
    assert.throws(() => postgresStorage(() => db as never), /pass the database itself/);
    assert.throws(() => backendOf(postgresStorage(db)).join(db), /it is not a transaction/);
  });
});
