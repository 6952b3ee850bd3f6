import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres, { type TransactionSql } from "postgres";
import { createOutbox, event, fire, receiver } from "../../../mod.ts";
import { DatabaseUnreachable, WorkFailed } from "../../../src/errors.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { GivenSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const { version, url } = postgresUrls().at(-1)!;
const sqlOf = ({ client }: StorageTransaction): TransactionSql => client as TransactionSql;
const given = () => GivenSchema.migrated(url, "postgres.js 4", 1);

describe(`postgres.js 4 features, Postgres ${version}`, () => {
  const refused = { name: "TypeError", message: /^Cannot call (rollback|prepare)\(\) on this transaction/ };

  it("rejects a rollback() that would look like a commit", async () => {
    await using schema = await given();
    const { storage } = schema;
    const undone = storage.transaction(async (tx) => {
      await schema.note(tx.client, "work");
      await sqlOf(tx).rollback();
    });
    await assert.rejects(undone, refused);
    await assert.rejects(storage.transaction(async (tx) => void await sqlOf(tx).prepare("elsewhere")), refused);
    await storage.transaction(async (tx) => {
      await assert.rejects(tx.savepoint(async (inner) => void await sqlOf(inner).rollback()), refused);
      await schema.note(tx.client, "kept");
    });
    assert.deepEqual(await schema.notes(), ["kept"]);
  });

  it("rejects a rollback() that would let a receiver succeed without its work", async () => {
    await using schema = await given();
    await schema.fire();
    const [held] = await schema.claim();
    const opened = await schema.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
    assert.throws(() => sqlOf(opened!.tx).rollback(), refused);
    assert.equal(await opened!.finish(succeeded), "applied");
  });

  it("rollback() rolls back a driver savepoint", async () => {
    await using schema = await given();
    await schema.storage.transaction(async (tx) => {
      await schema.note(tx.client, "outside");
      await sqlOf(tx).savepoint(async (inner) => {
        await schema.note(inner, "inside");
        await inner.rollback();
      });
    });
    assert.deepEqual(await schema.notes(), ["outside"]);
  });

  it("passes on a caller's savepoint error unchanged", async () => {
    await using schema = await given();
    const late = schema.storage.transaction((tx) =>
      sqlOf(tx).savepoint(async (inner) => {
        await inner.rollback();
        await schema.note(inner, "late");
      })
    );
    await assert.rejects(late, { code: "TRANSACTION_ROLLED_BACK" });
  });

  it("rollback() of a transaction that an outbox has joined announces nothing", async () => {
    await using schema = await given();
    const Happened = event("test.happened");
    const ran: string[] = [];
    const note = receiver(Happened, "note", () => void ran.push("ran"), { mode: "on-commit" });
    const { storage } = schema;
    await using outbox = createOutbox({ storage, receivers: [note] });
    const begin = (end: (sql: TransactionSql) => Promise<unknown>) =>
      outbox.joining((join) =>
        schema.begin(async (client) => {
          await fire(join(client), Happened(null));
          await end(client as TransactionSql);
        })
      );
    await begin((sql) => sql.rollback());
    assert.deepEqual([ran, await storage.findEvents({})], [[], []]);
    await begin((sql) => sql`select 1`);
    assert.deepEqual(ran, ["ran"]);
  });

  it("begin() in a transaction is a savepoint, and the success of a receiver waits for it", async () => {
    await using schema = await given();
    await schema.fire();
    const [held] = await schema.claim();
    const opened = await schema.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
    const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
    sqlOf(opened!.tx).begin(async (inner) => {
      await schema.note(inner, "half");
      begin();
      await new Promise(() => {});
    }).catch(() => {});
    await begun;
    await assert.rejects(opened!.finish(succeeded), WorkFailed);
    assert.equal(await opened!.finish(retryIn(0)), "applied");
    assert.deepEqual(await schema.notes(), []);
  });

  for (const [by, notes] of [[1, ["in a batch", "work"]], [0, []]] as const) {
    it(`an unawaited batch commits with the transaction or aborts it, divided by ${by}`, async () => {
      await using schema = await given();
      const change = schema.storage.transaction(async (tx) => {
        await schema.note(tx.client, "work");
        const sql = sqlOf(tx);
        const note = sql.unsafe(`insert into ${schema.table("notes")} values ('in a batch')`);
        // The response arrives after the work has returned and the handle is closed.
        sql.batch([note, sql`select pg_sleep(0.05)`, sql`select 1 / ${by}::int`]).catch(() => {});
      });
      if (by === 0) await assert.rejects(change, { name: "Uncommitted" });
      else await change;
      assert.deepEqual(await schema.notes(), notes);
    });
  }

  it("its connection timeout counts as an outage", async () => {
    const sql = postgres(url, { max: 1 });
    const storage = backendOf(postgresStorage(sql));
    await sql.begin(async (busy) => {
      await busy`select 1`;
      // Set only now, because it also limits the wait for the first connection.
      Object.assign(sql.options, { queue_timeout: 0.3 });
      await assert.rejects(storage.queries(monitorQueries).health(), DatabaseUnreachable);
      await assert.rejects(storage.transaction(() => Promise.resolve()), DatabaseUnreachable);
    });
    await sql.end();
  });

  it("a commit that outlasts its query_timeout succeeds if the server has no synchronous standby", async () => {
    await using schema = await given();
    const notes = schema.table("notes");
    // The timeout applies to the commit alone, so that a slow machine cannot make another statement time out.
    const limitTo = (seconds: number) => void Object.assign(sql.options, { query_timeout: seconds });
    const sql = postgres(url, { max: 1, onnotice: () => limitTo(0) });
    await using _sql = { [Symbol.asyncDispose]: () => sql.end({ timeout: 1 }) };
    await sql.unsafe(`
      create function pg_temp.outlast() returns trigger language plpgsql as $$
      begin
        perform pg_sleep(3600);
      exception when query_canceled then
        raise notice 'cancelled';
        return null;
      end $$;
      create constraint trigger outlast after insert on ${notes} initially deferred
      for each row execute function pg_temp.outlast()`);
    await backendOf(postgresStorage(sql)).transaction(async (tx) => {
      await schema.note(tx.client, "late");
      limitTo(2);
    });
    assert.deepEqual(await schema.notes(), ["late"]);
  });

  it("its statement timeout on an unresponsive server counts as an outage", async () => {
    await using proxy = await tcpProxy(url);
    const sql = postgres(proxy.url, { max: 1, cancel_timeout: 0.5 });
    const storage = backendOf(postgresStorage(sql));
    await sql`select 1`;
    // Set only now, because it also limits the time to connect.
    Object.assign(sql.options, { query_timeout: 0.5 });
    proxy.silence();
    await assert.rejects(storage.queries(monitorQueries).health(), DatabaseUnreachable);
    await sql.end({ timeout: 0 });
  });
});
