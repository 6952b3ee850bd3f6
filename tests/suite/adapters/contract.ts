import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import {
  cancelDeliveries,
  checkOutbox,
  consumer,
  createOutbox,
  deliverPending,
  type DeliveryContext,
  event,
  fire,
  handle,
  type Join,
  joinTransaction,
  LeaseLost,
  type Outbox,
  receiveMessage,
  receiver,
  type Tx,
} from "../../../mod.ts";
import { assertFired } from "../../../src/testing/assert_fired.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { withOrm } from "../../../src/adapters/mod.ts";
import { missingTable, TRANSACTION_ENDED } from "../../support/database_errors.ts";
import { startProcess } from "../../support/processes.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { assertBreaksDeadlock } from "../firing/nested_transactions.ts";
import { openDatabase, type OrmDatabase } from "./database.ts";
import { type Fixture, isOnMysql, ON_PG, type OrmName, ormsFolder } from "./fixture.ts";
import { resetOutbox } from "../../../src/testing/mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number; note?: string }>("placed");
const Checked = event<{ id: number }>("checked");
const Due = event<{ user: string }>("due", { key: ({ user }) => user });
const failure = new Error("failed on purpose");
const fail = () => Promise.reject(failure);

/** Matches an error or its cause, because some ORMs wrap the driver's error. */
const saying = (...patterns: RegExp[]) => (error: Error): boolean =>
  patterns.some((pattern) => pattern.test(`${error}\n${error.cause}`));

/** Either owed or the ORM may be the first to refuse an ended transaction. */
const hasEnded = saying(
  TRANSACTION_ENDED,
  /not an open transaction|no transaction is open|has been committed or rolled back/,
  /already (committed|rolled back|complete|closed|released)|has been called on this transaction/,
);

/** The ways to fire in a transaction that other code commits. */
const FROM_INSIDE: Record<string, (outbox: Outbox, trx: unknown, id: number) => Promise<unknown>> = {
  joinTransaction: (outbox, trx, id) => fire(joinTransaction(outbox, trx), Placed({ id })),
  joining: (outbox, trx, id) => outbox.joining((join) => fire(join(trx), Placed({ id }))),
  "joining after an await": (outbox, trx, id) => outbox.joining(async (join) => fire(join(await trx), Placed({ id }))),
};

/** The behaviour that every adapter must have, on the real ORM. */
export function ormContract(name: OrmName, options: { prepare?: false } = {}): void {
  describe(options.prepare === false ? `${name}, with prepare: false` : name, () => {
    const isSqlite = name === "Drizzle on libSQL";
    const isPglite = name === "Drizzle on PGlite";
    const isSequelize = name.startsWith("Sequelize");
    const resources = new AsyncDisposableStack();
    let url: string, owed: string, orm: Fixture, outbox: Outbox, other: Outbox, withoutAdapter: Outbox;
    let query: OrmDatabase["query"], clear: OrmDatabase["clear"];
    let handler: (ctx: DeliveryContext) => Promise<unknown>;
    let notified: number[];

    before(async () => {
      ({ url, orm, owed, query, clear } = await openDatabase(name, resources, options));
      const receivers = [
        receiver(Placed, "durable", async (_, ctx) => void await handler(ctx)),
        receiver(Placed, "notify", ({ id }) => void notified.push(id), { mode: "on-commit" }),
        receiver(Due, "remind", () => {}, { due: { days: 1 } }),
        receiver(Checked, "inline", async (_, ctx) => void await handler(ctx), { mode: "inline" }),
      ];
      outbox = resources.use(createOutbox({ storage: withOrm(orm.storage, orm.adapter), receivers }));
      other = resources.use(createOutbox({ storage: outbox.storage, receivers }));
      withoutAdapter = resources.use(createOutbox({ storage: orm.storage, receivers }));
    });
    after(() => resources.disposeAsync());
    beforeEach(async () => {
      notified = [];
      await clear();
    });

    const orders = async () => Array.from(await query("select id from orders order by id"), ({ id }) => id);
    const events = async () => (await backendOf(orm.storage).findEvents({})).map(({ payload }) => JSON.parse(payload));
    const statuses = async () => (await backendOf(orm.storage).findDeliveries({})).map(({ status }) => status);
    const write = async (ctx: DeliveryContext, id = 1) => await orm.insert((await ctx.transaction()).client, id);
    const assertStored = async (ids: number[]) =>
      assert.deepEqual(
        { orders: await orders(), events: (await events()).map(({ id }) => id), notified },
        { orders: ids, events: ids, notified: ids },
      );
    const deliver = async (work: typeof handler) => {
      let thrown: unknown;
      handler = async (ctx) => {
        try {
          return await work(ctx);
        } catch (error) {
          thrown = error;
          throw error;
        }
      };
      await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
      await deliverPending(outbox, { limit: 1 });
      // Otherwise a failed assertion would pass for the failed delivery that a test expects.
      if (thrown instanceof assert.AssertionError) throw thrown;
    };

    it("drainOutbox and assertFired take its transaction, and resetOutbox keeps its rows", async () => {
      handler = write;
      await outbox.transaction(async (tx) => {
        await fire(tx, Placed({ id: 1 }));
        assert.deepEqual(await assertFired(tx, Placed), [{ id: 1 }]);
        assert.deepEqual(await drainOutbox(tx), { succeeded: 1 });
      });
      // Under Deno, Prisma 8 runs this from a file that is not named like a test.
      await resetOutbox(outbox, { allowOutsideTests: true });
      assert.deepEqual([await events(), await statuses(), await orders()], [[], [], [1]]);
    });

    if (!isSqlite && !isOnMysql(name)) {
      it("its error for a stale prepared statement uses no attempt", async () => {
        await deliver(async (ctx) => {
          const { client } = await ctx.transaction();
          await orm.raw(client, "prepare all_orders as select * from orders", []);
          await orm.raw(client, "alter table orders add column note text", []);
          await orm.raw(client, "execute all_orders", []);
        });
        const rows = await backendOf(orm.storage).findDeliveries({});
        assert.deepEqual(rows.map((row) => [row.status, row.attempts, row.lastError]), [["pending", 0, null]]);
      });
    }

    for (const hasAdapter of name === "MikroORM" ? [true] : [false, true]) {
      describe(hasAdapter ? "joined with the adapter" : "joined without setup", () => {
        const joined = (work: (trx: unknown, join: Join<unknown>) => Promise<unknown>) =>
          (hasAdapter ? outbox : withoutAdapter).joining((join) =>
            orm.transaction(async (trx) => void await work(trx, join))
          );
        const place = async (trx: unknown, join: Join<unknown>, id = 1) => {
          await orm.insert(trx, id);
          await fire(join(trx), Placed({ id }));
        };

        it("commits and rolls back with the change", async () => {
          await joined(place);
          await assert.rejects(joined((trx, join) => place(trx, join, 2).then(fail)), failure);
          await assertStored([1]);
        });

        it("shows its uncommitted events to assertFired", async () => {
          await joined(async (trx, join) => {
            await place(trx, join);
            assert.deepEqual(await assertFired(join(trx), Placed), [{ id: 1 }]);
          });
        });

        it("undoes only a nested transaction that fails, and keeps an earlier join usable", async () => {
          await joined(async (trx, join) => {
            const tx = join(trx);
            await assert.rejects(orm.nested(trx, (inner) => place(inner, join, 1).then(fail)), failure);
            await orm.nested(trx, (inner) => place(inner, join, 2));
            await assert.rejects(tx.savepoint((inner) => fire(inner, Placed({ id: 4 })).then(fail)), failure);
            await place(trx, () => tx, 3);
          });
          await assertStored([2, 3]);
        });

        for (const [form, fireIn] of Object.entries(FROM_INSIDE)) {
          const placeInside = async (trx: unknown, id: number) => {
            await orm.insert(trx, id);
            await fireIn(hasAdapter ? outbox : withoutAdapter, trx, id);
          };

          it(`runs on-commit receivers only for what commits after ${form}`, async () => {
            await assert.rejects(orm.transaction((trx) => placeInside(trx, 1).then(fail)), failure);
            await orm.transaction(async (trx) => {
              await assert.rejects(orm.nested(trx, (inner) => placeInside(inner, 2).then(fail)), failure);
              await orm.nested(trx, (inner) => placeInside(inner, 3));
              await placeInside(trx, 4);
              assert.deepEqual(notified, []);
            });
            await waitFor(() => notified.includes(4), { what: "the on-commit receiver" });
            await assertStored([3, 4]);
          });

          // After an await, some drivers take a second to notice the full pool.
          if (isSqlite || !hasAdapter || form === "joining after an await" && !name.startsWith("Kysely")) continue;
          it(`serves more requests than connections with ${form}`, async () => {
            const ids = Array.from({ length: 15 }, (_, id) => id);
            await Promise.all(ids.map((id) => orm.transaction((trx) => placeInside(trx, id))));
            await waitFor(() => notified.length >= ids.length, { what: "the on-commit receivers" });
            assert.deepEqual(notified.toSorted((a, b) => a - b), ids);
          });
        }

        it("allows fire(outbox) before and after the transaction, but not in it", async () => {
          const target = hasAdapter ? outbox : withoutAdapter;
          await target.joining(async (join) => {
            const ended = Promise.withResolvers<void>();
            let later: Promise<unknown> | undefined;
            await fire(target, Placed({ id: 1 }));
            await orm.transaction(async (trx) => {
              await fire(join(trx), Placed({ id: 2 }));
              await assert.rejects(fire(target, Placed({ id: 0 })), /joined transaction is open/);
              later = ended.promise.then(() => fire(target, Placed({ id: 3 })));
            });
            ended.resolve();
            await later;
          });
          assert.deepEqual([(await events()).map(({ id }) => id), notified.toSorted()], [[1, 2, 3], [1, 2, 3]]);
        });

        it("rolls back after an inline veto, even if it is caught", async () => {
          handler = fail;
          const vetoed = joined(async (trx, join) => {
            await place(trx, join);
            await fire(join(trx), Checked({ id: 1 })).catch(() => {});
          });
          await assert.rejects(vetoed, failure);
          await assertStored([]);
        });

        // The PGlite that Drizzle finds here is a dependency of Prisma's, and older than the supported one.
        for (const cause of isPglite ? [] : ["throws", "sends a statement that fails"]) {
          it(`rejects the commit after the caught error of an inline receiver that ${cause}`, async () => {
            const committing = orm.transaction(async (trx) => {
              handler = cause === "throws" ? fail : async () => await orm.raw(trx, "select * from missing", []);
              await orm.insert(trx, 1);
              const tx = joinTransaction(hasAdapter ? outbox : withoutAdapter, trx);
              await fire(tx, Checked({ id: 1 })).catch(() => {});
            });
            await assert.rejects(
              committing,
              saying(/was refused|had failed|rolled back|aborted|missing|closed|read.only/i),
            );
            await assertStored([]);
          });
        }

        // Only Postgres rolls back the whole transaction after a failed statement. This PGlite is too old to say so.
        for (const order of isSqlite || isOnMysql(name) || isPglite ? [] : ["before", "after"]) {
          it(`rejects the commit if the application catches its own database error ${order} a fire`, async () => {
            const committing = orm.transaction(async (trx) => {
              const failStatement = () => Promise.try(() => orm.raw(trx, "select * from missing", [])).catch(() => {});
              await orm.insert(trx, 1);
              if (order === "before") await failStatement();
              await fire(joinTransaction(hasAdapter ? outbox : withoutAdapter, trx), Placed({ id: 1 })).catch(() => {});
              if (order === "after") await failStatement();
            });
            await assert.rejects(committing, saying(/had failed|rolled back|aborted|missing/i));
            await assertStored([]);
          });
        }

        if (ON_PG.some((one) => one === name)) {
          it("rejects the commit after raw SQL has committed a part of the change", async () => {
            const committing = orm.transaction(async (trx) => {
              await fire(joinTransaction(hasAdapter ? outbox : withoutAdapter, trx), Placed({ id: 1 }));
              await orm.raw(trx, "commit", []);
              await orm.raw(trx, "insert into orders (id) values (1)", []);
            });
            await assert.rejects(committing, saying(/TransactionEndedEarly|ended/));
            await waitFor(() => notified.length > 0, { what: "the on-commit receiver" });
          });
        }

        it("refuses the root object and an ended transaction", async () => {
          const target = hasAdapter ? outbox : withoutAdapter;
          await assert.rejects(
            target.joining((join) => fire(join(orm.root), Placed({ id: 1 }))),
            /not an open transaction/,
          );
          await assert.rejects(
            target.joining(async (join) => {
              let ended: unknown;
              await orm.transaction((trx) => Promise.resolve(void (ended = trx)));
              await fire(join(ended), Placed({ id: 1 }));
            }),
            hasEnded,
          );
          await assertStored([]);
        });

        if (!isSqlite) {
          it("rejects a late fire without affecting the connection's next transaction", async () => {
            await (hasAdapter ? outbox : withoutAdapter).joining(async (join) => {
              let ended: ReturnType<typeof join>;
              await assert.rejects(orm.transaction((trx) => place(trx, () => ended = join(trx)).then(fail)), failure);
              await orm.transaction(async (trx) => {
                await place(trx, join, 2);
                await assert.rejects(fire(ended, Placed({ id: 3 })), hasEnded);
              });
            });
            await assertStored([2]);
          });
        }

        if (["Drizzle on pg", "Kysely", "Prisma 8", "Prisma 7", "Knex", "TypeORM"].includes(name)) {
          it("adds only the mark and the fire to the transaction", async () => {
            await joined(place);
            const { Client } = await import(`${ormsFolder}node_modules/pg/esm/index.mjs`);
            const { query } = Client.prototype;
            using _ = { [Symbol.dispose]: () => Client.prototype.query = query };
            const sent: { client: unknown; verb: string }[] = [];
            Client.prototype.query = function (...args: { text?: string }[]) {
              sent.push({ client: this, verb: String(args[0]!.text ?? args[0]).trim().split(/\W/)[0]!.toLowerCase() });
              return query.apply(this, args);
            };
            await joined((trx, join) => place(trx, join, 2));
            const start = sent.findIndex(({ verb }) => verb === "insert");
            const verbs = sent.slice(start).filter(({ client }) => client === sent[start]!.client).map(({ verb }) =>
              verb
            );
            assert.deepEqual(verbs.slice(0, 4), ["insert", "select", "with", "commit"]);
            await assertStored([1, 2]);
          });
        }

        if (isSequelize) {
          const placeIn = (trx: unknown, id: number) =>
            place(trx, () => joinTransaction(hasAdapter ? outbox : withoutAdapter, trx), id);

          it("commits and rolls back with an unmanaged transaction and its savepoints", async () => {
            const undone = await orm.begin!();
            await placeIn(undone, 1);
            await undone.rollback();
            const kept = await orm.begin!();
            for (const [id, end] of [[2, "rollback"], [3, "commit"]] as const) {
              const savepoint = await orm.begin!(kept);
              await placeIn(savepoint, id);
              await savepoint[end]();
            }
            await kept.commit();
            await waitFor(() => notified.length > 0, { what: "the on-commit receiver" });
            await assertStored([3]);
          });

          it("refuses an ended transaction and its savepoint, whose connection may serve another", async () => {
            const ended = await orm.begin!();
            const savepoint = await orm.begin!(ended);
            await ended.rollback();
            for (const trx of [ended, savepoint]) {
              assert.throws(
                () => joinTransaction(hasAdapter ? outbox : withoutAdapter, trx),
                /not an open transaction/,
              );
            }
          });
        }

        it("cancels deliveries with the change", async () => {
          await joined(place);
          const cancel = async (trx: unknown, join: Join<unknown>) => {
            const once = () => cancelDeliveries(join(trx), { receivers: ["durable"], reason: "withdrawn" });
            assert.deepEqual([await once(), await once()], [{ cancelled: 1 }, { cancelled: 0 }]);
          };
          await assert.rejects(joined((trx, join) => cancel(trx, join).then(fail)), failure);
          assert.deepEqual(await statuses(), ["pending"]);
          await joined(cancel);
          assert.deepEqual(await statuses(), ["cancelled"]);
        });

        it("keeps text intact and finds duplicates", async () => {
          const payload = { id: 1, note: `? $1 :name \\? '" é` };
          await joined(async (trx, join) => {
            const once = () => fire(join(trx), Placed(payload), { dedupeKey: '{"a":  "?"}', onDuplicate: "ignore" });
            assert.equal(await once(), await once());
          });
          assert.deepEqual(await events(), [payload]);
        });
      });
    }

    if (!isSqlite && !isPglite) {
      it("rejects nested transactions that deadlock the pool", async () => {
        await assertBreaksDeadlock(outbox, () => outbox.transaction(() => {}));
      });
    }

    const inTransaction: Record<string, (work: (tx: Tx) => Promise<void>) => Promise<unknown>> = {
      "a joined transaction": (work) => orm.transaction((trx) => work(joinTransaction(outbox, trx))),
      async "a receiver's transaction"(work) {
        let working: Promise<void> | undefined;
        await deliver(async (ctx) => await (working = work(await ctx.transaction())));
        await working;
      },
    };
    for (const [where, run] of Object.entries(inTransaction)) {
      it(`cancels by key in ${where}, unless it rolls back`, async () => {
        for (const user of ["ann", "bob", "ann"]) await outbox.transaction((tx) => fire(tx, Due({ user })));
        const cancel = async (tx: Tx) => {
          const result = await cancelDeliveries(tx, { key: "ann", receivers: ["remind"], reason: "withdrawn" });
          assert.deepEqual(result, { cancelled: 2 });
        };
        const reminders = async () => (await statuses()).slice(0, 3);
        await assert.rejects(run((tx) => cancel(tx).then(fail)), failure);
        assert.deepEqual(await reminders(), ["pending", "pending", "pending"]);
        await run(cancel);
        assert.deepEqual(await reminders(), ["cancelled", "pending", "cancelled"]);
      });
    }

    it("gives an inline receiver the joined transaction", async () => {
      handler = write;
      await outbox.joining((join) => orm.transaction(async (trx) => void await fire(join(trx), Checked({ id: 1 }))));
      assert.deepEqual(await orders(), [1]);
    });

    it("keeps concurrent outbox transactions apart", async () => {
      await Promise.allSettled([1, 2, 3, 4].map((id) =>
        outbox.transaction(async (tx) => {
          await orm.insert(tx.client, id);
          await fire(tx, Placed({ id }));
          if (id !== 3) throw failure;
        })
      ));
      await assertStored([3]);
    });

    it("nests with savepoints and with the ORM's transactions", async () => {
      await outbox.transaction(async (tx) => {
        const place = async (trx: unknown, id: number, into = tx) => {
          await orm.insert(trx, id);
          await fire(into, Placed({ id }));
        };
        await place(tx.client, 1);
        await assert.rejects(tx.savepoint((inner) => place(inner.client, 2, inner).then(fail)), failure);
        await assert.rejects(orm.nested(tx.client, (trx) => place(trx, 3).then(fail)), failure);
        await tx.savepoint((inner) => place(inner.client, 4, inner));
      });
      await assertStored([1, 4]);
    });

    it("refuses an early commit and a late statement", async () => {
      await assert.rejects(
        outbox.transaction(async ({ client }) => {
          await orm.insert(client, 1);
          await orm.raw(client, "commit", []);
        }),
        saying(/Cannot run "commit"/),
      );
      if (name !== "MikroORM") {
        // MikroORM's entity manager stays usable outside a transaction.
        const { client } = await outbox.transaction((tx) => tx);
        await assert.rejects(async () => await orm.insert(client, 2), hasEnded);
      }
      await assertStored([]);
    });

    it("commits a receiver's work with its acknowledgement, after a failure in a savepoint", async () => {
      await deliver(async (ctx) => {
        await write(ctx);
        await assert.rejects(
          (await ctx.transaction()).savepoint((inner) => orm.insert(inner.client, 1)),
          saying(/unique ?constraint|Duplicate entry/i),
        );
      });
      assert.deepEqual([await orders(), await statuses()], [[1], ["succeeded"]]);
    });

    it(`${isSqlite ? "fails" : "recovers"} after a failed statement in a receiver's nested ORM transaction`, async () => {
      await deliver(async (ctx) => {
        await write(ctx);
        const { client } = await ctx.transaction();
        await assert.rejects(
          orm.nested(client, async (trx) => void await orm.raw(trx, "select * from missing", [])),
          saying(missingTable("missing")),
        );
      });
      assert.deepEqual([await orders(), await statuses()], isSqlite ? [[], ["failed"]] : [[1], ["succeeded"]]);
    });

    it("rolls back a failing receiver's work", async () => {
      await deliver((ctx) => write(ctx).then(fail));
      assert.deepEqual([await orders(), await statuses()], [[], ["failed"]]);
    });

    it("records no success after a caught statement error", async () => {
      await deliver(async (ctx) => {
        await write(ctx);
        await assert.rejects(
          async () => await orm.raw((await ctx.transaction()).client, "select * from missing", []),
          saying(missingTable("missing")),
        );
      });
      assert.deepEqual([await orders(), await statuses()], [[], ["failed"]]);
    });

    let acknowledging: Promise<void> | undefined;
    const acknowledge = (ctx: DeliveryContext) =>
      orm.transaction(async (trx) => {
        await orm.insert(trx, 1);
        // A lost lease must prevent the commit even if its error is caught.
        await (acknowledging = ctx.acknowledge(trx)).catch(() => {});
      });

    it("acknowledges in the receiver's own ORM transaction", async () => {
      await deliver(acknowledge);
      assert.deepEqual([await orders(), await statuses()], [[1], ["succeeded"]]);
    });

    for (const [how, work] of Object.entries({ "ctx.transaction": write, "ctx.acknowledge": acknowledge })) {
      it(`${how} writes nothing after the lease is lost`, async () => {
        let working: Promise<unknown> | undefined;
        await deliver(async (ctx) => {
          await query(`update ${owed}deliveries set claimed_by = 'another worker'`);
          await (working = work(ctx));
        });
        await working!.catch(() => {});
        await assert.rejects(work === write ? working! : acknowledging!, LeaseLost);
        assert.deepEqual([await orders(), await statuses()], [[], ["claimed"]]);
      });
    }

    it("commits the work once after a kill between work and commit", { skip: isPglite }, async () => {
      await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
      {
        // Deno would look for the ORMs in the root package.
        await using worker = startProcess(new URL("./hanging_worker.ts", import.meta.url), {
          runtime: "bun",
          args: [name, url],
        });
        await worker.line("written");
      }
      assert.deepEqual(await orders(), []);
      await query(`update ${owed}deliveries set leased_until = claimed_at`);
      handler = write;
      await waitFor(async () => {
        await deliverPending(outbox);
        return (await statuses())[0] === "succeeded";
      }, { what: "the second attempt" });
      assert.deepEqual(await orders(), [1]);
    });

    it("joins the client of the outbox's own transaction, and transactions nested in it", async () => {
      const place = async (trx: unknown, id: number) => {
        await orm.insert(trx, id);
        await fire(joinTransaction(outbox, trx), Placed({ id }));
      };
      await outbox.transaction(async ({ client }) => {
        await place(client, 1);
        await assert.rejects(orm.nested(client, (inner) => place(inner, 2).then(fail)), failure);
        await orm.nested(client, (inner) => place(inner, 3));
      });
      await waitFor(() => notified.includes(3), { what: "the on-commit receiver" });
      notified.sort(); // a nested transaction's receivers may run in the background, beside the outer one's
      await assertStored([1, 3]);
    });

    it("joins the client of the outbox's own transaction with joining, or from another outbox", async () => {
      const forms = isSqlite || isPglite ? [] : Object.values(FROM_INSIDE);
      await outbox.transaction(async ({ client }) => {
        for (const [id, fireIn] of forms.entries()) {
          await orm.insert(client, id);
          await fireIn(outbox, client, id);
          await assert.rejects(orm.nested(client, (inner) => fireIn(outbox, inner, 9).then(fail)), failure);
        }
        await orm.insert(client, forms.length);
        await fire(joinTransaction(other, client), Placed({ id: forms.length }));
      });
      await waitFor(() => notified.length > forms.length, { what: "the on-commit receivers" });
      notified.sort();
      await assertStored([...forms.keys(), forms.length]);
    });

    it("runs the on-commit receiver of a transaction nested in a savepoint that ends long before the commit", async () => {
      await outbox.transaction(async (tx) => {
        await tx.savepoint(({ client }) =>
          orm.nested(client, async (inner) => {
            await orm.insert(inner, 1);
            await fire(joinTransaction(outbox, inner), Placed({ id: 1 }));
          })
        );
        await takeTime(50); // several polls for the end of the transaction
        assert.deepEqual(notified, []);
      });
      await waitFor(() => notified.length > 0, { what: "the on-commit receiver" });
      await assertStored([1]);
    });

    it("commits a consumer's work with its inbox record", async () => {
      const placed = handle(Placed, async ({ id }, ctx) => {
        await orm.insert(ctx.client, id);
        if (id === 2) throw failure;
      });
      const billing = consumer("billing", { storage: outbox.storage, handlers: { placed } });
      const outcomes = [];
      for (const id of [1, 1, 2]) {
        const envelope = { event_id: `01890a5d-ac96-774b-bcce-b302099a805${id}`, version: 1, payload: { id } };
        const body = new TextEncoder().encode(JSON.stringify(envelope));
        outcomes.push(await receiveMessage(billing, { topic: "placed", id: null, key: null, headers: {}, body }));
      }
      assert.deepEqual([outcomes, await orders()], [["processed", "duplicate", "parked"], [1]]);
    });

    if (name === "Drizzle on postgres.js") {
      it("encodes JSON once on the storage's own pool", async () => {
        await outbox.transaction((tx) => orm.insert(tx.client, 1, { gift: true }));
        assert.deepEqual([...await query("select details from orders")], [{ details: { gift: true } }]);
      });
    }

    if (isSequelize) {
      it("runs after-commit hooks only after the real commit", async () => {
        const seen: unknown[] = [];
        const work = async (trx: unknown) => {
          await orm.insert(trx, 1);
          orm.afterCommit!(trx, async () => void seen.push(await orders()));
        };
        await assert.rejects(
          outbox.transaction((tx) => tx.savepoint(({ client }) => work(client)).then(fail)),
          failure,
        );
        await deliver(async (ctx) => await work((await ctx.transaction()).client));
        await waitFor(() => seen.length > 0, { what: "the hook" });
        assert.deepEqual(seen, [[1]]);
      });
    }

    if (name.startsWith("Knex")) {
      it("fails the transaction when its rollback() is called", async () => {
        const rolledBack = outbox.transaction(async ({ client }) => {
          await orm.insert(client, 1);
          await (client as { rollback(): Promise<void> }).rollback();
        });
        await assert.rejects(rolledBack, /the outbox ends this transaction/);
        await assertStored([]);
      });

      it("refuses an adapter that uses another connection", async () => {
        const storage = backendOf(
          withOrm(orm.storage, { ...orm.adapter, transaction: (_, work) => orm.transaction(work) }),
        );
        await assert.rejects(storage.transaction(fail), /on another connection/);
      });
    }

    if (ON_PG.some((one) => one === name)) {
      const { prepare = true } = options;
      it(`${prepare ? "prepares" : "does not prepare"} owed's statements on the ORM's connection`, async () => {
        await deliver(async (ctx) => {
          const { client } = await ctx.transaction();
          // The acknowledgement has shown that the connection is direct, even if it is new.
          await fire(ctx, Due({ user: "ann" }));
          const count = "select count(*) from pg_prepared_statements where name like 'owed_append%'";
          await orm.raw(client, `insert into orders (id) ${count}`, []);
        });
        const [prepared] = await orders();
        assert.equal(Number(prepared) > 0, prepare);
      });
    }

    it("has every private member that the guards need", async () => {
      await outbox.joining((join) => orm.transaction(async (trx) => void await fire(join(trx), Placed({ id: 1 }))));
      assert.deepEqual((await checkOutbox(outbox)).filter(({ id }) => id === "G001"), []);
    });
  });
}
