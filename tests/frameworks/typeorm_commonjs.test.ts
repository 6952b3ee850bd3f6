/** The ORM guide's module for TypeORM, in a CommonJS project, which has no top-level `await`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import postgres from "postgres3";
import { root, run } from "../install/project.ts";
import { typeormOnMysql } from "../suite/adapters/guide_programs.ts";
import { freshDatabase } from "../support/databases.ts";
import { freshMysqlDatabase } from "../support/mysql.ts";
import { startMysql } from "../support/mysql_server.ts";
import { guideFiles, installApplication, NEST_COMPILER_OPTIONS } from "./application.ts";

const guide = guideFiles("TypeORM", "docs/guides/orms.md");
const MODULES = {
  postgres: guide["typeorm.ts"]!,
  mysql: typeormOnMysql(guide["typeorm.ts"]!, guide["typeorm_mysql.ts"]!),
};
type Database = keyof typeof MODULES;

const sourcesOf = (type: Database): [string, string][] =>
  Object.entries({
    "typeorm.ts": MODULES[type],
    "too_early.ts": MODULES[type].replace("db.initialize()", "Promise.resolve()"),
    "data_source.ts": `
import { DataSource, Entity, PrimaryColumn } from "typeorm";

@Entity("orders")
export class Order {
  @PrimaryColumn() id: number;
}
@Entity("invoices")
export class Invoice {
  @PrimaryColumn() id: number;
}
export const db = new DataSource({ type: "${type}", url: process.env.SHOP_URL, entities: [Order, Invoice] });`,
    "main.ts": `
import { db } from "./data_source.js";
import { outbox, placeOrder } from "./typeorm.js";

async function main() {
  await placeOrder(1);
  await (await outbox).close();
  await db.destroy();
}
void main();`,
  }).map(([name, text]) => [`${type}/${name}`, text]);

const cwd = await installApplication(["@types/node@26", "mysql2@3.27.0", "pg@8.23.1", "typeorm@1.1.4"], {
  ...Object.fromEntries([...sourcesOf("postgres"), ...sourcesOf("mysql")]),
  "package.json": "{}",
  "tsconfig.json": JSON.stringify({ compilerOptions: NEST_COMPILER_OPTIONS }),
});
await run(cwd, "node", join(root, "node_modules/typescript/bin/tsc"));

async function assertWorks(type: Database, url: string, query: (text: string) => Promise<object[]>): Promise<void> {
  const inShop = (...command: string[]) => run(cwd, "env", `SHOP_URL=${url}`, ...command);
  const owed = (...args: string[]) => inShop("node_modules/.bin/owed", ...args);
  await assert.rejects(owed("migrate", `${type}/too_early.js`), /TypeORM's pool, .* DataSource\.initialize\(\)/);

  for (const table of ["orders", "invoices"]) await query(`create table ${table} (id integer primary key)`);
  await owed("migrate", `${type}/typeorm.js`);
  await inShop("node", `${type}/main.js`);
  await owed(`${type}/typeorm.js`, "--once");
  assert.deepEqual([...await query("select id from orders join invoices using (id)")], [{ id: 1 }]);
}

it("TypeORM on Postgres fires from CommonJS, and the command delivers", async () => {
  await using database = await freshDatabase();
  const sql = postgres(database.url, { max: 1 });
  await using _ = { [Symbol.asyncDispose]: () => sql.end() };
  await assertWorks("postgres", database.url, (text) => sql.unsafe(text));
});

it("TypeORM on MySQL fires from CommonJS, and the command delivers", async () => {
  await using mysql = await startMysql();
  await using database = await freshMysqlDatabase(mysql.url);
  await assertWorks("mysql", database.url, database.query);
});
