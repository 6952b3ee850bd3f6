import assert from "node:assert/strict";
import { it } from "node:test";
import { freshMysqlDatabase, queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { type Files, installApplication, writeFiles } from "../application.ts";
import { checkTypes, drizzleKit, migrate, post, serve, startRelay } from "./commands.ts";
import { applyDiff, blocks, edit, withStorageFor } from "./guide.ts";
import { databaseModule, drizzleConfig, PACKAGES, shop } from "./shop.ts";

const files: Files = {
  ...shop,
  "drizzle.config.ts": applyDiff(drizzleConfig("mysql"), blocks("SQLite and MySQL")["drizzle.config.ts"]!),
  "src/app.ts": edit(shop["src/app.ts"]!, "returning()", "$returningId()"),
  "src/outbox.ts": withStorageFor("mysql2", shop["src/outbox.ts"]!),
  "src/db/index.ts": databaseModule("mysql2"),
  "src/db/schema.ts": `
import { int, mysqlTable, text } from "drizzle-orm/mysql-core";
export const orders = mysqlTable("orders", { id: int().primaryKey().autoincrement(), email: text().notNull() });`,
};
const cwd = await installApplication([...PACKAGES, "mysql2@3.27.0"], files);

it("Hono with MySQL passes a strict type check", async () => void await checkTypes(cwd));

for (const runtime of ["bun", "deno"] as const) {
  it(`Hono with MySQL keeps owed's tables through a push, and sends a receipt, under ${runtime}`, async () => {
    const project = { cwd, runtime };
    await using mysql = await startMysql();
    await using database = await freshMysqlDatabase(mysql.url);
    writeFiles(cwd, { ".env": `DATABASE_URL=${database.url}\n` });
    await migrate(project);
    const listTables = () => queryOnce(database.url, "show tables like 'owed%'");
    const tables = await listTables();
    await drizzleKit(cwd, "push", "--force");
    assert.deepEqual(await listTables(), tables);

    await using server = await serve(project, "src/main.js");
    await using relay = await startRelay(project);
    await post(`${server.url}/orders`, { email: "ada@example.com" }, 201);
    await relay.line("Receipt for order 1 to ada@example.com");
  });
}
