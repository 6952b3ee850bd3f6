import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import postgres3 from "postgres3";
import postgres4, { type TransactionSql } from "postgres";
import { createOutbox, deliverPending, event, fire, receiver, type Storage } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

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

  const observer = backendOf(postgresStorage(`${database.url}?application_name=observer`));
  await using _ = { [Symbol.asyncDispose]: () => observer.close() };
  const sessions = () =>
    observer.transaction(({ client }) =>
      client`select 1 from pg_stat_activity where datname = current_database() and application_name = 'owed'`
    );
  assert.notEqual((await sessions()).length, 0);
  await outbox.close();
  await waitFor(async () => (await sessions()).length === 0, { what: "the connections to close" });
});

it("opens a URL with the given driver, and with the installed one by default", async () => {
  await using database = await freshDatabase();
  // Only version 4 has `batch`.
  for (const [driver, isVersion4] of [[undefined, true], [postgres3, false], [postgres4, true]] as const) {
    const storage = postgresStorage(database.url, driver && { driver: driver as typeof postgres4 });
    const seen: boolean[] = [];
    const see = receiver(Placed, "see", async (_order, ctx) => {
      seen.push("batch" in ((await ctx.transaction()).client as object));
    });
    await using outbox = createOutbox({ storage, receivers: [see] });
    await storage.migrate();
    await outbox.transaction(async (tx) => {
      seen.push("batch" in tx.client);
      await fire(tx, Placed({ id: 1 }));
    });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(seen, [isVersion4, isVersion4]);
  }
});

for (const [version, driver] of [[3, postgres3], [4, postgres4]] as const) {
  it(`applies the URL's session settings to every connection of postgres.js ${version}`, async () => {
    await using database = await freshDatabase();
    const clients: ReturnType<typeof postgres4>[] = [];
    const recording = (url: string, options: object) => {
      clients.push((driver as typeof postgres4)(url, options));
      return clients.at(-1)!;
    };
    const url = `${database.url}?application_name=shop&options=-c%20lock_timeout%3D7s`;
    const storage = postgresStorage(url, { driver: recording as typeof postgres4 });
    // The first client only checks the driver, and is closed already.
    clients.length = 0;
    await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "ignore", () => {})] });
    await storage.migrate();
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });

    const sessions = await Promise.all(clients.map(async (sql) => {
      const [settings] = await sql`select current_setting('application_name'), current_setting('lock_timeout'),
        current_setting('enable_sort')`.values();
      return settings!.join();
    }));
    // The relay's pools turn sorting off; the work pool does not.
    assert.deepEqual(new Set(sessions), new Set(["shop,7s,on", "shop,7s,off"]));
  });
}

it("refuses a driver that is not postgres.js, or that cannot apply the URL's settings", () => {
  const url = "postgres://shop:secret@127.0.0.1:1/shop";
  for (const driver of [Pool, postgres4(url), { default: postgres4 }, "postgres", null]) {
    assert.throws(() => postgresStorage(url, { driver: driver as never }), {
      name: "TypeError",
      message: /^Cannot use this driver: expected postgres.js itself/,
    });
  }
  assert.throws(() => postgresStorage(postgres4(url), { driver: postgres4 }), /remove it, or pass a URL/);
  assert.throws(
    () => postgresStorage(`${url}?channel_binding=require`, { driver: postgres3 }),
    /Cannot enforce channel_binding .* upgrade with "[^"]*postgres@4"/,
  );
});

it("knows its address and size before it connects, and stays closed", async () => {
  const storage = backendOf(postgresStorage("postgres://shop:secret@127.0.0.1:1/shop", { maxConnections: 4 }));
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

it("names Drizzle's missing db.$client as a cause of undefined, unless a driver shows that a URL was meant", () => {
  assert.throws(() => postgresStorage(undefined), /the client or the URL is undefined; .*db\.\$client, .* 0\.34/);
  assert.throws(() => postgresStorage(undefined, { driver: postgres4 }), /: the URL is undefined; .* module loads$/);
});

it("keeps the transaction type of an untyped client open", () => {
  // deno-lint-ignore no-explicit-any
  const make = (client: any): Storage<{ query(): void }> => postgresStorage(client);
  assert.throws(() => make({}), /expected a URL string/);
});
