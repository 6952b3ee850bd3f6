import assert from "node:assert/strict";
import { it } from "node:test";
import type { TransactionSql } from "postgres";
import { createOutbox, deliverPending, event, fire, receiver, type Storage } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";

const Placed = event<{ id: number }>("orders.placed");

it("fires and delivers on a URL, and closes its connections", async () => {
  await using database = await freshDatabase();
  const storage: Storage<TransactionSql> = postgresStorage(`"${database.url}"\n`);
  const seen: number[] = [];
  await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "see", ({ id }) => void seen.push(id))] });
  await storage.migrate();
  await outbox.transaction(async (tx) => {
    const [row] = await tx.client<{ id: number }[]>`select (${[7, 8]}::integer[])[1] as id`;
    await fire(tx, Placed({ id: row!.id }));
  });
  await deliverPending(outbox);
  assert.deepEqual(seen, [7]);

  const observer = postgresStorage(`${database.url}?application_name=observer`);
  await using _ = { [Symbol.asyncDispose]: () => observer.close() };
  const sessions = () =>
    observer.transaction(({ client }) =>
      client`select 1 from pg_stat_activity where datname = current_database() and application_name = 'owed'`
    );
  assert.notEqual((await sessions()).length, 0);
  await outbox.close();
  await waitFor(async () => (await sessions()).length === 0, { what: "the connections to close" });
});

it("knows its address and size before it connects, and stays closed", async () => {
  const storage = postgresStorage("postgres://shop:secret@127.0.0.1:1/shop", { maxConnections: 4 });
  assert.equal(storage.address, "postgres://shop@127.0.0.1:1/shop");
  assert.equal(storage.capabilities.maxTransactions, 1);
  await storage.close();
  await assert.rejects(storage.pendingMigrations(), /closed/);
});

it("explains a missing or mistyped URL without its password", () => {
  const cases: [string | undefined, RegExp][] = [
    [undefined, /the URL is undefined; .* DATABASE_URL/],
    [" ", /the URL is empty/],
    ["postgress://shop:secret@db/shop", /begins with "postgress:"/],
    ["secret:secret@db/shop", /without a scheme/],
    ["postgres://shop:secret/secret@db/shop", /percent encoding/],
    ["postgres://shop:secret@db/shop?sslmod=require", /sslmod in the Postgres URL/],
  ];
  for (const [url, message] of cases) {
    assert.throws(() => postgresStorage(url), (error: Error) => {
      assert.match(error.message, message);
      assert.doesNotMatch(error.message, /secret/);
      return error instanceof TypeError;
    });
  }
});

it("keeps the transaction type of an untyped client open", () => {
  // deno-lint-ignore no-explicit-any
  const make = (client: any): Storage<{ query(): void }> => postgresStorage(client);
  assert.throws(() => make({}), /expected a URL string/);
});
