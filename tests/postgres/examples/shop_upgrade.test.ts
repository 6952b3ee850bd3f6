import assert from "node:assert/strict";
import { it } from "node:test";
import type { Outbox } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
import { placeOrder } from "../../../examples/shop/orders.ts";
import { outbox as shop } from "../../../examples/shop/outbox.ts";
import { subscribe } from "../../../examples/shop/partners.ts";
import { createTables } from "../../../examples/shop/schema.ts";
import { sqlIn } from "../../../examples/shop/sql.ts";
import { freshDatabase } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";

const OLD_URL = "https://old.example/orders";

/** Two shops on a database of 0.8.0. Each has one connection, so it reuses the statements that it has prepared. */
async function shopsOnOldTable(resources: AsyncDisposableStack) {
  const { url } = resources.use(await freshDatabase());
  const connect = () => resources.adopt(postgres(url, { max: 1, onnotice: () => {} }), (sql) => sql.end());
  const open = () => resources.use(shop(postgresStorage(connect()), { mailer: { send: () => Promise.resolve() } }));
  const installer = open();
  await installer.storage.migrate();
  await createTables(installer);
  const sql = connect();
  await sql`drop table partners`;
  await sql`create table partners (url text primary key)`;
  await sql`insert into partners (url) values (${OLD_URL})`;
  return { first: open(), second: open(), reader: installer, sql };
}

/** Places an order, and returns the targets of its partners' deliveries. */
async function targetsOfOrder(outbox: Outbox, orderId: string): Promise<string[]> {
  const order = { orderId, customer: "ada@example.com", sku: "lamp", quantity: 1, cents: 4900 };
  const eventId = String(await outbox.transaction((tx) => placeOrder(tx, order)));
  const rows = await outbox.storage.findDeliveries({ eventId });
  return rows.filter(({ receiverKey }) => receiverKey === "partners.notify").map(({ target }) => target).sort();
}

it("the shop keeps taking orders while another process adds the partners' ids", async () => {
  await using resources = new AsyncDisposableStack();
  const { first, second } = await shopsOnOldTable(resources);
  assert.deepEqual(await targetsOfOrder(first, "1"), [OLD_URL]);
  await createTables(second);
  await second.transaction((tx) => subscribe(tx, { id: "acme", url: "https://acme.example/orders" }));
  assert.deepEqual(await targetsOfOrder(first, "2"), ["acme", OLD_URL]);
});

it("two processes can add the partners' ids at once, and again afterwards", async () => {
  await using resources = new AsyncDisposableStack();
  const { first, second, reader, sql } = await shopsOnOldTable(resources);
  // The reader's lock holds both back until each has reached its ALTER TABLE.
  const { upgrades } = await reader.transaction(async (tx) => {
    await sqlIn(tx)`select url from partners`;
    const upgrades = Promise.all([createTables(first), createTables(second)]);
    const waiting = () => sql`select from pg_locks where relation = 'partners'::regclass and not granted`;
    await waitFor(async () => (await waiting()).length === 2, { what: "both upgrades" });
    return { upgrades };
  });
  await upgrades;
  await Promise.all([createTables(first), createTables(second)]);
  assert.deepEqual([...await sql`select id, url from partners`], [{ id: null, url: OLD_URL }]);
});
