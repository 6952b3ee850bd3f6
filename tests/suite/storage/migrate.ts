import assert from "node:assert/strict";
import { createOutbox, deliverPending, event, fire, MigrationsDiffer, receiver } from "../../../mod.ts";
import { tableOfMigration } from "../../../src/storage/sql/migrations.ts";
import type { Migration } from "../../../src/storage/contract/storage.ts";
import { dialectOf, dropIndex } from "./dialect.ts";
import { type Cases, Given } from "./given.ts";
import type { OpenDatabase } from "./harness.ts";
import { range } from "./samples.ts";
import { missingTable } from "../../support/database_errors.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";

function open(given: Given): Promise<OpenDatabase> {
  return given.fresh();
}

/** Keeps only the fields of the public contract. */
function steps(migrations: readonly Migration[]): Migration[] {
  return migrations.map(({ version, name, sql }) => ({ version, name, sql }));
}

/** Runs the script as a user would, with a separate client. */
async function runScript(database: OpenDatabase, script: string): Promise<void> {
  // A statement ends at a semicolon that closes a line, outside dollar quotes.
  const statements = [...script.matchAll(/((?:(\$\w*\$)[^]*?\2|[^])*?)(?:;\s*\n|$)/g)]
    .map(([, text]) => text!.replace(/^\s*--.*$/gm, "").trim());
  if (dialectOf(database.storage) === "mysql") {
    // DDL commits by itself, so the script has no transaction.
    for (const statement of statements.filter(Boolean)) await database.query(statement);
    return;
  }
  assert.match(statements[0]!, /^begin/);
  assert.equal(statements.at(-2), "commit");
  await database.begin(async (client) => {
    for (const statement of statements.slice(1, -2)) await database.execute(client, statement);
  });
}

async function restoresLostRecords(given: Given, first: number): Promise<void> {
  for (const { version } of given.storage.migrations.filter(({ version }) => version % 4 === first % 4)) {
    await using database = await open(given);
    const { storage } = database;
    const [script, rest] = storage.migrationScript().split(`-- Migration ${version + 1} `);
    await runScript(database, rest === undefined ? script! : `${script}\ncommit;\n`);
    const baseline = dialectOf(storage) === "mysql" ? 1 : 2;
    for (const emptied of [["migrations", "migrations_additive"], ["migrations"], ["migrations_additive"]]) {
      for (const table of emptied) await database.query(`delete from ${database.table(table)}`);
      const lost = storage.migrations.filter(({ version }) => emptied.includes(tableOfMigration(version, baseline)));
      assert.deepEqual(steps(await storage.migrate()), steps(lost));
      assert.deepEqual(await storage.pendingMigrations(), []);
    }
    assert.deepEqual((await storage.queries(checkQueries).inspect()).missing, []);
  }
}

export const migrateCases: Cases = {
  "the migrations are numbered from 1 and named": (given) => {
    const { migrations } = given.storage;
    assert.deepEqual(migrations.map(({ version }) => version), range(migrations.length).map((n) => n + 1));
    assert.equal(new Set(migrations.map(({ name }) => name)).size, migrations.length);
    assert.ok(migrations.length > 0 && migrations.every(({ name, sql }) => name && sql));
    return Promise.resolve();
  },

  "all migrations are pending on a new database": async (given) => {
    await using database = await open(given);
    const { storage } = database;
    assert.deepEqual(steps(await storage.pendingMigrations()), steps(storage.migrations));
  },

  "migrate applies them all to an empty database, and it works": async (given) => {
    await using database = await open(given);
    const { storage } = database;
    assert.deepEqual(steps(await storage.migrate()), steps(storage.migrations));
    assert.deepEqual(await storage.pendingMigrations(), []);
    const migrated = new Given(database, () => given.fresh());
    await migrated.fire();
    await migrated.claimOne();
  },

  "the SQL script is equivalent to migrate": async (given) => {
    await using database = await open(given);
    const { storage } = database;
    await runScript(database, storage.migrationScript());
    assert.deepEqual(await storage.pendingMigrations(), []);
    assert.deepEqual(await storage.migrate(), []);
    const migrated = new Given(database, () => given.fresh());
    await migrated.fire();
    await migrated.claimOne();
  },

  "the incremental script updates a partly migrated database": async (given) => {
    await using database = await open(given);
    const { storage } = database;
    const last = storage.migrations.length;
    const [before] = storage.migrationScript().split(`-- Migration ${last} `);
    await runScript(database, `${before}\ncommit;\n`);
    assert.deepEqual(steps(await storage.pendingMigrations()), steps(storage.migrations.slice(-1)));
    await runScript(database, storage.migrationScript(last - 1));
    assert.deepEqual(await storage.pendingMigrations(), []);
  },

  "a second run applies nothing": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    const migrated = new Given(database, () => given.fresh());
    await migrated.fire();
    assert.deepEqual(await database.storage.migrate(), []);
    assert.equal((await migrated.rows()).length, 1);
  },

  "concurrent runs apply each migration once": async (given) => {
    await using database = await open(given);
    const { storage, second } = database;
    const applied = await Promise.all([storage.migrate(), second!.migrate(), storage.migrate()]);
    assert.deepEqual(steps(applied.flat()), steps(storage.migrations));
  },

  "a migration that this release does not know is refused": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    const table = database.table("migrations");
    await database.query(`update ${table} set version = 999 where version = 1`);
    await assert.rejects(
      database.storage.pendingMigrations(),
      (error: Error) => error instanceof MigrationsDiffer && error.isNewer && /999/.test(error.message),
    );
    await assert.rejects(database.storage.migrate(), /999/);
  },

  "the table that 0.1.0 reads lists only its migrations": async (given) => {
    for (const isScript of [false, true]) {
      await using database = await open(given);
      await (isScript ? runScript(database, database.storage.migrationScript()) : database.storage.migrate());
      const rows = await database.query(`select name from ${database.table("migrations")} order by version`);
      assert.deepEqual(rows.map(({ name }) => name), ["tables", "ordered"]);
    }
  },

  "the incremental script upgrades the migration tables of 0.1.0": async (given) => {
    await using database = await open(given);
    const { storage } = database;
    await runScript(database, `${storage.migrationScript().split("-- Migration 3 ")[0]}\ncommit;\n`);
    await database.query(`drop table ${database.table("migrations_additive")}`);
    assert.deepEqual(steps(await storage.pendingMigrations()), steps(storage.migrations.slice(2)));
    await runScript(database, storage.migrationScript(2));
    assert.deepEqual(await storage.pendingMigrations(), []);
  },

  "an additive migration of a newer release is accepted": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    await database.query(`insert into ${database.table("migrations_additive")}
      select 999, 'newer', checksum, applied_at from ${database.table("migrations")} limit 1`);
    assert.deepEqual(await database.storage.pendingMigrations(), []);
    assert.deepEqual(await database.storage.migrate(), []);
  },

  "an edited additive migration is refused": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    await database.query(`update ${database.table("migrations_additive")} set checksum = 'differs' where version = 3`);
    await assert.rejects(database.storage.migrate(), MigrationsDiffer);
  },

  // Split, because each version needs a database of its own and a case has a time limit.
  ...Object.fromEntries([1, 2, 3, 4].map((first) => [
    `migrate restores lost records, at every fourth version of the schema from ${first}`,
    (given: Given) => restoresLostRecords(given, first),
  ])),

  "migrate keeps the rows of a database that lost its records": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    const Placed = event<null>("orders.placed");
    const receivers = [receiver(Placed, "note", () => {})];
    await using outbox = createOutbox({ storage: database.storage, receivers });
    await outbox.transaction((tx) => fire(tx, Placed(null)));
    await database.query(`drop table ${database.table("migrations")}`);
    await database.storage.migrate();
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "migrate names what a partial schema lacks, and records nothing": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    await database.query(`delete from ${database.table("migrations")}`);
    const index = await dropIndex(database, "deliveries_blocking", "ordered");
    const migration = dialectOf(database.storage) === "mysql" ? '1 "tables"' : '2 "ordered"';
    await assert.rejects(database.storage.migrate(), {
      name: "MigrationsDiffer",
      message: new RegExp(
        `migration ${migration} is not recorded.* lacks index \\w*${index}\\. After a partial restore`,
      ),
    });
    assert.equal((await database.query(`select version from ${database.table("migrations")}`)).length, 0);
  },

  "migrate does not take over the application's table of the same name": async (given) => {
    for (const table of ["events", "pauses", "migrations"]) {
      await using database = await open(given);
      await database.query(`create table ${database.table(table)} (id int, name text)`);
      await assert.rejects(database.storage.migrate(), {
        name: "MigrationsDiffer",
        message: new RegExp(`table \\w*${table} .*give the storage another "(schema|prefix)" option`),
      });
      await database.query(`drop table ${database.table(table)}`);
      assert.equal((await database.storage.migrate()).length, database.storage.migrations.length);
    }
  },

  "a migration whose text differs is refused": async (given) => {
    await using database = await open(given);
    await database.storage.migrate();
    await database.query(`update ${database.table("migrations")} set checksum = 'differs' where version = 1`);
    await assert.rejects(
      database.storage.pendingMigrations(),
      (error: Error) => error instanceof MigrationsDiffer && !error.isNewer,
    );
    await assert.rejects(database.storage.migrate(), MigrationsDiffer);
  },

  "listing pending migrations changes nothing": async (given) => {
    await using database = await open(given);
    await database.storage.pendingMigrations();
    await assert.rejects(database.query(`select 1 from ${database.table("migrations")}`), missingTable("migrations"));
  },
};
