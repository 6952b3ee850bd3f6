import assert from "node:assert/strict";
import type { DatabaseSync } from "node:sqlite";
import { after, describe, it } from "node:test";
import { reset } from "@logtape/logtape";
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { sqliteStorage } from "@owed/outbox/sqlite";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { builtinDrivers } from "../../suite/storage/open_builtin_sqlite.ts";
import { temporaryFile } from "../../support/databases.ts";

const SCHEMA = `
  create table users (id integer primary key);
  create table sessions (user_id integer references users on delete cascade);
  insert into users values (1);
  insert into sessions values (1)`;

const REFUSAL = /action of table sessions would not run .* "pragma foreign_keys = on"/;

const Placed = event<null>("orders.placed");
const [{ connect }] = builtinDrivers;

/** `configure` runs on each of the outbox's connections. */
async function open(configure = (_db: DatabaseSync) => {}, options?: object) {
  const logs = await recordLogs();
  const file = temporaryFile();
  const storage = sqliteStorage(() => {
    const db = connect(file.path, options);
    configure(db);
    return db;
  });
  const acknowledging = receiver(Placed, "note", async (_, ctx) => void await ctx.transaction());
  const outbox = createOutbox({ storage, receivers: [acknowledging] });
  await storage.migrate();
  const db = connect(file.path);
  return {
    outbox,
    db,
    path: file.path,
    run: (sql: string) => outbox.transaction(({ client }) => void client.exec(sql)),
    sessions: () => db.prepare("select * from sessions").all().length,
    warnings: () => logs.problems("storage"),
    async [Symbol.asyncDispose]() {
      await outbox.close();
      db.close();
      await file[Symbol.asyncDispose]();
    },
  };
}

describe("foreign keys on bun:sqlite", () => {
  after(() => reset());

  for (const safeIntegers of [false, true]) {
    it(`refuse a transaction in which a cascade would not run (safeIntegers: ${safeIntegers})`, async () => {
      await using app = await open(undefined, { safeIntegers });
      await app.run(SCHEMA);
      for (const _ of [1, 2]) await assert.rejects(app.run("delete from users"), REFUSAL);
      assert.equal(app.db.prepare("select * from users").all().length, 1);
    });

    it(`are enforced without a warning if the factory turns them on (safeIntegers: ${safeIntegers})`, async () => {
      await using app = await open((db) => db.exec("pragma foreign_keys = on"), { safeIntegers });
      app.db.exec(SCHEMA);
      await app.run("delete from users");
      await assert.rejects(app.run("insert into sessions values (99)"), /FOREIGN KEY constraint failed/);
      assert.deepEqual([app.sessions(), app.warnings()], [0, []]);
    });
  }

  for (const action of ["on delete cascade", "on delete set null", "on update set default"]) {
    it(`refuse the start if a table declares ${action}`, async () => {
      await using app = await open();
      app.db.exec(`create table notes (user_id references users); ${SCHEMA.replace("on delete cascade", action)}`);
      const storage = sqliteStorage(() => connect(app.path));
      await assert.rejects(storage.migrate(), REFUSAL);
      await storage.close();
    });
  }

  it("stay off, with one warning, if none has an action", async () => {
    await using app = await open();
    app.db.exec(SCHEMA.replace("on delete cascade", ""));
    await app.run("create table more (user_id references users)");
    await app.run("insert into sessions values (99)");
    assert.equal(app.sessions(), 2);
    assert.equal(app.warnings().length, 1);
    assert.match(app.warnings()[0]!, /^warning: foreign keys, such as that of table sessions,.*foreign_keys = on/);
  });

  it("that are created later stop nothing while the application writes only through its own connection", async () => {
    await using app = await open();
    app.db.exec(SCHEMA);
    await app.outbox.transaction((tx) => fire(tx, Placed(null)));
    await app.outbox.joining(async (join) => {
      app.db.exec("begin immediate; delete from users");
      await fire(join(app.db), Placed(null));
      app.db.exec("commit");
    });
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 2 });
    assert.deepEqual(app.warnings(), []);
  });

  it("are absent from the outbox's own tables, which therefore need no cascade and cause no warning", async () => {
    await using app = await open();
    await app.run("create table notes (note)");
    await app.run("insert into notes values ('a')");
    assert.deepEqual(app.db.prepare("select * from sqlite_master, pragma_foreign_key_list(name)").all(), []);
    assert.deepEqual(app.warnings(), []);
  });
});
