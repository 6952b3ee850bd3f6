/** Drizzle 0.33 is the last version without `db.$client`. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { run } from "../install/project.ts";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import { freshMysqlDatabase } from "../support/mysql.ts";
import { startMysql } from "../support/mysql_server.ts";
import { installApplication } from "./application.ts";

/** By Drizzle's name for the driver: defines `client` for `url`, and `storageOf`. */
const DRIVERS = {
  "postgres-js": `import postgres from "postgres";
    import { postgresStorage as storageOf } from "@owed/outbox/postgres";
    const client = postgres(url, { onnotice() {} });`,
  "node-postgres": `import { Pool } from "pg";
    import { postgresStorage as storageOf } from "@owed/outbox/postgres";
    const client = new Pool({ connectionString: url });`,
  "mysql2": `import { createPool } from "mysql2/promise";
    import { mysqlStorage as storageOf } from "@owed/outbox/mysql";
    const client = createPool(url);`,
  "libsql": `import { createClient } from "@libsql/client";
    import { libsqlStorage as storageOf, queuedClient } from "@owed/outbox/libsql";
    const client = queuedClient(createClient({ url, timeout: 5000 }));`,
};
type Driver = keyof typeof DRIVERS;

const program = (driver: Driver): string => `
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/${driver}";
import { createOutbox, deliverPending, event, fire, joinTransaction, receiver } from "@owed/outbox";
import { drizzleAdapter, withOrm } from "@owed/outbox/orm";
import { sqliteStorage } from "@owed/outbox/sqlite";
import { DatabaseSync } from "node:sqlite";
const url = process.argv[2];
${DRIVERS[driver]}

const db = drizzle(client);
const messageOf = (work) => Promise.try(work).then(() => "", (error) => error.message);
const execute = (on, text) => on.run ? on.run(sql.raw(text)) : on.execute(sql.raw(text));
const storage = withOrm(storageOf(client), drizzleAdapter(db));
const OrderPlaced = event("orders.placed");
const bill = receiver(OrderPlaced, "bill", async ({ id }, ctx) => {
  await execute((await ctx.transaction()).client, "insert into invoices values (" + id + ")");
  if (id === 3) throw new Error("out of paper");
}, { maxAttempts: 1 });
const outbox = createOutbox({ storage, receivers: [bill] });
await storage.migrate();
await execute(db, "create table invoices (id int)");

const placeOrder = (id) => db.transaction(async (trx) => {
  await fire(joinTransaction(outbox, trx), OrderPlaced({ id }));
  if (id === 2) throw new Error("declined");
});
const failures = [];
for (const id of [1, 2, 3]) failures.push(await messageOf(() => placeOrder(id)));
const outcomes = await deliverPending(outbox);
const invoices = (await db.select({ id: sql.raw("id") }).from(sql.raw("invoices"))).map(({ id }) => id);

const onAnotherDriver = withOrm(sqliteStorage(() => new DatabaseSync(":memory:")), drizzleAdapter(db));
const refusals = {
  storage: await messageOf(() => storageOf(db.$client)),
  adapter: await messageOf(() => onAnotherDriver.transaction(async () => {})),
};
console.log(JSON.stringify({ result: { failures, outcomes, invoices }, refusals }));
await Promise.all([outbox.close(), onAnotherDriver.close()]);
await (client.end ?? client.close).call(client);`;

const cwd = await installApplication(
  ["drizzle-orm@0.33.0", "postgres@3", "pg@8.23.1", "mysql2@3.27.0", "@libsql/client@0.18"],
  Object.fromEntries(Object.keys(DRIVERS).map((driver) => [`${driver}.js`, program(driver as Driver)])),
);

async function assertWorks(driver: Driver, url: string): Promise<void> {
  const { result, refusals } = JSON.parse(await run(cwd, "node", `${driver}.js`, url));
  assert.match(refusals.storage, /db\.\$client, .* only from version 0\.34; pass the client that you gave drizzle\(\)/);
  assert.match(refusals.adapter, /before Drizzle 0\.34 from the client that you gave drizzle\(\)/);
  assert.deepEqual(result, { failures: ["", "declined", ""], outcomes: { succeeded: 1, dead: 1 }, invoices: [1] });
}

for (const driver of ["postgres-js", "node-postgres"] as const) {
  it(`Drizzle 0.33 on ${driver} works with the client that the errors ask for`, async () => {
    await using database = await freshDatabase();
    await assertWorks(driver, database.url);
  });
}

it("Drizzle 0.33 on mysql2 works with the client that the errors ask for", async () => {
  await using mysql = await startMysql();
  await using database = await freshMysqlDatabase(mysql.url);
  await assertWorks("mysql2", database.url);
});

it("Drizzle 0.33 on libsql works with the client that the errors ask for", async () => {
  await using file = temporaryFile();
  await assertWorks("libsql", file.url);
});
