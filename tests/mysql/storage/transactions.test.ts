import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { createPool, type PoolConnection } from "mysql2/promise";
import {
  checkOutbox,
  createOutbox,
  deliverPending,
  event,
  fire,
  joinTransaction,
  pruneEvents,
  receiver,
} from "../../../mod.ts";
import { LockSweeper } from "../../../src/storage/mysql/lock_sweeper.ts";
import { Connections } from "../../../src/storage/mysql/connection/connections.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { raw } from "../../../src/storage/mysql/escaped_sql.ts";
import { mysqlTables } from "../../../src/storage/mysql/identifiers.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { freshMysqlDatabase, type MysqlDatabase } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ n: number }>("orders.placed");
const idle = receiver(Placed, "idle", () => {});
const DEADLOCK = { sqlState: "40001" };
const ignore = () => {};
const isRowWait = (statement: string) => statement.includes("max_execution_time");

let db: MysqlDatabase;
/** The rivals of deadlocks, which roll back in the background and would fail if the pool closed first. */
const rivals: Promise<unknown>[] = [];

const outboxOf = (receivers = [idle]) => createOutbox({ storage: mysqlStorage(db.pool), receivers });
const change = (connection: PoolConnection, id = 1) => connection.query("insert into orders values (?)", [id]);

async function stored() {
  const [row] = await db.query(`select (select count(*) from orders) as orders,
    (select count(*) from owed_events) as events, (select count(*) from owed_deliveries) as deliveries`);
  return row;
}
const NOTHING = { orders: 0, events: 0, deliveries: 0 };
const BOTH = { orders: 1, events: 1, deliveries: 1 };

/** Opens a transaction as an application does. */
async function inTransaction<R>(work: (connection: PoolConnection) => Promise<R>): Promise<R> {
  const connection = await db.pool.getConnection();
  try {
    await connection.beginTransaction();
    const result = await work(connection);
    await connection.commit();
    return result;
  } catch (error) {
    await connection.rollback();
    throw error;
  } finally {
    connection.release();
  }
}

/** Returns a function whose statement deadlocks. InnoDB rolls back the smaller transaction, which is the victim's. */
async function prepareDeadlock(victim: { query(text: string): Promise<unknown> }): Promise<() => Promise<unknown>> {
  await victim.query("update accounts set n = n + 1 where id = 1");
  const rival = await db.pool.getConnection();
  await rival.beginTransaction();
  await rival.query("insert into ballast values ?", [Array.from({ length: 300 }, (_, n) => [n])]);
  await rival.query("update accounts set n = n + 1 where id = 2");
  const blocked = rival.query("update accounts set n = n + 1 where id = 1");
  rivals.push(blocked.then(() => rival.rollback()).finally(() => rival.release()));
  return () => victim.query("update accounts set n = n + 1 where id = 2");
}

/** Avoids `innodb_trx`, a cache that the whole server shares and that can still show an earlier test's waits. */
async function waitForLockWaits(count: number): Promise<void> {
  const waiting = `select distinct engine_transaction_id from performance_schema.data_locks
    where object_schema = database() and lock_status = 'WAITING'`;
  await waitFor(async () => (await db.query(waiting)).length === count, { what: `${count} lock waiters` });
}

describe("transactions on MySQL", () => {
  before(async () => {
    db = await freshMysqlDatabase();
    await mysqlStorage(db.pool).migrate();
    for (const table of ["orders", "ballast"]) await db.query(`create table ${table} (id int primary key)`);
    await db.query("create table accounts (id int primary key, n int)");
    await db.query("insert into accounts values (1, 0), (2, 0)");
    await db.query("create procedure commits() commit");
  });
  after(() => db[Symbol.asyncDispose]());
  afterEach(() => Promise.all(rivals.splice(0)));
  beforeEach(async () => {
    for (const table of ["orders", "owed_events", "owed_deliveries", "owed_dedupe_keys", "owed_locks"]) {
      await db.query(`delete from ${table}`);
    }
  });

  /** Ways in which work goes on after MySQL has lost, or would commit, a part of it. `write` fires or writes. */
  const faults: Record<string, (connection: PoolConnection, write: () => Promise<unknown>) => Promise<unknown>> = {
    "a caught deadlock": async (connection, write) => {
      await (await prepareDeadlock(connection))().catch(ignore);
      await write().catch(ignore);
    },
    "a deadlock in Promise.all": async (connection, write) => {
      const deadlock = await prepareDeadlock(connection);
      await Promise.all([deadlock(), write()]);
    },
    "a deadlock in Promise.allSettled": async (connection, write) => {
      const deadlock = await prepareDeadlock(connection);
      await Promise.allSettled([deadlock(), write()]);
    },
    "DDL before a failure": async (connection, write) => {
      await write();
      await connection.query("/* setup */ create table if not exists ballast (id int)").catch(ignore);
      throw new Error("undo");
    },
    "a second BEGIN before a failure": async (connection, write) => {
      await write();
      await connection.beginTransaction().catch(ignore);
      throw new Error("undo");
    },
    "a second BEGIN after a caught failure": async (connection, write) => {
      await write();
      await change(connection).catch(ignore);
      await connection.beginTransaction().catch(ignore);
      throw new Error("undo");
    },
    "a procedure's definition before a failure": async (connection, write) => {
      await write();
      await connection.query("create procedure if not exists commits() begin do 1; end").catch(ignore);
      throw new Error("undo");
    },
    "a failed statement in Promise.all": (connection, write) => Promise.all([change(connection), write()]),
  };

  const ownFaults: typeof faults = {
    ...faults,
    "a caught failed statement": async (connection, write) => {
      await change(connection).catch(ignore);
      await write();
    },
    "a caught failed prepared statement": async (connection, write) => {
      await (await connection.prepare("insert into orders values (?)")).execute([1]).catch(ignore);
      await write();
    },
    "a failed statement that is not awaited": async (connection, write) => {
      await write();
      change(connection).catch(ignore);
    },
    "a caught failed statement from createQuery": async (connection, write) => {
      // deno-lint-ignore no-explicit-any
      const driver = connection.connection as any;
      await new Promise((end) => driver.query(driver.constructor.createQuery("do missing", [], end, driver.config)));
      await write();
    },
    "a statement that a server option forbids": async (connection, write) => {
      await write();
      await connection.query("select 1 into outfile '/nonexistent/owed'");
    },
    "a procedure that commits": async (connection, write) => {
      await write();
      await connection.query("call commits()").catch(ignore);
    },
    "a COMMIT through EXECUTE": async (connection, write) => {
      await write();
      await connection.query("prepare hidden from 'commit'");
      await connection.query("execute hidden").catch(ignore);
    },
  };

  /** What `outbox.transaction` rejects with after the fault of this name. */
  function errorOf(fault: string): { code: string } | { message: string } {
    if (fault.includes("deadlock")) return { code: "ER_LOCK_DEADLOCK" };
    if (fault.endsWith("failure")) return { message: "undo" };
    if (fault.includes("createQuery")) return { code: "ER_BAD_FIELD_ERROR" };
    if (fault.includes("server option")) return { code: "ER_OPTION_PREVENTS_STATEMENT" };
    return { code: /commit/i.test(fault) ? "ER_XAER_RMFAIL" : "ER_DUP_ENTRY" };
  }

  describe("outbox.transaction", () => {
    for (const [name, fault] of Object.entries(ownFaults)) {
      it(`commits nothing after ${name}`, async () => {
        await using outbox = outboxOf();
        await assert.rejects(
          outbox.transaction(async (tx) => {
            await change(tx.client);
            await fault(tx.client, () => fire(tx, Placed({ n: 1 })));
          }),
          errorOf(name),
        );
        assert.deepEqual(await stored(), NOTHING);
      });
    }

    it("reports a caught deadlock as retryable", async () => {
      await using outbox = outboxOf();
      const work = outbox.transaction(async (tx) => void await (await prepareDeadlock(tx.client))().catch(ignore));
      await assert.rejects(work, DEADLOCK);
    });

    it("forgives a failure that was rolled back to a savepoint in SQL, and no earlier one", async () => {
      await using outbox = outboxOf();
      const run = (failsFirst: boolean) =>
        outbox.transaction(async (tx) => {
          await change(tx.client);
          if (failsFirst) await change(tx.client).catch(ignore);
          await tx.client.query("SAVEPOINT `Mine`");
          await change(tx.client).catch(() => tx.client.query("rollback to savepoint mine"));
          await fire(tx, Placed({ n: 1 }));
        });
      await assert.rejects(run(true), { code: "ER_DUP_ENTRY" });
      await run(false);
      assert.deepEqual(await stored(), BOTH);
    });

    it("keeps the application from releasing its connection", async () => {
      await using outbox = outboxOf();
      await outbox.transaction((tx) => assert.throws(() => tx.client.release(), /the outbox begins and ends it/));
    });

    it("reports a fire after a caught deadlock as retryable", async () => {
      await using outbox = outboxOf();
      const work = outbox.transaction(async (tx) => {
        await (await prepareDeadlock(tx.client))().catch(ignore);
        await fire(tx, Placed({ n: 1 }));
      });
      await assert.rejects(work, DEADLOCK);
    });
  });

  describe("a receiver's transaction", () => {
    for (const [name, fault] of Object.entries(ownFaults)) {
      it(`acknowledges nothing after ${name}`, async () => {
        const faulty = receiver(Placed, "faulty", async (_, ctx) => {
          const client = (await ctx.transaction()).client as PoolConnection;
          await change(client);
          await fault(client, () => change(client, 2));
        });
        await using outbox = outboxOf([faulty]);
        await outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
        // With jitter, the retry may be due at once.
        assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { failed: 1 });
        assert.deepEqual(await stored(), { ...BOTH, orders: 0 });
        assert.deepEqual(await db.query("select status, attempts from owed_deliveries"), [{
          status: "failed",
          attempts: 1,
        }]);
      });
    }

    async function openReceiverTransaction(outbox: ReturnType<typeof outboxOf>) {
      await outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
      const receivers = [{ key: idle.key, leaseMs: 60_000 }];
      const [claimed] = await backendOf(outbox.storage).claim({ worker: "a", limit: 1, receivers });
      return (await backendOf(outbox.storage).acknowledge(claimed!.fence, { timeoutMs: 60_000 }))!;
    }

    it("frees the row before abandon returns, although the killed session has much to roll back", async () => {
      await using outbox = outboxOf();
      const opened = await openReceiverTransaction(outbox);
      const client = opened.tx.client as PoolConnection;
      await client.query("insert into orders values ?", [Array.from({ length: 10_000 }, (_, n) => [n])]);
      const hung = assert.rejects(client.query("select sleep(60)"), /outbox closed this connection/);
      await opened.abandon();
      assert.deepEqual(await db.query("select attempts from owed_deliveries for update skip locked"), [{
        attempts: 0,
      }]);
      assert.deepEqual(await stored(), { ...BOTH, orders: 0 });
      await hung;
    });

    it("kills a hung statement that contains an emoji", async () => {
      await using outbox = outboxOf();
      const opened = await openReceiverTransaction(outbox);
      // Unlike SLEEP, this does not notice that its client has gone.
      const running = (opened.tx.client as PoolConnection).query("do benchmark(2000000000, sha2('🎁', 256))");
      const hung = assert.rejects(running, /outbox closed this connection/);
      await opened.abandon();
      await hung;
      assert.equal((await db.query("select 1 from owed_deliveries for update skip locked")).length, 1);
    });

    it("does not kill an idle session that has the hung session's id, as after a failover", async () => {
      await using outbox = outboxOf();
      const opened = await openReceiverTransaction(outbox);
      const client = opened.tx.client as PoolConnection;
      const hungId = client.threadId;
      await inTransaction(async (bystander) => {
        await change(bystander);
        client.connection.threadId = bystander.threadId;
        // On MySQL 9, the emoji makes the storage use SHOW PROCESSLIST.
        const running = client.query("do benchmark(2000000000, sha2('🎁', 256))");
        const hung = assert.rejects(running, /outbox closed this connection/);
        await opened.abandon();
        await hung;
        await db.query(`kill ${hungId}`);
      });
      assert.deepEqual(await stored(), BOTH);
    });

    it("waits for an abandoned row without the connection that renews leases, and gives up on it", async () => {
      const sent = new Map<number, string[]>();
      const storage = backendOf(mysqlStorage(({ connectionLimit }) => {
        const pool = createPool({ uri: db.url, connectionLimit });
        const statements: string[] = [];
        sent.set(connectionLimit, statements);
        pool.pool.on("connection", (connection) => {
          connection.query = new Proxy(connection.query, {
            apply(query, self, args) {
              statements.push(args[0].sql ?? args[0]);
              return Reflect.apply(query, self, args);
            },
          });
        });
        return pool;
      }, { maxConnections: 4 }));
      await using outbox = createOutbox({ storage, receivers: [idle] });
      await outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
      const [claimed] = await storage.claim({ worker: "a", limit: 1, receivers: [{ key: idle.key, leaseMs: 60_000 }] });
      const opened = await storage.acknowledge(claimed!.fence, { timeoutMs: 60_000 });
      const hung = assert.rejects(
        (opened!.tx.client as PoolConnection).query("select sleep(60)"),
        /outbox closed this connection/,
      );
      await inTransaction(async (rival) => {
        // The rival is next in line, so the row stays locked after the kill.
        const locking = rival.query("select 1 from owed_deliveries where id = ? for update", [claimed!.fence.id]);
        await waitForLockWaits(1);
        await opened!.abandon();
        await Promise.all([hung, locking]);
        await waitFor(() => [...sent.values()].flat().some(isRowWait), { what: "the locking read" });
        await waitForLockWaits(0);
      });
      assert.deepEqual(sent.get(1)!.filter(isRowWait), []); // the relay's pool has one connection
    });
  });

  describe("the storage's own transaction", () => {
    it("writes nothing behind a deadlock, and runs again", async () => {
      const session = new Connections(db.pool, mysqlTables("owed_"), 4, undefined).session("test", "work");
      let attempt = 0;
      await session.atomically(async (tx) => {
        const query = (text: string) => tx.execute(raw(text));
        const first = ++attempt === 1 ? await prepareDeadlock({ query }) : ignore;
        await Promise.all([first(), query(`insert into orders values (${attempt})`)]);
      });
      assert.deepEqual(await db.query("select id from orders"), [{ id: 2 }]);
    });

    it("is an ordinary one in the binary log", async () => {
      await using outbox = outboxOf();
      const { Log_name: log, File_size: start } = (await db.query("show binary logs")).at(-1)!;
      await outbox.joining((join) => inTransaction((connection) => fire(join(connection), Placed({ n: 1 }))));
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      assert.equal((await pruneEvents(outbox, { now: new Date("2100-01-01") })).events, 1);

      // Other tests write to the same log.
      const openings = new Set<unknown>();
      let opening: unknown;
      for (const { Event_type: type, Info } of await db.query(`show binlog events in '${log}' from ${start}`)) {
        if (type === "Query") opening = Info;
        if (type === "Table_map" && String(Info).includes(`(${db.name}.`)) openings.add(opening);
      }
      assert.deepEqual([...openings], ["BEGIN"]);
      assert.deepEqual((await checkOutbox(outbox)).filter(({ level }) => level === "info"), []);
    });
  });

  describe("joining", () => {
    for (const [name, fault] of Object.entries(faults)) {
      for (const dedupeKey of [undefined, "once"]) {
        it(`commits nothing after ${name}${dedupeKey ? ", with a dedupe key" : ""}`, async () => {
          await using outbox = outboxOf();
          const work = outbox.joining((join) =>
            inTransaction(async (connection) => {
              const tx = join(connection);
              await change(connection);
              await fault(connection, () => fire(tx, Placed({ n: 1 }), dedupeKey ? { dedupeKey } : {}));
            })
          );
          await assert.rejects(work, /Deadlock|undo|Duplicate|ended early/);
          assert.deepEqual(await stored(), NOTHING);
          assert.deepEqual(await db.query("select * from owed_dedupe_keys"), []);
        });
      }
    }

    const ends: Record<string, (connection: PoolConnection) => Promise<unknown>> = {
      "COMMIT": (connection) => connection.commit(),
      "COMMIT and another BEGIN": (connection) => Promise.all([connection.commit(), connection.beginTransaction()]),
      "DDL": (connection) => connection.execute("create table if not exists ballast (id int)"),
      "a procedure that commits": (connection) => connection.query("call commits()"),
    };
    for (const [name, end] of Object.entries(ends)) {
      it(`refuses a fire after ${name}`, async () => {
        await using outbox = outboxOf();
        const work = outbox.joining((join) =>
          inTransaction(async (connection) => {
            const tx = join(connection);
            await end(connection);
            await fire(tx, Placed({ n: 1 }));
          })
        );
        await assert.rejects(work, /the joined transaction is not open/);
        assert.deepEqual(await stored(), NOTHING);
      });
    }

    it("refuses a join that is queued behind a deadlock", async () => {
      await using outbox = outboxOf();
      const work = inTransaction(async (connection) => {
        await change(connection);
        const deadlock = await prepareDeadlock(connection);
        const [, joined] = await Promise.allSettled([
          deadlock(),
          outbox.joining((join) => fire(join(connection), Placed({ n: 1 }))),
        ]);
        assert.match(String((joined as PromiseRejectedResult).reason), /is not open/);
      });
      await assert.rejects(work, /Cannot commit/);
      assert.deepEqual(await stored(), NOTHING);
    });

    it("refuses a connection without a transaction", async () => {
      await using outbox = outboxOf();
      const connection = await db.pool.getConnection();
      await assert.rejects(outbox.joining((join) => fire(join(connection), Placed({ n: 1 }))), /never begun/);
      connection.release();
      assert.deepEqual(await stored(), NOTHING);
    });

    it("lets the application begin again after a deadlock, without a rollback", async () => {
      await using outbox = outboxOf();
      await outbox.joining((join) =>
        inTransaction(async (connection) => {
          await fire(join(connection), Placed({ n: 1 }));
          await assert.rejects((await prepareDeadlock(connection))(), DEADLOCK);
          await connection.beginTransaction();
          await change(connection);
          await fire(join(connection), Placed({ n: 2 }));
        })
      );
      assert.deepEqual(await stored(), BOTH);
    });

    it("removes an event whose deliveries were rejected, and keeps the application's work", async () => {
      await using outbox = outboxOf();
      await db.query("alter table owed_deliveries add constraint nobody check (receiver_key = '')");
      try {
        await inTransaction(async (connection) => {
          await change(connection);
          const tx = backendOf(outbox.storage).join(connection);
          const one = anEvent({ dedupeKey: "once" });
          const error = await backendOf(outbox.storage).append(tx, [one], [aDelivery(one)]).catch((error) => error);
          assert.match(error.message, /nobody/);
          assert.equal(error.sql, undefined, "a statement contains payloads");
        });
      } finally {
        await db.query("alter table owed_deliveries drop check nobody");
      }
      assert.deepEqual(await stored(), { ...NOTHING, orders: 1 });
      assert.deepEqual(await db.query("select * from owed_dedupe_keys"), []);
    });

    it("fails the application's later writes after a veto", async () => {
      const work = inTransaction(async (connection) => {
        await change(connection);
        await backendOf(mysqlStorage(db.pool)).join(connection).markRollbackOnly();
        await assert.rejects(change(connection, 2), { errno: 1792 });
      });
      await assert.rejects(work, /Cannot commit: the transaction was refused/);
      assert.deepEqual(await stored(), NOTHING);
    });

    it("fails the application's later writes and its COMMIT after a fire has deadlocked", async () => {
      await using outbox = outboxOf();
      const fireOnce = (connection: PoolConnection) =>
        fire(joinTransaction(outbox, connection), Placed({ n: 1 }), { dedupeKey: "once" });
      const work = inTransaction(async (connection) => {
        await connection.query("update accounts set n = n + 1 where id = 1");
        const hasFired = Promise.withResolvers<void>();
        const rival = inTransaction(async (other) => {
          await other.query("insert into ballast values ?", [Array.from({ length: 300 }, (_, n) => [n])]);
          await fireOnce(other).finally(hasFired.resolve);
          await other.query("update accounts set n = n + 1 where id = 1");
          throw new Error("undo");
        });
        rivals.push(rival.catch(ignore));
        await hasFired.promise;
        await waitForLockWaits(1);
        await assert.rejects(fireOnce(connection), DEADLOCK);
        await assert.rejects(change(connection), { errno: 1792 });
        await assert.rejects(fireOnce(connection), /the joined transaction is not open/);
      });
      await assert.rejects(work, /Cannot commit: the transaction was refused/);
      await Promise.all(rivals);
      assert.deepEqual(await stored(), NOTHING);
    });

    it("leaves no read-only transaction on a connection that is released without a ROLLBACK", async () => {
      await using cleanup = new AsyncDisposableStack();
      const pool = cleanup.adopt(createPool({ uri: db.url, connectionLimit: 1 }), (pool) => pool.end());
      const connection = await pool.getConnection();
      await connection.beginTransaction();
      await backendOf(mysqlStorage(db.pool)).join(connection).markRollbackOnly();
      connection.release();
      await assert.doesNotReject(pool.query("delete from ballast"));
    });

    it("joins one XA transaction after another on a connection", async () => {
      await using outbox = outboxOf();
      using cleanup = new DisposableStack();
      const connection = cleanup.adopt(await db.pool.getConnection(), (connection) => connection.destroy());
      for (const n of [1, 2]) {
        const id = `'${crypto.randomUUID()}'`;
        await connection.query(`xa start ${id}`);
        await fire(joinTransaction(outbox, connection), Placed({ n }));
        await connection.query(`xa end ${id}`);
        await connection.query(`xa commit ${id} one phase`);
      }
      assert.equal((await db.query("select id from owed_events")).length, 2);
    });

    it("fails a COMMIT that follows a caught deadlock", async () => {
      await using outbox = outboxOf();
      const work = inTransaction(async (connection) => {
        await change(connection);
        await fire(joinTransaction(outbox, connection), Placed({ n: 1 }));
        await assert.rejects((await prepareDeadlock(connection))(), DEADLOCK);
      });
      await assert.rejects(work, /Cannot commit: the transaction was refused or ended early/);
      assert.deepEqual(await stored(), NOTHING);
    });

    it("deletes old markers, except those of open transactions", async () => {
      await using outbox = outboxOf();
      await outbox.joining((join) => inTransaction((connection) => fire(join(connection), Placed({ n: 1 }))));
      await db.query("update owed_locks set used_at = 0");
      await inTransaction(async (connection) => {
        const tx = backendOf(outbox.storage).join(connection);
        assert.equal(await tx.isStillOpen!(), true);
        const tables = mysqlTables("owed_");
        await new LockSweeper(new Connections(db.pool, tables, 4, undefined).session("sweep", "work"), tables).sweep();
        // The first join began a sweep in the background. If that has locked the marker, this one skipped it.
        await waitFor(async () => (await db.query("select 1 from owed_locks")).length === 0, { what: "no markers" });
        assert.equal(await tx.isStillOpen!(), true);
      });
    });
  });

  describe("equal dedupe keys", () => {
    for (const isJoined of [false, true]) {
      it(`roll back whole in a deadlock, and hold up no other fire${isJoined ? ", at REPEATABLE READ" : ""}`, async () => {
        await using outbox = outboxOf();
        const run = (
          id: number,
          dedupeKey: string | null,
          end: Promise<void> = Promise.resolve(),
          onFired = ignore,
        ) => {
          const work = async (tx: Parameters<Parameters<typeof outbox.transaction>[0]>[0]) => {
            await change(tx.client, id);
            await fire(tx, Placed({ n: id }), dedupeKey === null ? {} : { dedupeKey, onDuplicate: "ignore" });
            onFired();
            await end;
          };
          if (!isJoined) return outbox.transaction(work);
          return outbox.joining((join) => inTransaction((connection) => work(join(connection))));
        };
        const [first, fired, rest, survived] = [0, 1, 2, 3].map(() => Promise.withResolvers<void>());
        const undone = run(1, "same", first!.promise, fired!.resolve);
        await fired!.promise;
        const waiting = Promise.allSettled([2, 3].map((id) => run(id, "same", rest!.promise, survived!.resolve)));
        await waitForLockWaits(2);
        first!.reject(new Error("undo"));
        await assert.rejects(undone, /undo/);
        await survived!.promise;

        // The survivor still holds its locks.
        for (let id = 10; id < 30; id++) await run(id, id % 2 ? `other ${id}` : null);
        rest!.resolve();
        const failed = (await waiting).filter((result) => result.status === "rejected");
        assert.deepEqual(failed.map(({ reason }) => reason.sqlState), failed.map(() => "40001"));
        assert.deepEqual(await stored(), { orders: 22 - failed.length, events: 21, deliveries: 21 });
      });
    }

    it("give one event when they are fired concurrently in one transaction", async () => {
      await using outbox = outboxOf();
      await outbox.transaction((tx) =>
        Promise.all([1, 2].map((n) => fire(tx, Placed({ n }), { dedupeKey: "same", onDuplicate: "ignore" })))
      );
      assert.deepEqual(await stored(), { ...BOTH, orders: 0 });
    });

    it("are free again once their event is deleted by hand", async () => {
      await using outbox = outboxOf();
      const once = () => outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "same" }));
      await once();
      await db.query("delete from owed_events");
      await once();
      await assert.rejects(once(), { name: "DuplicateEvent" });
    });
  });

  it("fires a dedupe key once through two joins of one transaction", async () => {
    await using outbox = outboxOf();
    const keyed = (dedupeKey: string) => anEvent({ name: "orders.placed", dedupeKey });
    await backendOf(outbox.storage).transaction((tx) => backendOf(outbox.storage).append(tx, [keyed("old")], []));
    await inTransaction((connection) =>
      Promise.all(
        [[keyed("old"), keyed("new")], [keyed("new")]].map((events) =>
          backendOf(outbox.storage).append(backendOf(outbox.storage).join(connection), events, [])
        ),
      )
    );
    assert.deepEqual(await db.query("select dedupe_key as k from owed_events order by 1"), [{ k: "new" }, {
      k: "old",
    }]);
  });

  it("does not deadlock when overlapping batches list their dedupe keys in opposite order", async () => {
    await using outbox = outboxOf();
    const append = (connection: PoolConnection, keys: string[]) =>
      backendOf(outbox.storage).append(
        backendOf(outbox.storage).join(connection),
        keys.map((dedupeKey) => anEvent({ dedupeKey })),
        [],
      );
    const keys = ["first", "middle", "last"];
    // Holding the middle key makes the batches overlap. In the order given, each would hold the other's last key.
    const batches = await inTransaction(async (holder) => {
      await append(holder, ["middle"]);
      const waiting = [keys, keys.toReversed()].map((order) => inTransaction((other) => append(other, order)));
      await waitForLockWaits(2);
      return waiting;
    });
    const results = await Promise.all(batches);
    assert.deepEqual(results.map(({ duplicates }) => duplicates.size).sort(), [1, 3]);
    assert.deepEqual(await stored(), { ...NOTHING, events: 3 });
  });

  it("does not forgive a failure that is reported before the rollback that it follows", async () => {
    const open = await new Connections(db.pool, mysqlTables("owed_"), 4, undefined).begin("test");
    try {
      open.observe("-- mine\nsavepoint a")(null);
      open.observe("do undone")(new Error("undone"));
      const [rolledBack, later] = [open.observe("rollback to a"), open.observe("do kept")];
      later(new Error("kept"));
      rolledBack(null);
      await assert.rejects(open.commit(), /kept/);
    } finally {
      await open.rollback();
    }
  });

  it("works on a pool that pipelines", async () => {
    const pool = createPool({ uri: db.url, pipelining: true });
    try {
      await using outbox = createOutbox({ storage: mysqlStorage(pool), receivers: [idle] });
      await assert.rejects(
        outbox.joining(async (join) => {
          const connection = await pool.getConnection();
          await connection.beginTransaction();
          const tx = join(connection);
          await faults["a deadlock in Promise.all"]!(connection, () => fire(tx, Placed({ n: 1 })));
        }),
        DEADLOCK,
      );
      await outbox.transaction((tx) => Promise.all([change(tx.client), fire(tx, Placed({ n: 2 }))]));
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      assert.deepEqual(await stored(), BOTH);
    } finally {
      await pool.end();
    }
  });
});
