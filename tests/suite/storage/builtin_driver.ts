import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, DatabaseUnreachable, event, fire, joinTransaction, withTransactionType } from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { libsqlStorage } from "@owed/outbox/libsql";
import { sqliteStorage } from "@owed/outbox/sqlite";
import { nativeTimers } from "../../../src/util/shared_timer.ts";
import { temporaryFile } from "../../support/databases.ts";
import { turn } from "../../support/wait_for.ts";
import type { BuiltinDriver } from "./open_builtin_sqlite.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const Placed = event<{ note: string }>("orders.placed");
const Vetoed = event<null>("orders.vetoed");
const { receiver } = withTransactionType<DatabaseSync>();
const receivers = [
  receiver(Placed, "note", async ({ note }, ctx) => insert((await ctx.transaction()).client, note)),
  receiver(Vetoed, "veto", () => Promise.reject(new Error("veto")), { mode: "inline" }),
];

const insert = (db: DatabaseSync, note: string) => void db.prepare("insert into notes values (?)").run(note);
const notes = (db: DatabaseSync) => db.prepare("select note from notes order by 1").all().map(({ note }) => note);

async function open({ connect }: BuiltinDriver, options?: object) {
  const file = temporaryFile();
  const outbox = createOutbox({ storage: sqliteStorage(() => connect(file.path, options)), receivers });
  await outbox.storage.migrate();
  const db = connect(file.path);
  db.exec("create table notes (note text unique)");
  const dispose = async () => {
    await outbox.close();
    db.close();
    await file[Symbol.asyncDispose]();
  };
  return { outbox, db, file, [Symbol.asyncDispose]: dispose };
}

/** Registers the tests of what `sqliteStorage` does with a driver's connections. Call it inside a `describe`. */
export function builtinDriverTests(driver: BuiltinDriver): void {
  it("rejects the application's connection and leaves it open", async () => {
    const db = driver.connect(":memory:");
    assert.throws(() => sqliteStorage(db as never), /pass a function that opens a new connection/);
    await assert.rejects(sqliteStorage(() => db).migrate(), /same connection twice/);
    await assert.rejects(sqliteStorage(() => ({}) as never).migrate(), /did not return a connection/);
    assert.deepEqual(db.prepare("select * from sqlite_master").all(), []);
    db.close();
  });

  it("keeps unrelated writes out of an open transaction", async () => {
    await using app = await open(driver);
    const [began, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const failing = app.outbox.transaction((tx) => {
      insert(tx.client, "rolled back");
      began.resolve();
      return end.promise;
    });
    await began.promise;
    assert.deepEqual(notes(app.db), []);
    assert.throws(() => insert(app.db, "direct"), /database is locked/);
    const queued = app.outbox.transaction((tx) => insert(tx.client, "queued"));
    end.reject(new Error("no"));
    await assert.rejects(failing, /no/);
    await queued;
    assert.deepEqual(notes(app.db), ["queued"]);
  });

  it("rejects a handle or statement kept from an earlier transaction", async () => {
    await using app = await open(driver);
    const kept = await app.outbox.transaction(({ client }) => ({
      client,
      statement: client.prepare("insert into notes values ('late')"),
    }));
    await app.outbox.transaction(({ client }) => {
      assert.throws(() => kept.statement.run(), /has ended/);
      assert.throws(() => insert(kept.client, "late"), /has ended/);
      assert.throws(() => client.exec("select 1; commit"), /the outbox begins and ends it/);
      assert.throws(() => client.close(), /the outbox owns it/);
    });
    assert.deepEqual(notes(app.db), []);
  });

  it("does not autocommit after SQLite rolls back", async () => {
    await using app = await open(driver);
    const work = app.outbox.transaction(({ client }) => {
      assert.throws(() => client.exec("insert or rollback into notes values ('a'), ('a')"), /UNIQUE/);
      insert(client, "late");
    });
    await assert.rejects(work, /has ended/);
    assert.deepEqual(notes(app.db), []);
  });

  for (const keys of [0, 1]) {
    for (const way of ["joining", "joinTransaction"]) {
      it(`commits nothing after a caught veto, with ${way} and foreign_keys = ${keys}`, async () => {
        await using app = await open(driver);
        app.db.exec(`pragma foreign_keys = ${keys}`);
        const prepared = app.db.prepare("insert into notes values ('prepared')");
        for (const _ of [1, 2]) {
          app.db.exec("begin immediate");
          insert(app.db, "before");
          await assert.rejects(
            way === "joining"
              ? app.outbox.joining((join) => fire(join(app.db), Vetoed(null)))
              : fire(joinTransaction(app.outbox, app.db), Vetoed(null)),
            /veto/,
          );
          assert.throws(() => insert(app.db, "after"), /a fire failed and undid this transaction/);
          assert.throws(() => prepared.run(), /a fire failed and undid this transaction/);
          assert.throws(() => app.db.exec("commit"), /FOREIGN KEY constraint failed/);
          app.db.exec("rollback");
        }
        insert(app.db, "next request");
        assert.deepEqual(await app.outbox.transaction(({ client }) => notes(client)), ["next request"]);
        assert.equal(app.db.prepare("pragma foreign_keys").get()!.foreign_keys, keys);
      });
    }
  }

  it("frees a connection that is not rolled back after a veto, but leaves its next transaction alone", async () => {
    await using app = await open(driver);
    const veto = async (): Promise<() => void> => {
      let expire!: () => void;
      const { setTimeout } = nativeTimers;
      const capturing = (run: () => void, ms: number) => {
        if (ms === 10_000) expire = run;
        return setTimeout(run, ms);
      };
      Object.assign(nativeTimers, { setTimeout: capturing });
      try {
        app.db.exec("begin immediate");
        await assert.rejects(fire(joinTransaction(app.outbox, app.db), Vetoed(null)), /veto/);
      } finally {
        Object.assign(nativeTimers, { setTimeout });
      }
      return expire;
    };
    const expire = await veto();
    assert.throws(() => insert(app.db, "refused"), /a fire failed and undid this transaction/);
    expire();
    insert(app.db, "freed");

    const expireLate = await veto();
    app.db.exec("rollback; begin immediate");
    insert(app.db, "next");
    expireLate();
    app.db.exec("commit");
    assert.deepEqual(notes(app.db), ["freed", "next"]);
  });

  it("joins the application's open transaction ahead of a writer that waits for its lock", async () => {
    await using app = await open(driver);
    await backendOf(app.outbox.storage).queries(monitorQueries).health();
    app.db.exec("begin immediate");
    const waiting = app.outbox.transaction((tx) => fire(tx, Placed({ note: "waiting" })));
    await turn();
    await app.outbox.joining((join) => fire(join(app.db), Placed({ note: "joined" })));
    app.db.exec("commit");
    await waiting;
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 2 });
  });

  it("joins only an open transaction on the same file", async () => {
    await using app = await open(driver);
    await using other = await open(driver);
    assert.throws(() => backendOf(app.outbox.storage).join(app.db), /begin immediate/);
    other.db.exec("begin");
    assert.throws(() => backendOf(app.outbox.storage).join(other.db), /not on the outbox's file/);
  });

  it("closes unfinished iterators", async () => {
    await using app = await open(driver);
    app.db.exec("insert into notes values ('a'), ('b')");
    await app.outbox.transaction(({ client }) => {
      assert.equal([...client.prepare("select * from notes").iterate()].length, 2);
      client.prepare("select * from notes").iterate().next();
    });
    insert(app.db, "c");
    await app.outbox.transaction(({ client }) => insert(client, "d"));
    assert.deepEqual(notes(app.db), ["a", "b", "c", "d"]);
  });

  it("rolls back a savepoint that leaves an iterator unfinished", async () => {
    await using app = await open(driver);
    await app.outbox.transaction(async (tx) => {
      insert(tx.client, "kept");
      const attempt = tx.savepoint(({ client }) => {
        insert(client, "undone");
        client.prepare("select * from notes").iterate().next();
        throw new Error("no such order");
      });
      await assert.rejects(attempt, /no such order/);
    });
    assert.deepEqual(notes(app.db), ["kept"]);
  });

  it("fires while an iterator is open", async () => {
    await using app = await open(driver);
    app.db.exec("insert into notes values ('a'), ('b')");
    await app.outbox.transaction(async (tx) => {
      for (const { note } of tx.client.prepare("select * from notes").iterate()) {
        await fire(tx, Placed({ note: `after ${note}` }));
      }
    });
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 2 });
    assert.deepEqual(notes(app.db), ["a", "after a", "after b", "b"]);
  });

  it("waits for the lock asynchronously, whatever the connection's options", async () => {
    const options = { timeout: 600_000, returnArrays: true, readBigInts: true, strict: true, safeIntegers: true };
    let onExec = () => {};
    const connect = (path: string, options?: object) => {
      const db = driver.connect(path, options);
      const exec = db.exec.bind(db);
      return Object.defineProperty(db, "exec", { value: (sql: string) => (onExec(), exec(sql)), writable: true });
    };
    await using app = await open({ ...driver, connect }, options);
    app.db.exec("begin immediate");
    const firing = app.outbox.transaction((tx) => fire(tx, Placed({ note: "a" })));
    await new Promise<void>((attempted) => onExec = attempted);
    app.db.exec("commit");
    await firing;
    assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 1 });
    assert.deepEqual(notes(app.db), ["a"]);
  });

  it("works in memory", async () => {
    await using outbox = createOutbox({ storage: sqliteStorage(() => driver.connect(":memory:")), receivers });
    await outbox.transaction(({ client }) => client.exec("create table notes (note)"));
    await Promise.all(["a", "b"].map((note) => outbox.transaction((tx) => fire(tx, Placed({ note })))));
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 2 });
    assert.deepEqual(await outbox.transaction(({ client }) => notes(client)), ["a", "b"]);
  });

  it("delivers from a file that libSQL wrote", async () => {
    await using file = temporaryFile();
    const client = createClient({ url: file.url, timeout: 5000 });
    await using old = createOutbox({ storage: libsqlStorage(client), receivers: receivers as never[] });
    await old.storage.migrate();
    await old.transaction((tx) => fire(tx, Placed({ note: "a" })));
    // Two SQLite libraries in one process must not open the same file.
    await client.executeMultiple(`create table notes (note); vacuum into '${file.path}.copy'`);
    await using outbox = createOutbox({
      storage: sqliteStorage(() => driver.connect(`${file.path}.copy`)),
      receivers,
    });
    assert.deepEqual(await backendOf(outbox.storage).pendingMigrations(), []);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
  });

  it("explains a missing directory, a foreign file and missing migrations", async () => {
    await using file = temporaryFile();
    const health = (path: string) => {
      const storage = backendOf(sqliteStorage(() => driver.connect(path)));
      return storage.queries(monitorQueries).health().finally(() => storage.close());
    };
    await assert.rejects(health(`${file.path}/missing/app.db`), DatabaseUnreachable);
    await assert.rejects(health(`${file.path}.new`), { name: "MigrationsMissing" });
    writeFileSync(file.path, "plain text\n".repeat(100));
    await assert.rejects(health(file.path), /not a SQLite database/);
  });
}
