import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { type SqliteDatabase, sqliteStorage } from "@owed/outbox/sqlite";
import { withErrorCode } from "../../src/storage/sqlite/drivers/builtin_connection.ts";
import { builtinDriverTests } from "../suite/storage/builtin_driver.ts";
import { betterSqlite3 } from "../suite/storage/open_builtin_sqlite.ts";
import { temporaryFile } from "../support/databases.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

// The driver's own types are not installed when this file is checked; types.slow.test.ts uses them.
// deno-lint-ignore no-explicit-any
type Database = Record<keyof SqliteDatabase | "pragma" | "transaction" | "defaultSafeIntegers", any>;

const connect = (path: string): Database => betterSqlite3.connect(path) as never;
const notes = (db: Database) => db.prepare("select note from notes order by 1").pluck().all();

const Placed = event<{ id: number }>("orders.placed");
const Vetoed = event<null>("orders.vetoed");

async function open(configure = (db: Database) => db) {
  const file = temporaryFile();
  const received: unknown[] = [];
  const receivers = [
    receiver(Placed, "note", (payload, { attempt }) => void received.push([payload, attempt])),
    receiver(Vetoed, "veto", () => Promise.reject(new Error("veto")), { mode: "inline" }),
  ];
  const outbox = createOutbox({ storage: sqliteStorage<Database>(() => configure(connect(file.path))), receivers });
  await outbox.storage.migrate();
  const db = connect(file.path).exec("create table notes (note text unique)");
  const dispose = async () => {
    await outbox.close();
    db.close();
    await file[Symbol.asyncDispose]();
  };
  return { outbox, db, file, received, [Symbol.asyncDispose]: dispose };
}

describe(betterSqlite3.name, () => {
  builtinDriverTests(betterSqlite3);

  it("stores no number as a float, although the driver binds numbers so", async () => {
    await using app = await open();
    await app.outbox.transaction((tx) => fire(tx, Placed({ id: 1 }), { dedupeKey: "1" }));
    await app.outbox.transaction((tx) => fire(tx, Placed({ id: 2 })));
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 2 });
    const values = ["owed_events", "owed_deliveries"].flatMap((table) =>
      app.db.prepare(`select * from ${table}`).safeIntegers().raw().all().flat()
    );
    assert.ok(values.includes(1n) && values.includes("1"));
    assert.deepEqual(values.filter((value) => typeof value === "number" || /^\d+\.0$/.test(String(value))), []);
  });

  it("works with defaultSafeIntegers, and leaves it on for the application", async () => {
    await using app = await open((db) => db.defaultSafeIntegers());
    await app.outbox.transaction(async (tx) => {
      assert.equal(tx.client.prepare("select 1").pluck().get(), 1n);
      await fire(tx, Placed({ id: 1 }));
    });
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 1 });
    assert.deepEqual(app.received, [[{ id: 1 }, 1]]);
  });

  it("reduces extended result codes to primary ones, whatever the message says", async () => {
    await using app = await open();
    const exec = (sql: string) => () => withErrorCode(() => app.db.exec(sql));
    assert.throws(exec("insert into notes values ('a'), ('a')"), { code: "SQLITE_CONSTRAINT" });
    app.db.exec("create trigger refuse before delete on notes begin select raise(abort, 'database is locked'); end");
    assert.throws(exec("insert into notes values ('a'); delete from notes"), { code: "SQLITE_CONSTRAINT" });

    app.db.exec("begin; select * from notes");
    await app.outbox.transaction(({ client }) => void client.exec("insert into notes values ('b')"));
    assert.throws(() => app.db.exec("insert into notes values ('c')"), { code: "SQLITE_BUSY_SNAPSHOT" });
    assert.throws(exec("insert into notes values ('c')"), { code: "SQLITE_BUSY" });
  });

  it("rolls back when a deferred foreign key fails at the commit", async () => {
    await using app = await open();
    app.db.exec("create table links (note text references notes (note) deferrable initially deferred)");
    const work = app.outbox.transaction(async (tx) => {
      tx.client.exec("insert into links values ('missing')");
      await fire(tx, Placed({ id: 1 }));
    });
    await assert.rejects(work, /FOREIGN KEY constraint failed/);
    assert.deepEqual(await drainOutbox(app.outbox), {});
  });

  it("refuses to join a closed connection", async () => {
    await using app = await open();
    const closed = connect(app.file.path).exec("begin").close();
    assert.throws(() => backendOf(app.outbox.storage).join(closed), /the connection has none open/);
  });

  it("guards pragma, a statement's connection and an iterator's statement", async () => {
    await using app = await open();
    const kept = await app.outbox.transaction(({ client }) => {
      assert.equal(client.pragma("foreign_keys", { simple: true }), 1);
      const select = client.prepare("select 1");
      assert.deepEqual([select.reader, select.source, select.busy], [true, "select 1", false]);
      assert.throws(() => select.database.exec("commit"), /the outbox begins and ends it/);
      return { client, database: select.database, statement: select.iterate().statement };
    });
    assert.throws(() => kept.client.pragma("user_version = 1"), /has ended/);
    assert.throws(() => kept.database.exec("insert into notes values ('late')"), /has ended/);
    assert.throws(() => kept.statement.get(), /has ended/);
  });

  it("runs the driver's transaction function in a savepoint, and only until the transaction ends", async () => {
    await using app = await open();
    const kept = await app.outbox.transaction(({ client }) => {
      const insert = client.prepare("insert into notes values (?)");
      const insertAll = client.transaction((...all: string[]) => all.forEach((note) => insert.run(note)));
      insertAll.immediate("a", "b");
      assert.throws(() => insertAll("c", "a"), { code: "SQLITE_CONSTRAINT_UNIQUE" });
      return { insertAll };
    });
    assert.throws(() => kept.insertAll("late"), /has ended/);
    assert.deepEqual(notes(app.db), ["a", "b"]);
  });

  it("rolls a joined transaction back after a veto, despite an iterator, and restores the safe mode", async () => {
    await using app = await open();
    let rows: Iterator<unknown> | undefined;
    const work = app.outbox.joining(async (join) => {
      app.db.exec("begin immediate; insert into notes values ('a'), ('b')");
      rows = app.db.prepare("select * from notes").iterate();
      await fire(join(app.db), Vetoed(null));
    });
    await assert.rejects(work, /veto/);
    assert.equal(app.db.inTransaction, false);
    assert.throws(() => app.db.exec("delete from notes"), /busy executing a query/);
    rows!.return!();
    assert.deepEqual(notes(app.db), []);
  });
});
