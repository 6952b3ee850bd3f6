import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client, InStatement, Transaction } from "@libsql/client";
import {
  createOutbox,
  deliverPending,
  type DeliveryContext,
  event,
  fire,
  joinTransaction,
  receiver,
} from "../../../../mod.ts";
import { DatabaseUnreachable, OutcomeUnknown, WorkFailed } from "../../../../src/errors.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { range } from "../../../suite/storage/samples.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { type HranaServer, LOST_STREAM_STATUSES, startHrana } from "../../../support/hrana_server.ts";
import { aMessage, count } from "./given.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const Placed = event<{ text: string }>("orders.placed");
export const PLACED = Placed({ text: "" });
export const INSERT = "insert into orders values (1)";

type Handler = (payload: { text: string }, ctx: DeliveryContext<Transaction>) => void | Promise<void>;

type Connect = (config: { url: string }) => Client;

export async function givenServer(connect: Connect, handler: Handler = () => {}) {
  const stack = new AsyncDisposableStack();
  const server = stack.use(await startHrana(stack.use(temporaryFile()).path));
  const client = stack.adopt(connect({ url: server.url }), (client) => client.close());
  const storage = libsqlStorage(client);
  const outbox = stack.use(createOutbox({ storage, receivers: [receiver(Placed, "book", handler)] }));
  await storage.migrate();
  await client.execute("create table orders (id unique)");
  const stored = async () => ({ orders: await count(client, "orders"), events: await count(client, "owed_events") });
  return { server, client, storage, outbox, stored, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** An application's wrapper, which appends each batch to `batches`. */
function recording(trx: Transaction, batches: InStatement[][]): Transaction {
  return {
    execute: (statement) => trx.execute(statement),
    batch(statements) {
      batches.push(statements);
      return trx.batch(statements);
    },
    executeMultiple: (sql) => trx.executeMultiple(sql),
    commit: () => trx.commit(),
    rollback: () => trx.rollback(),
    close: () => trx.close(),
    get closed() {
      return trx.closed;
    },
  };
}

/** How a client meets a server's rollbacks, reply limit and outages. */
export function serverLimitsSuite(name: string, connect: Connect): void {
  describe(`${name}: a transaction that has ended stores nothing more`, () => {
    for (const kind of ["own", "joined"]) {
      for (const ending of ["a timeout", "a caught timeout", "a concurrent timeout", "a caught rollback"]) {
        it(`${kind}, after ${ending}`, async () => {
          await using given = await givenServer(connect);
          const work = async (client: Transaction, fireOne: () => Promise<unknown>) => {
            await client.execute(INSERT);
            if (ending === "a caught rollback") {
              await assert.rejects(
                client.execute("insert or rollback into orders values (1)"),
                /UNIQUE constraint failed/,
              );
            } else given.server.timeOutTransactions();
            if (ending === "a caught timeout") {
              await assert.rejects(client.execute("select 1"), { code: "TRANSACTION_TIMEOUT" });
            }
            const concurrent = ending === "a concurrent timeout" && client.execute("select 1");
            await Promise.allSettled([concurrent, fireOne(), fireOne(), fireOne()]);
            await client.execute(INSERT).catch(() => {});
          };
          await assert.rejects(
            kind === "own"
              ? given.outbox.transaction((tx) => work(tx.client, () => fire(tx, PLACED)))
              : given.outbox.joining(async (join) => {
                const client = await given.client.transaction("write");
                const tx = join(client);
                await work(client, () => fire(tx, PLACED));
                await client.commit();
              }),
            (error) => !(error instanceof OutcomeUnknown || error instanceof assert.AssertionError),
          );
          assert.deepEqual(await given.stored(), { orders: 0, events: 0 });
        });
      }
    }

    it("nor does a savepoint that is being rolled back", async () => {
      await using given = await givenServer(connect);
      await backendOf(given.storage).transaction(async (tx) => {
        let late: Promise<unknown> | undefined;
        await assert.rejects(
          tx.savepoint(({ client }) => {
            late = client.execute("select 1").then(() => client.execute(INSERT)).catch(String);
            return Promise.reject(new Error("timed out"));
          }),
          /timed out/,
        );
        assert.match(String(await late), /its savepoint has ended/);
      });
      assert.deepEqual(await given.stored(), { orders: 0, events: 0 });
    });

    it("but an ordinary SQL error leaves it open", async () => {
      await using given = await givenServer(connect);
      await given.outbox.transaction(async (tx) => {
        await tx.client.execute(INSERT);
        await assert.rejects(tx.savepoint((inner) => inner.client.execute(INSERT)), /UNIQUE/);
        await fire(tx, PLACED);
      });
      assert.deepEqual(await given.stored(), { orders: 1, events: 1 });
    });
  });

  describe(`${name}: a receiver that outlasts its transaction gets a failed attempt`, () => {
    for (const lostStatus of [undefined, ...LOST_STREAM_STATUSES]) {
      const ending = lostStatus ? `a lost stream (${lostStatus})` : "a timeout";
      const end = (server: HranaServer) => lostStatus ? server.expireStreams(lostStatus) : server.timeOutTransactions();

      it(`and so does a consumer after ${ending}`, async () => {
        await using given = await givenServer(connect);
        const handling = backendOf(given.storage).transaction(async (tx) => {
          end(given.server);
          await backendOf(given.storage).inbox.confirm(tx);
        });
        await assert.rejects(handling, WorkFailed);
      });

      for (const then of ["returns", "writes", "throws"]) {
        it(`when it ${then} after ${ending}`, async () => {
          await using given = await givenServer(connect, async (_, ctx) => {
            const { client } = await ctx.transaction();
            await client.execute(INSERT);
            end(given.server);
            if (then === "writes") await client.execute(INSERT);
            if (then === "throws") throw new Error("the provider timed out");
          });
          await given.outbox.transaction((tx) => fire(tx, PLACED));
          await deliverPending(given.outbox, { limit: 1 });
          const [row] = await backendOf(given.storage).findDeliveries({});
          assert.deepEqual([row!.status, row!.attempts], ["failed", 1]);
          assert.match(row!.lastError!, /timed out|expired|status:? (404|410)/);
          assert.deepEqual(await given.stored(), { orders: 0, events: 1 });
        });
      }
    }
  });

  describe(`${name}: a joined transaction in a wrapper`, () => {
    for (const [kind, prototype] of [["plain object", Object.prototype], ["class", class {}.prototype]] as const) {
      it(`is probed once for a fire (${kind})`, async () => {
        await using given = await givenServer(connect);
        const batches: InStatement[][] = [];
        const trx = Object.setPrototypeOf(recording(await given.client.transaction("write"), batches), prototype);
        await trx.execute(INSERT);
        await fire(joinTransaction(given.outbox, trx), PLACED);
        await trx.commit();
        assert.equal(batches.flat().filter((each) => typeof each === "object" && each.sql === "begin").length, 1);
        assert.deepEqual(await given.stored(), { orders: 1, events: 1 });
      });
    }
  });

  describe(`${name}: results above the reply cap`, () => {
    it("are delivered and listed in full", async () => {
      const received: string[] = [];
      await using given = await givenServer(connect, ({ text }) => void received.push(text));
      const texts = range(30).map((n) => `${n}`.padEnd(n % 7 === 0 ? 15_000 : 2_000, "x")).sort();
      await given.outbox.transaction((tx) => Promise.all(texts.map((text) => fire(tx, Placed({ text })))));
      given.server.limits.replyBytes = 20_000;
      assert.deepEqual(await deliverPending(given.outbox), { succeeded: 30 });
      assert.deepEqual(received.sort(), texts);
      const events = await backendOf(given.storage).findEvents({});
      assert.deepEqual(events.map(({ payload }) => JSON.parse(payload).text).sort(), texts);
      assert.deepEqual(
        await backendOf(given.storage).transaction((tx) => backendOf(given.storage).findEvents({}, tx)),
        events,
      );
    });

    it("do not stop a consumer's retries", async () => {
      await using given = await givenServer(connect);
      const { inbox } = backendOf(given.storage);
      const parking = { attempts: 1, maxAttempts: 3, wait: { ms: 0 }, error: "failed" };
      for (const n of range(4)) await inbox.park(aMessage(`${n}`, 4_000), parking);
      given.server.limits.replyBytes = 20_000;
      const request = { consumer: "billing", worker: "a", limit: 8, leaseMs: 60_000, outside: false };
      for (const expected of [2, 2, 0]) assert.equal((await inbox.claim(request)).length, expected);
    });
  });

  describe(`${name}: outages`, () => {
    for (const status of [429, 502, 503, 504]) {
      it(`HTTP ${status} is one, and costs a receiver no attempt`, async () => {
        await using given = await givenServer(connect, async (_, ctx) => {
          const { client } = await ctx.transaction();
          given.server.limits.status = status;
          await client.execute(INSERT).finally(() => {
            given.server.limits.status = 200;
            given.server.expireStreams();
          });
        });
        given.server.limits.status = status;
        await assert.rejects(backendOf(given.storage).queries(monitorQueries).health(), DatabaseUnreachable);
        await assert.rejects(
          backendOf(given.storage).announce({ app: "a", release: "1", receivers: ["r"] }),
          DatabaseUnreachable,
        );
        await assert.rejects(given.outbox.transaction((tx) => fire(tx, PLACED)), DatabaseUnreachable);
        given.server.limits.status = 200;
        await given.outbox.transaction((tx) => fire(tx, PLACED));
        await deliverPending(given.outbox, { limit: 1 });
        assert.equal((await backendOf(given.storage).findDeliveries({}))[0]!.attempts, 0);
      });
    }

    for (const status of LOST_STREAM_STATUSES) {
      it(`a stream that is lost at COMMIT (${status}) leaves the outcome unknown`, async () => {
        await using given = await givenServer(connect);
        const committing = backendOf(given.storage).transaction(() =>
          Promise.resolve(given.server.expireStreams(status))
        );
        await assert.rejects(committing, OutcomeUnknown);
      });
    }

    it("the 404 of an unknown database is reported", async () => {
      await using given = await givenServer(connect);
      given.server.limits.status = 404;
      await assert.rejects(backendOf(given.storage).queries(monitorQueries).health(), /status:? 404/);
      await assert.rejects(backendOf(given.storage).transaction(() => Promise.resolve()), /status:? 404/);
    });

    it("a failure to begin a receiver's transaction costs no attempt", async () => {
      let calls = 0;
      await using given = await givenServer(connect, async (_, ctx) => {
        calls += 1;
        given.server.limits.status = 503;
        await ctx.transaction().finally(() => given.server.limits.status = 200);
      });
      await given.outbox.transaction((tx) => fire(tx, PLACED));
      await deliverPending(given.outbox, { limit: 1 });
      assert.deepEqual([calls, (await backendOf(given.storage).findDeliveries({}))[0]!.attempts], [1, 0]);
    });
  });
}
