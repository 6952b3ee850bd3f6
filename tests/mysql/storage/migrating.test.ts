import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createConnection, createPool, type Pool } from "mysql2/promise";
import { Connections } from "../../../src/storage/mysql/connection/connections.ts";
import { migrationLock, mysqlMigrations, MysqlMigrator } from "../../../src/storage/mysql/migrations/migrator.ts";
import { objectsExpectedAfter } from "../../../src/storage/mysql/migrations/schema_objects.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { mysqlTables, TABLE_NAMES } from "../../../src/storage/mysql/identifiers.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshMysqlDatabase, type MysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";

function migratorOn(
  pool: Pool,
  { prefix = "owed_", lockTimeoutMs = 60_000, migrations = mysqlMigrations(prefix) } = {},
): MysqlMigrator {
  return new MysqlMigrator(new Connections(pool, mysqlTables(prefix), 2, undefined), lockTimeoutMs, migrations);
}

function statementsOf(script: string): string[] {
  return script.split(";\n").filter((statement) => statement.trim() !== "");
}

/** The definition of each table, and the migration records. */
async function schemaOf({ query }: MysqlDatabase): Promise<unknown[]> {
  const tables = (await query("show tables")).flatMap(Object.values);
  const definitions = await Promise.all(tables.map((table) => query(`show create table ${table}`)));
  return [definitions, await query("select version, name, checksum from owed_migrations")];
}

/** A separate session, closed on disposal. */
async function sessionOn(url: string): Promise<Pick<MysqlDatabase, "query"> & AsyncDisposable> {
  const connection = await createConnection(url);
  return { query: async (sql) => rowsOf(await connection.query(sql)), [Symbol.asyncDispose]: () => connection.end() };
}

describe("migrating, MySQL", () => {
  it("the script and migrate give the same schema and records", async () => {
    await using migrated = await freshMysqlDatabase();
    await using scripted = await freshMysqlDatabase();
    const migrator = migratorOn(migrated.pool);
    assert.deepEqual(await migrator.apply(), migrator.migrations);
    for (const statement of statementsOf(migrator.script())) await scripted.query(statement);
    assert.deepEqual(await schemaOf(scripted), await schemaOf(migrated));
    assert.deepEqual(await migratorOn(scripted.pool).apply(), []);
  });

  for (const how of ["migrate", "the script"]) {
    it(`this release still starts after ${how} has applied a later migration`, async () => {
      await using database = await freshMysqlDatabase();
      const current = migratorOn(database.pool);
      await current.apply();
      const last = current.migrations.length;
      const later = { version: last + 1, name: "later", sql: "create table owed_later (id int primary key);\n" };
      const newer = migratorOn(database.pool, { migrations: [...current.migrations, later] });
      assert.deepEqual(await newer.pending(), [later]);
      if (how === "migrate") await newer.apply();
      else for (const statement of statementsOf(newer.script(last))) await database.query(statement);
      assert.deepEqual(await database.query("select id from owed_later"), []);
      assert.deepEqual(await newer.pending(), []);
      assert.deepEqual(await current.pending(), []);
      assert.deepEqual(await current.apply(), []);
    });
  }

  it("the objects that check expects are exactly those that exist", async () => {
    await using database = await freshMysqlDatabase();
    const migrator = migratorOn(database.pool);
    await migrator.apply();
    const existing = await database.query(`
      select concat('column ', table_name, '.', column_name) as part from information_schema.columns
      where table_schema = database()
      union select concat('index ', table_name, '.', lower(index_name)) from information_schema.statistics
      where table_schema = database()`);
    const expected = objectsExpectedAfter(migrator.script());
    assert.deepEqual([...expected.keys()].sort(), TABLE_NAMES.map((name) => `owed_${name}`).sort());
    assert.deepEqual(
      [...expected.values()].flatMap((parts) => parts.slice(1)).sort(),
      existing.map(({ part }) => part).sort(),
    );
  });

  it("resumes after any statement", async () => {
    await using database = await freshMysqlDatabase();
    const migrator = migratorOn(database.pool);
    await migrator.apply();
    const complete = await schemaOf(database);
    const tables = [...objectsExpectedAfter(migrator.script()).keys()];
    for (let created = tables.length; created >= 0; created--) {
      for (const table of ["owed_migrations", "owed_migrations_additive"]) await database.query(`delete from ${table}`);
      if (created < tables.length) await database.query(`drop table ${tables.slice(created)}`);
      assert.deepEqual(await migrator.pending(), migrator.migrations, `after ${created} tables`);
      assert.deepEqual(await migrator.apply(), migrator.migrations);
      assert.deepEqual(await schemaOf(database), complete);
    }
  });

  it("a migrator whose session is killed frees its lock, and the one that waited finishes", async () => {
    await using database = await freshMysqlDatabase();
    await using blocker = await sessionOn(database.url);
    const logs = await recordLogs();
    const migrator = migratorOn(database.pool);
    await blocker.query(statementsOf(migrator.script())[0]!);
    await blocker.query("begin");
    await blocker.query("insert into owed_migrations values (1, 'blocker', '', 0)");
    const killed = assert.rejects(migrator.apply(), { name: "DatabaseUnreachable" });
    // The server replies before it clears a session's statement, so the list may still show the blocker's insert.
    const isRecording = ({ db, Info }: Record<string, unknown>) =>
      db === database.name && /^insert .*'tables'/.test(String(Info));
    const { Id } = await waitFor(async () => (await database.query("show processlist")).find(isRecording), {
      what: "the migration's last statement",
    });
    const waiting = migratorOn(database.pool).apply();
    await waitFor(() => logs.lines("warning").length > 0, { what: "the second migrator" });
    await database.query(`kill ${Id}`);
    await killed;
    await waitFor(async () => (await database.query("show processlist")).every((row) => row.Id !== Id), {
      what: "the end of the killed session",
    });
    await blocker.query("rollback");
    assert.deepEqual(await waiting, migrator.migrations);
    assert.deepEqual(await migrator.pending(), []);
  });

  it("concurrent migrators apply each migration once", async () => {
    await using database = await freshMysqlDatabase();
    const applied = await Promise.all([1, 2, 3, 4].map(() => migratorOn(database.pool).apply()));
    assert.deepEqual(applied.flat(), migratorOn(database.pool).migrations);
  });

  it("times out with advice behind another migrator, but not behind that of another database or prefix", async () => {
    await using database = await freshMysqlDatabase();
    await using other = await freshMysqlDatabase();
    await using holder = await sessionOn(database.url);
    const logs = await recordLogs();
    await holder.query(`do get_lock(${migrationLock("owed_").text}, 0)`);
    await assert.rejects(
      migratorOn(database.pool, { lockTimeoutMs: 300 }).apply(),
      /another session has held a lock for 0\.3 s; let it finish, or end it, and run "owed migrate \S+" again/,
    );
    assert.match(logs.lines("warning", "storage").join(), /another session is migrating/);
    assert.equal(logs.propertiesOf("waiting up to 300 ms").timeoutSeconds, 0.3);
    assert.equal((await migratorOn(database.pool, { prefix: "other_" }).apply()).length, mysqlMigrations("").length);
    assert.equal((await migratorOn(other.pool).apply()).length, mysqlMigrations("").length);
  });

  it("times out on a locked table, and leaves its session as it was", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const holder = cleanup.use(await sessionOn(database.url));
    const pool = cleanup.adopt(createPool({ uri: database.url, connectionLimit: 1 }), (pool) => pool.end());
    const migrator = migratorOn(pool, { lockTimeoutMs: 300 });
    const state = async () =>
      rowsOf(
        await pool.query(`select @@lock_wait_timeout as wait, is_free_lock(${migrationLock("owed_").text}) as free`),
      );
    await pool.query("set lock_wait_timeout = 123");
    await holder.query(statementsOf(migrator.script())[0]!);
    await holder.query("lock tables owed_migrations read");
    await assert.rejects(migrator.apply(), /another session has held a lock for 0\.3 s/);
    assert.deepEqual(await state(), [{ wait: 123, free: 1 }]);
    await holder.query("unlock tables");
    assert.equal((await migrator.apply()).length, mysqlMigrations("").length);
    assert.deepEqual(await state(), [{ wait: 123, free: 1 }]);
  });

  it("creates nothing beside an application's table of the same name", async () => {
    for (const table of ["owed_inbox", "owed_migrations", "owed_migrations_additive"]) {
      await using database = await freshMysqlDatabase();
      await database.query(`create table ${table} (id int primary key, name text)`);
      await assert.rejects(migratorOn(database.pool).apply(), {
        name: "MigrationsDiffer",
        message: new RegExp(`table ${table} .*give the storage another "prefix" option`),
      });
      assert.equal((await database.query("show tables")).length, 1);
    }
  });

  it("a user who may only read can list the pending migrations, and is told who can apply them", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const url = new URL(database.url);
    [url.username, url.password] = [database.name, ""];
    await database.query(`create user ${database.name}`);
    cleanup.defer(async () => void await database.query(`drop user ${database.name}`));
    await database.query(`grant select on ${database.name}.* to ${database.name}`);
    const migrator = migratorOn(cleanup.adopt(createPool(url.href), (pool) => pool.end()));
    assert.deepEqual(await migrator.pending(), migrator.migrations);
    await assert.rejects(migrator.apply(), /this user may not run create table .*"owed migrate \S+ --print"/);
    await migratorOn(database.pool).apply();
    assert.deepEqual(await migrator.pending(), []);
  });

  it("inspect names a dropped table, column and index, and an invisible index", async () => {
    await using database = await freshMysqlDatabase();
    const storage = backendOf(mysqlStorage(database.pool));
    await storage.migrate();
    await database.query("drop table owed_ordered_turns");
    await database.query("alter table owed_events drop column trace, drop index causation");
    await database.query("alter table owed_deliveries alter index queue invisible");
    assert.deepEqual((await storage.queries(checkQueries).inspect()).missing, [
      "column owed_events.trace",
      "index owed_events.causation",
      "index owed_deliveries.queue",
      "table owed_ordered_turns",
      "column owed_ordered_turns.receiver_key",
      "index owed_ordered_turns.primary",
    ]);
    await storage.close();
  });
});
