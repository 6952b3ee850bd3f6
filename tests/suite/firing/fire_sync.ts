/** `fireSync` on one synchronous driver. */
import assert from "node:assert/strict";
import type { DatabaseSync } from "node:sqlite";
import { describe, it } from "node:test";
import {
  attributed,
  createOutbox,
  type CreateOutboxOptions,
  DuplicateEvent,
  event,
  type EventInstance,
  fire,
  type FireOptions,
  joinTransaction,
  MigrationsMissing,
  PayloadRefused,
  type Receiver,
  receiver,
  suppressed,
} from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { fireSync, sqliteStorage } from "@owed/outbox/sqlite";
import { z } from "zod";
import { temporaryFile } from "../../support/databases.ts";
import { backgroundWork, startRelay } from "../../support/relay.ts";
import { takeTime, turn, waitFor } from "../../support/wait_for.ts";
import type { BuiltinDriver } from "../storage/open_builtin_sqlite.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const schema = z.object({ id: z.number() });
const Placed = event("orders.placed", { schema, key: ({ id }) => `order-${id % 7}` });
const Shipped = event<{ id: number }>("orders.shipped");
const mail = receiver(Placed, "mail", () => {});
const NOTHING = { orders: 0, events: 0, deliveries: 0 };

function isInTransaction(db: DatabaseSync): boolean {
  return db.isTransaction ?? Reflect.get(db, "inTransaction");
}

function transaction<R>(db: DatabaseSync, work: () => R): R {
  db.exec("begin");
  try {
    const result = work();
    db.exec("commit");
    return result;
  } finally {
    if (isInTransaction(db)) db.exec("rollback");
  }
}

function refusing(operation: string): string {
  return `create trigger "${operation}" before ${operation} begin select raise(abort, 'refused: ${operation}'); end`;
}

/** An application with its own connection, which has no busy timeout. */
async function givenApplication(
  { connect }: BuiltinDriver,
  receivers: readonly Receiver[],
  { migrates = true, ...options }: Partial<CreateOutboxOptions> & { migrates?: boolean } = {},
) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(temporaryFile());
  const open = () => {
    const db = connect(path);
    db.exec("pragma journal_mode = wal; pragma synchronous = off; pragma busy_timeout = 0");
    return db;
  };
  const db = stack.adopt(open(), (db) => db.close());
  db.exec("create table orders (id, mails default 0)");
  const outbox = stack.use(createOutbox({ storage: sqliteStorage(open), receivers, ...options }));
  if (migrates) await outbox.storage.migrate();
  const count = (table: string) => Number(db.prepare(`select count(*) as n from ${table}`).get()!.n);
  return {
    db,
    path,
    open,
    outbox,
    count,
    stored: () => ({ orders: count("orders"), events: count("owed_events"), deliveries: count("owed_deliveries") }),
    /** Writes an order and fires, in one transaction. */
    place: (fired: EventInstance, options?: FireOptions) =>
      transaction(db, () => {
        db.prepare("insert into orders (id) values (?)").run((fired.payload as { id: number }).id);
        return fireSync(outbox, db, fired, options);
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export function fireSyncSuite(driver: BuiltinDriver): void {
  const given = (...args: [Receiver[], Parameters<typeof givenApplication>[2]?]) => givenApplication(driver, ...args);

  describe(`fireSync on ${driver.name}`, () => {
    it("leaves a plain producer's event to be routed, also to an inline receiver", async () => {
      const heard: number[] = [];
      const inline = receiver(Placed, "inline", ({ id }) => void heard.push(id), { mode: "inline" });
      await using app = await given([], { events: [Placed] });
      app.place(Placed({ id: 7 }));
      await using worker = createOutbox({ storage: sqliteStorage(app.open), receivers: [mail, inline] });
      assert.deepEqual([await drainOutbox(worker), heard], [{ succeeded: 2 }, [7]]);
    });

    it("stores the same rows as fire", async () => {
      const receivers = [
        mail,
        receiver(Placed, "ordered", () => {}, { ordered: true, maxAttempts: 9 }),
        receiver(Placed, "later", () => {}, { due: { hours: 1 } }),
        receiver(Placed, "dated", () => {}, { due: ({ id }) => new Date(Date.UTC(2100, 0, id)) }),
        receiver(Placed, "partners", () => {}, { targets: ({ id }) => [`a${id}`, "b", "b"] }),
        receiver(Placed, "nobody", () => {}, { targets: () => [] }),
        receiver(Placed, "cache", () => {}, { mode: "on-commit" }),
      ];
      await using app = await given(receivers, { traceContext: () => ({ traceparent: "00-trace" }) });
      const options = { occurredAt: new Date(86_400_000), serialize: true };
      const ids = await attributed({ actor: "user:1", correlationId: "c", facts: { ip: "::1" } }, async () => [
        app.place(Placed({ id: 3 }), options),
        await app.outbox.transaction((tx) => fire(tx, Placed({ id: 3 }), options)),
      ]);
      const [sync, async] = ids.map((id) => {
        const { id: _, recorded_at: __, ...row } = app.db.prepare("select * from owed_events where id = ?").get(id)!;
        const deliveries = app.db.prepare(`
          select receiver_key, target, max_attempts, order_key,
            case receiver_key when 'later' then due_at - owed_since else due_at end as due
          from owed_deliveries where event_id = ? order by id`).all(id);
        return { row, deliveries };
      });
      assert.deepEqual(sync, async);
      assert.deepEqual([sync!.row.key, sync!.row.actor], ["order-3", "user:1"]);
      assert.deepEqual(sync!.deliveries.map(({ target }) => target), ["", "", "", "", "a3", "b"]);
      assert.equal(sync!.deliveries[2]!.due, 3_600_000_000);
    });

    it("leaves last_insert_rowid() and the application's sequences as they were", async () => {
      await using app = await given([mail]);
      const { db } = app;
      db.exec("create table items (id integer primary key autoincrement); insert into items values (70)");
      const lastId = (on: DatabaseSync) => on.prepare("select cast(last_insert_rowid() as text) as id").get()!.id;
      // 1 and 2 are also ids of rows in sqlite_sequence.
      for (const id of ["50", "1", "2", "0", "-3", "9007199254740993"]) {
        transaction(db, () => {
          db.exec(`insert into orders (rowid) values (${id})`);
          fireSync(app.outbox, db, Placed({ id: 1 }), { dedupeKey: id });
          assert.equal(lastId(db), id);
        });
      }
      await app.outbox.transaction(async (tx) => {
        const client = tx.client as DatabaseSync;
        client.exec("insert into orders (rowid) values (60)");
        await fire(tx, Placed({ id: 2 }));
        assert.equal(lastId(client), "60");
      });
      const sequences = db.prepare("select name, seq from sqlite_sequence order by name").all();
      assert.deepEqual(sequences.map(({ name, seq }) => [name, seq]), [["items", 70], ["owed_deliveries", 7]]);
    });

    // better-sqlite3 does not let the application write while it iterates.
    const skip = driver.name === "better-sqlite3";
    it("lets the application go on iterating over a query, also after a change of the schema", { skip }, async () => {
      await using app = await given([mail]);
      const { db } = app;
      transaction(db, () => {
        db.exec("create table items (id); insert into items values (1), (2), (3)");
        const query = db.prepare("select id, (select count(*) from orders where orders.id = items.id) from items");
        for (const { id } of query.iterate()) fireSync(app.outbox, db, Placed({ id: Number(id) }));
      });
      assert.deepEqual(app.stored(), { orders: 0, events: 3, deliveries: 3 });
    });

    it("rolls back with its transaction or savepoint", async () => {
      await using app = await given([mail]);
      app.db.exec("begin");
      fireSync(app.outbox, app.db, Placed({ id: 1 }));
      app.db.exec("rollback; begin; savepoint attempt");
      fireSync(app.outbox, app.db, Placed({ id: 2 }));
      app.db.exec("rollback to attempt; commit");
      assert.deepEqual(app.stored(), NOTHING);
    });

    it("throws for a bad payload, a duplicate, an unknown option and an aborted signal", async () => {
      await using app = await given([mail]);
      const id = app.place(Placed({ id: 1 }), { dedupeKey: "k" });
      assert.throws(() => app.place(Placed({ id: "2" as never })), PayloadRefused);
      assert.throws(
        () => app.place(Placed({ id: 2 }), { dedupeKey: "k" }),
        (error) => error instanceof DuplicateEvent && error.existingId === id,
      );
      assert.throws(() => app.place(Placed({ id: 2 }), { dedupKey: "k" } as never), /dedupKey/);
      assert.throws(() => app.place(Placed({ id: 2 }), { signal: AbortSignal.abort(new Error("late")) }), /late/);
      assert.throws(() => app.place(Shipped({ id: 2 })), /does not declare it/);
      assert.equal(app.place(Placed({ id: 3 }), { dedupeKey: "k", onDuplicate: "ignore" }), id);
      assert.deepEqual(app.stored(), { orders: 2, events: 1, deliveries: 1 });
    });

    it("suppresses events, also those that have an inline receiver", async () => {
      await using app = await given([mail, receiver(Placed, "check", () => {}, { mode: "inline" })]);
      assert.equal(suppressed({ reason: "import", record: false }, () => app.place(Placed({ id: 1 }))), null);
      assert.match(suppressed({ reason: "import" }, () => app.place(Placed({ id: 2 })))!, /^[\da-f-]{36}$/);
      assert.deepEqual(app.stored(), { orders: 2, events: 1, deliveries: 0 });
    });

    for (const options of [{ mode: "on-commit" }, { eager: true }] as const) {
      it(`runs a receiver with ${JSON.stringify(options)} after the commit, and never after a rollback`, async () => {
        const seen: number[] = [];
        await using app = await given([receiver(Placed, "note", ({ id }) => void seen.push(id), options)]);
        app.db.exec("begin");
        fireSync(app.outbox, app.db, Placed({ id: 1 }));
        app.db.exec("rollback; begin; savepoint attempt");
        fireSync(app.outbox, app.db, Placed({ id: 2 }));
        app.db.exec("rollback to attempt");
        fireSync(app.outbox, app.db, Placed({ id: 3 }));
        app.db.exec("commit");
        assert.deepEqual(seen, []);
        await waitFor(() => seen.length > 0, { what: "the receiver" });
        await backgroundWork(app.outbox);
        assert.deepEqual(seen, [3]);
      });
    }

    it("records the cause in a receiver, on the application's connection or the outbox's", async () => {
      await using app = await given([
        receiver(Placed, "own", ({ id }) => void app.place(Shipped({ id }))),
        receiver(Placed, "outbox", async ({ id }, ctx) => {
          fireSync(app.outbox, (await ctx.transaction()).client, Shipped({ id }));
        }),
      ], { events: [Shipped] });
      const id = app.place(Placed({ id: 1 }));
      assert.deepEqual(await drainOutbox(app.outbox), { succeeded: 2 });
      const events = await backendOf(app.outbox.storage).findEvents({});
      assert.deepEqual(events.map(({ causationId }) => causationId), [null, id, id]);
    });

    it("stores only the fields that the schema declares", async () => {
      const Loose = event("orders.loose", { schema });
      await using app = await given([], { events: [Loose] });
      app.place(Loose({ id: 1, hash: "secret" } as never));
      assert.deepEqual((await backendOf(app.outbox.storage).findEvents({})).map(({ payload }) => payload), [
        '{"id":1}',
      ]);
    });

    describe("refuses, before it writes,", () => {
      const failing = () => Promise.reject(new Error("must not become an unhandled rejection"));
      const Checked = event("orders.checked", { schema: schema.refine(() => Promise.resolve(false)) });
      const query = { then: () => assert.fail("The query must not start") } as never;
      const cases: [string, Receiver, RegExp][] = [
        ["an inline receiver", receiver(Placed, "r", () => {}, { mode: "inline" }), /receiver "r" is inline/],
        ["an asynchronous schema", receiver(Checked, "r", () => {}), /its schema is asynchronous/],
        ["asynchronous targets", receiver(Placed, "r", () => {}, { targets: failing }), /targets of receiver "r" is a/],
        ["an asynchronous due", receiver(Placed, "r", () => {}, { due: failing }), /due of receiver "r" is a/],
        ["targets that return a query", receiver(Placed, "r", () => {}, { targets: () => query }), /with \.all\(\)/],
      ];
      for (const [what, listener, message] of cases) {
        it(what, async () => {
          await using app = await given([listener]);
          const fired = (what.includes("schema") ? Checked : Placed)({ id: 1 });
          transaction(app.db, () => assert.throws(() => fireSync(app.outbox, app.db, fired), message));
          await turn();
          assert.deepEqual(app.stored(), NOTHING);
        });
      }

      it("a connection without a transaction, and any other value", async () => {
        await using app = await given([mail]);
        for (const trx of [app.db, {}, undefined]) {
          assert.throws(() => fireSync(app.outbox, trx, Placed({ id: 1 })), /inside db.transaction\(\)/);
        }
        assert.deepEqual(app.stored(), NOTHING);
      });

      it("another file, and a database in memory", async () => {
        await using app = await given([mail]);
        await using other = await given([mail]);
        transaction(other.db, () => {
          assert.throws(() => fireSync(app.outbox, other.db, Placed({ id: 1 })), /open the same file for both/);
        });
        assert.deepEqual([app.stored(), other.stored()], [NOTHING, NOTHING]);
        await using outbox = createOutbox({
          storage: sqliteStorage(() => driver.connect(":memory:")),
          receivers: [mail],
        });
        const db = driver.connect(":memory:");
        assert.throws(() => transaction(db, () => fireSync(outbox, db, Placed({ id: 1 }))), /a temporary one/);
        db.close();
      });

      it("a closed outbox", async () => {
        await using app = await given([mail]);
        await app.outbox.close();
        assert.throws(() => app.place(Placed({ id: 1 })), /it was closed/);
        assert.deepEqual(app.stored(), NOTHING);
      });
    });

    for (const option of ["targets", "due"]) {
      it(`explains the error of ${option} that changes the payload`, async () => {
        const change = (payload: { id: number }) => void payload.id++;
        await using app = await given([receiver(Placed, "r", () => {}, { [option]: change })]);
        assert.throws(() => app.place(Placed({ id: 1 })), /the payload is frozen/);
      });
    }

    it("names the file if its first use finds no tables, and leaves the transaction usable", async () => {
      await using app = await given([mail], { migrates: false });
      transaction(app.db, () => {
        app.db.exec("insert into orders (id) values (1)");
        assert.throws(
          () => fireSync(app.outbox, app.db, Placed({ id: 1 })),
          (error) => error instanceof MigrationsMissing && error.message.includes(app.path),
        );
      });
      assert.equal(app.count("orders"), 1);
    });

    it("reports another connection's lock, and leaves the transaction usable", async () => {
      await using app = await given([mail]);
      const other = app.open();
      other.exec("begin immediate");
      transaction(app.db, () => {
        assert.throws(() => fireSync(app.outbox, app.db, Placed({ id: 1 })), { code: "SQLITE_BUSY" });
        other.close();
        fireSync(app.outbox, app.db, Placed({ id: 1 }));
      });
      assert.deepEqual(app.stored(), { orders: 0, events: 1, deliveries: 1 });
    });

    it("deletes an event whose deliveries were refused, since the caller may commit", async () => {
      await using app = await given([mail, receiver(Shipped, "track", () => {})]);
      app.db.exec(refusing("insert on owed_deliveries"));
      const unawaited = transaction(app.db, () => {
        app.db.exec("insert into orders (id) values (1)");
        for (const options of [{}, { dedupeKey: "k" }]) {
          assert.throws(() => fireSync(app.outbox, app.db, Placed({ id: 1 }), options), /refused: insert/);
        }
        return fire(joinTransaction(app.outbox, app.db), Shipped({ id: 1 }));
      });
      await assert.rejects(unawaited, /refused: insert/);
      assert.deepEqual(app.stored(), { ...NOTHING, orders: 1 });
    });

    const failures = {
      "it cannot delete that event": `${refusing("insert on owed_deliveries")}; ${refusing("delete on owed_events")}`,
      "SQLite rolls back during the fire": refusing("insert on owed_deliveries").replace("abort", "rollback"),
    };
    for (const [failure, setUp] of Object.entries(failures)) {
      it(`commits no part of the transaction if ${failure}`, async () => {
        await using app = await given([mail]);
        app.db.exec(setUp);
        const work = () => {
          app.db.exec("insert into orders (id) values (1)");
          assert.throws(() => fireSync(app.outbox, app.db, Placed({ id: 1 })), /refused: insert/);
          assert.throws(() => app.db.exec("insert into orders (id) values (2)"), /a fire failed and undid/);
        };
        assert.throws(() => transaction(app.db, work), /FOREIGN KEY constraint failed/);
        assert.deepEqual(app.stored(), NOTHING);
        app.db.exec("insert into orders (id) values (3)");
        assert.equal(app.count("orders"), 1);
      });

      it(`commits no part of the outbox's own transaction if ${failure}`, async () => {
        await using app = await given([mail]);
        app.db.exec(setUp);
        const work = app.outbox.transaction(({ client }) => {
          (client as DatabaseSync).exec("insert into orders (id) values (1)");
          assert.throws(() => fireSync(app.outbox, client, Placed({ id: 1 })), /refused: insert/);
        });
        await assert.rejects(work, /it has ended/);
        assert.deepEqual(app.stored(), NOTHING);
        await app.outbox.transaction(({ client }) =>
          (client as DatabaseSync).exec("insert into orders (id) values (2)")
        );
        assert.equal(app.count("orders"), 1);
      });
    }

    it("reports a full disk, and keeps events and deliveries matching", async () => {
      await using app = await given([mail]);
      app.db.exec(`pragma max_page_count = ${Number(app.db.prepare("pragma page_count").get()!.page_count) + 10}`);
      const errors: unknown[] = [];
      for (let id = 0; errors.length < 20; id++) {
        const work = () => {
          try {
            fireSync(app.outbox, app.db, Placed({ id }), id % 2 === 0 ? {} : { dedupeKey: `${id}` });
          } catch (error) {
            errors.push(error);
          }
        };
        try {
          transaction(app.db, work);
        } catch (error) {
          assert.match(String(error), /FOREIGN KEY constraint failed/);
        }
      }
      assert.match(String(errors[0]), /free disk space/);
      const { events, deliveries } = app.stored();
      assert.ok(events > 0);
      assert.equal(deliveries, events);
    });

    it("looks up the events of a long import in batches, and runs each on-commit receiver", async () => {
      let calls = 0;
      await using app = await given([receiver(Shipped, "count", () => void calls++, { mode: "on-commit" })]);
      const { storage } = app.outbox;
      const findEvents = backendOf(storage).findEvents.bind(storage);
      const sizes: unknown[] = [];
      backendOf(storage).findEvents = (filter) => (sizes.push(filter.ids?.length), findEvents(filter));
      transaction(app.db, () => {
        for (let id = 0; id < 2001; id++) fireSync(app.outbox, app.db, Shipped({ id }));
      });
      await waitFor(() => calls === 2001, { what: "the receivers" });
      assert.deepEqual(sizes, [1000, 1000, 1]);
    });

    it("waits inside outbox.joining for a receiver that holds the lock during I/O", async () => {
      await using app = await given([receiver(Placed, "slow", async (_, ctx) => {
        await ctx.transaction();
        await takeTime(1);
      })]);
      await using _relay = await startRelay(app.outbox);
      for (let id = 0; id < 50; id++) {
        await app.outbox.joining(() => Promise.resolve(app.place(Placed({ id }))));
        await takeTime(1);
      }
      await waitFor(() => app.count("owed_deliveries where status = 'succeeded'") === 50, { what: "every delivery" });
      assert.deepEqual(app.stored(), { orders: 50, events: 50, deliveries: 50 });
    });

    it("is named by the errors of fire in a synchronous transaction", async () => {
      await using app = await given([mail]);
      const advice = /call fireSync\(outbox, db, event\).* See docs\/guides\/sqlite.md/;
      await assert.rejects(
        transaction(app.db, () => fire(joinTransaction(app.outbox, app.db), Placed({ id: 1 }))),
        advice,
      );
      assert.throws(() => joinTransaction(app.outbox, app.db), advice);
      assert.deepEqual(app.stored(), NOTHING);
    });

    it("never meets the lock of a relay in the same process", async () => {
      const ORDERS = 1000;
      const COUNT_MAIL = "update orders set mails = mails + 1 where id = ?";
      await using app = await given([
        receiver(Placed, "at-least-once", async ({ id }) => {
          await turn();
          app.db.prepare(COUNT_MAIL).run(id);
        }, { ordered: true }),
        receiver(Placed, "exactly-once", async ({ id }, ctx) => {
          await turn();
          ((await ctx.transaction()).client as DatabaseSync).prepare(COUNT_MAIL).run(id);
        }),
      ]);
      app.db.exec("create index by_id on orders (id)");
      await using _relay = await startRelay(app.outbox);
      for (let id = 0; id < ORDERS; id++) {
        app.place(Placed({ id }));
        await (id % 3 === 0 ? turn() : null);
      }
      await waitFor(() => app.count("owed_deliveries where completed_at is null") === 0, { what: "every delivery" });
      assert.equal(app.count("orders where mails = 2"), ORDERS);
      assert.equal(app.count("owed_deliveries where status = 'succeeded' and attempts = 1"), 2 * ORDERS);
    });
  });
}

/** The refusal of a transaction whose driver is not the storage's. */
export function mixedDriversSuite(first: BuiltinDriver, second: BuiltinDriver, { refusesFire = false } = {}): void {
  for (const [own, other] of [[first, second], [second, first]] as const) {
    it(`fireSync refuses a transaction of ${other.name} for an outbox on ${own.name}`, async () => {
      await using app = await givenApplication(own, [mail]);
      const db = other.connect(app.path);
      const refusal = new RegExp(`it uses ${other.name} and the outbox uses ${own.name}`);
      db.exec("begin");
      assert.throws(() => fireSync(app.outbox, db, Placed({ id: 1 })), refusal);
      if (refusesFire) assert.throws(() => joinTransaction(app.outbox, db), refusal);
      else await fire(joinTransaction(app.outbox, db), Placed({ id: 1 }));
      db.exec("commit");
      assert.equal(app.count("owed_events"), refusesFire ? 0 : 1);
      db.close();
    });
  }
}
