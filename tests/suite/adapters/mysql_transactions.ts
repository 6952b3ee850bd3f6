import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { type Connection, createConnection } from "mysql2/promise";
import {
  createOutbox,
  deliverPending,
  type DeliveryContext,
  event,
  fire,
  joinTransaction,
  type Outbox,
  receiver,
} from "../../../mod.ts";
import { withOrm } from "../../../src/adapters/mod.ts";
import { openDatabase, type OrmDatabase } from "./database.ts";
import type { Fixture, MysqlOrmName } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number }>("placed");
const Requested = event<null>("requested");
const ER_DUP_ENTRY = 1062;
const ER_LOCK_DEADLOCK = 1213;

/** `record` fires an event or acknowledges a delivery in the transaction. */
type Work = (trx: unknown, record: () => Promise<unknown>) => Promise<void>;

/** Drizzle wraps the driver's error as `cause`, and Sequelize as `parent`; TypeORM copies its fields. */
function errnoOf(error: unknown): unknown {
  const { errno, cause, parent } = Object(error);
  return errno ?? (cause ?? parent)?.errno;
}

/** MySQL ends or keeps a transaction where Postgres would abort it. No record may then commit without its change. */
export function mysqlTransactions(name: MysqlOrmName): void {
  describe(`${name}, when a statement fails or commits`, () => {
    const resources = new AsyncDisposableStack();
    let database: OrmDatabase, orm: Fixture, outbox: Outbox, rival: Connection;
    let handler: (ctx: DeliveryContext) => Promise<unknown>;
    /** The errors of the statements that `attempt` ran. */
    let errors: unknown[];

    before(async () => {
      database = await openDatabase(name, resources);
      orm = database.orm;
      await database.query("create table seats (id integer primary key)");
      await database.query("insert into seats values (1), (2)");
      rival = resources.adopt(await createConnection(database.url), (connection) => connection.end());
      const receivers = [receiver(Requested, "work", async (_, ctx) => void await handler(ctx))];
      outbox = resources.use(createOutbox({ storage: withOrm(orm.storage, orm.adapter), events: [Placed], receivers }));
    });
    after(() => resources.disposeAsync());
    beforeEach(async () => {
      errors = [];
      await database.clear();
    });

    const attempt = async (trx: unknown, text: string): Promise<void> => {
      try {
        await orm.raw(trx, text, []);
      } catch (error) {
        errors.push(error);
        throw error;
      }
    };
    const caught = (running: Promise<unknown>) => running.catch(() => {});

    /** Returns a function that completes a cycle of locks, which the server breaks by rolling back `trx`. */
    const prepareDeadlock = async (trx: unknown): Promise<() => Promise<void>> => {
      await rival.query("begin");
      // The server keeps the transaction that has written more.
      await rival.query("insert into seats values ?", [Array.from({ length: 200 }, (_, index) => [index + 100])]);
      await rival.query("select id from seats where id = 2 for update");
      await orm.raw(trx, "select id from seats where id = 1 for update", []);
      void rival.query("select id from seats where id = 1 for update");
      void rival.query("rollback");
      return () => attempt(trx, "select id from seats where id = 2 for update");
    };

    const deliver = async (work: typeof handler): Promise<void> => {
      handler = work;
      await fire(outbox, Requested(null));
      await deliverPending(outbox, { limit: 1 });
    };
    const placed = () => Placed({ id: 1 });
    const lent: Record<string, (work: Work) => Promise<unknown>> = {
      "outbox.transaction": (work) => outbox.transaction((tx) => work(tx.client, () => fire(tx, placed()))),
      "ctx.transaction": (work) => deliver(async (ctx) => work((await ctx.transaction()).client, async () => {})),
    };
    const joined: typeof lent = {
      joining: (work) =>
        outbox.joining((join) =>
          orm.transaction((trx) => {
            const tx = join(trx);
            return work(trx, () => fire(tx, placed()));
          })
        ),
      joinTransaction: (work) =>
        orm.transaction((trx) => work(trx, async () => await fire(joinTransaction(outbox, trx), placed()))),
      "ctx.acknowledge": (work) => deliver((ctx) => orm.transaction((trx) => work(trx, () => ctx.acknowledge(trx)))),
    };

    const assertStored = async (expected: { orders: number[]; records: number }) => {
      const orders = (await database.query("select id from orders order by id")).map(({ id }) => id);
      const events = (await backendOf(orm.storage).findEvents({})).filter(({ name }) => name === Placed.name);
      const successes = (await backendOf(orm.storage).findDeliveries({})).filter(({ status }) =>
        status === "succeeded"
      );
      assert.deepEqual({ orders, records: events.length + successes.length }, expected);
    };
    const NOTHING = { orders: [], records: 0 };

    if (name === "Sequelize on mysql2") {
      it("fires nothing into the next transaction on the connection that a caught deadlock released", async () => {
        const withoutAdapter = resources.use(createOutbox({ storage: orm.storage, events: [Placed], receivers: [] }));
        await using others = new AsyncDisposableStack();
        let refusals: PromiseSettledResult<unknown>[] = [];
        const lost = orm.transaction(async (trx) => {
          await orm.insert(trx, 1);
          await caught((await prepareDeadlock(trx))());
          let next;
          do next = others.adopt(await orm.begin!(), (other) => other.commit()); while (
            Reflect.get(next, "connection") !== Reflect.get(Object(trx), "connection")
          );
          refusals = await Promise.allSettled(
            [outbox, withoutAdapter].map(async (target) => await fire(joinTransaction(target, trx), placed())),
          );
        });
        await assert.rejects(lost, /finished with state: rollback/);
        await others.disposeAsync();
        for (const refusal of refusals) assert.match(String(Object(refusal).reason), /not an open transaction/);
        await assertStored(NOTHING);
      });
    }

    for (const [way, run] of Object.entries({ ...lent, ...joined })) {
      describe(way, () => {
        const isLent = way in lent;
        /** Inserts order 1 first. The outcome is judged by what is stored. */
        const afterOrder = (work: Work) =>
          caught(run(async (trx, record) => {
            await orm.insert(trx, 1);
            await work(trx, record);
          }));

        it("stores both the change and the record when nothing fails", async () => {
          await run(async (trx, record) => {
            await orm.insert(trx, 1);
            await record();
          });
          await assertStored({ orders: [1], records: 1 });
        });

        it("records nothing after a caught deadlock", async () => {
          await afterOrder(async (trx, record) => {
            await caught((await prepareDeadlock(trx))());
            await record();
          });
          assert.deepEqual(errors.map(errnoOf), [ER_LOCK_DEADLOCK]);
          await assertStored(NOTHING);
        });

        it("keeps no record from before a caught deadlock", async () => {
          await afterOrder(async (trx, record) => {
            await record();
            await caught((await prepareDeadlock(trx))());
          });
          assert.deepEqual(errors.map(errnoOf), [ER_LOCK_DEADLOCK]);
          await assertStored(NOTHING);
        });

        it("records nothing beside an uncaught deadlock in Promise.all", async () => {
          let running: Promise<unknown>[] = [];
          await afterOrder(async (trx, record) => {
            const deadlock = await prepareDeadlock(trx);
            running = [deadlock(), record()];
            // Only the outbox's own transactions can stop the application's next statement from committing by itself.
            if (isLent) running.push(Promise.resolve(orm.insert(trx, 2)));
            await Promise.all(running);
          });
          await Promise.allSettled(running);
          assert.deepEqual(errors.map(errnoOf), [ER_LOCK_DEADLOCK]);
          await assertStored(NOTHING);
        });

        it("refuses DDL that would commit the record early", async () => {
          await afterOrder(async (trx, record) => {
            await record();
            await attempt(trx, "create table refused (id integer)");
          });
          assert.equal(errors.length, 1);
          assert.deepEqual(await database.query("show tables like 'refused'"), []);
          await assertStored(NOTHING);
        });

        it(`records nothing after DDL has ${isLent ? "failed" : "ended"} the transaction`, async () => {
          await afterOrder(async (trx, record) => {
            await caught(attempt(trx, "drop table if exists missing"));
            await record();
          });
          assert.equal(errors.length, isLent ? 1 : 0);
          await assertStored({ orders: isLent ? [] : [1], records: 0 });
        });

        it(`commits ${isLent ? "nothing" : "the change and the record"} after a caught statement error`, async () => {
          await afterOrder(async (trx, record) => {
            await caught(attempt(trx, "insert into orders (id) values (1)"));
            await record();
          });
          assert.deepEqual(errors.map(errnoOf), [ER_DUP_ENTRY]);
          await assertStored(isLent ? NOTHING : { orders: [1], records: 1 });
        });

        it("records nothing after a deadlock in a caught nested transaction", async () => {
          await afterOrder(async (trx, record) => {
            await caught(orm.nested(trx, async (inner) => await (await prepareDeadlock(inner))()));
            await record();
          });
          assert.deepEqual(errors.map(errnoOf), [ER_LOCK_DEADLOCK]);
          await assertStored(NOTHING);
        });

        // Sequelize has no streams.
        if (name === "Sequelize on mysql2") return;
        it("streams the transaction's own rows", async () => {
          let rows: unknown[] = [];
          await afterOrder(async (trx, record) => {
            await record();
            rows = await Array.fromAsync(await orm.stream!(trx), (row) => ({ ...row }));
          });
          assert.deepEqual(rows, [{ id: 1 }]);
          await assertStored({ orders: [1], records: 1 });
        });
      });
    }
  });
}
