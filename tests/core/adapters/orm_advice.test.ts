/** The errors for the wrong part of an ORM. `tests/frameworks` provokes them with the real packages. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("an undefined client is traced to a Drizzle without db.$client", () => {
  for (const make of [postgresStorage, mysqlStorage, libsqlStorage, queuedClient]) {
    assert.throws(
      () => (make as (client: unknown) => unknown)(undefined),
      /undefined.* db\.\$client, .* from version 0\.34; pass the client that you gave drizzle\(\)/,
    );
  }
  assert.throws(() => mysqlStorage({} as never), /createPool, or a function that makes one$/);
  // This storage takes no client, so Drizzle's version is not the cause.
  assert.throws(() => sqliteStorage(undefined as never), /pass a function that opens a new connection/);
});

it("an undefined pool is traced to a DataSource that is not initialized, where TypeORM works", () => {
  for (const make of [() => postgresStorage(undefined), () => mysqlStorage(undefined as never)]) {
    assert.throws(make, /TypeORM's pool, .* once DataSource\.initialize\(\) has resolved/);
  }
});

it("an unknown transaction is refused with the ORMs that the database supports", async () => {
  const postgres = backendOf(postgresStorage("postgres://127.0.0.1:1/shop"));
  const mysql = backendOf(mysqlStorage(() => assert.fail("Joining opens no pool")));
  const sqlite = backendOf(sqliteStorage(() => new DatabaseSync(":memory:")));
  await using cleanup = new AsyncDisposableStack();
  for (const storage of [postgres, mysql, sqlite]) cleanup.defer(() => storage.close());
  assert.throws(
    () => postgres.join({}),
    /\(Drizzle, Kysely, Prisma, Knex, Sequelize or TypeORM\).* pass trx\.knexClient/,
  );
  assert.throws(() => mysql.join({}), /\(Drizzle, Kysely, Knex, Sequelize or TypeORM\).* pass trx\.knexClient/);
  assert.throws(() => sqlite.join({}), /only Drizzle works on SQLite/);
});
