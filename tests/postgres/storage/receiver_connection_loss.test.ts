import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { aDelivery, anEvent, succeeded } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { takeTime, waitFor, withinHangLimit } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { version, url } = postgresUrls().at(-1)!;

describe(`a receiver whose connection is lost while it works, Postgres ${version}`, () => {
  for (const [driver, postgres] of Object.entries(postgresJsVersions)) {
    /** Opens a receiver's transaction on a session that the test can terminate. */
    const atWork = async () => {
      const stack = new AsyncDisposableStack();
      const { schema, sql: beside } = stack.use(await freshSchema(url));
      const sent: string[] = [];
      const sql = postgres(url, { max: 2, onnotice: () => {}, debug: (_, text) => void sent.push(text) });
      stack.defer(() => sql.end({ timeout: 1 }));
      const storage = backendOf(postgresStorage(sql, { schema }));
      await storage.migrate();
      const event = anEvent();
      await storage.transaction((tx) => storage.append(tx, [event], [aDelivery(event)]));
      const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];
      const [held] = await storage.claim({ worker: "worker", receivers, limit: 1 });
      const opened = (await storage.acknowledge(held!.fence, { timeoutMs: 30_000, success: succeeded }))!;
      const client = opened.tx.client as TransactionSql;
      const [session] = await client.unsafe("select pg_backend_pid() as pid");
      const isAsleep = async () =>
        (await beside`select from pg_stat_activity where pid = ${session!.pid} and wait_event = 'PgSleep'`).length > 0;
      return {
        storage,
        event,
        opened,
        client,
        sent,
        asleep: () => waitFor(isAsleep, { what: "the statement to run" }),
        end: async () => void await beside`select pg_terminate_backend(${session!.pid})`,
        [Symbol.asyncDispose]: () => stack.disposeAsync(),
      };
    };

    // Version 3 would write to a socket that is gone, which ends the process.
    it(`sends nothing more on it: ${driver}`, async () => {
      await using work = await atWork();
      const { storage, opened, client, sent } = work;
      await takeTime(150); // so that the moment of the success would be written once more
      await work.end();
      const isRefused = () => {
        try {
          client.json({});
          return Promise.resolve(false);
        } catch {
          return Promise.resolve(true);
        }
      };
      await waitFor(isRefused, { what: "the loss to be known" });
      sent.length = 0;
      await assert.rejects(opened.finish(succeeded), { name: "DatabaseUnreachable" });
      assert.deepEqual(sent, []);
      const [row] = await backendOf(storage).findDeliveries({ eventId: work.event.id });
      assert.equal(row?.status, "claimed");
    });

    it(`has its open savepoint rejected: ${driver}`, async () => {
      await using work = await atWork();
      const entered = Promise.withResolvers<void>();
      const savepoint = work.client.savepoint(() => new Promise(() => entered.resolve()));
      await entered.promise;
      await work.end();
      await assert.rejects(withinHangLimit(savepoint), { code: /^(57P01|CONNECTION_CLOSED)$/ });
    });

    // Version 3 never settles its queued statements.
    it(`has every in-flight statement settled: ${driver}`, async () => {
      await using work = await atWork();
      const { storage, opened, client } = work;
      const late = anEvent();
      const all = Promise.allSettled([
        client.unsafe("select pg_sleep($1)", [60]),
        client.unsafe("select 1"),
        client`select ${2}::int`,
        backendOf(storage).append(opened.tx, [late], [aDelivery(late)]),
      ]);
      await work.asleep();
      await work.end();
      assert.deepEqual((await all).slice(0, 3).map(({ status }) => status), ["rejected", "rejected", "rejected"]);
      await assert.rejects(opened.finish(succeeded), { name: "DatabaseUnreachable" });
    });

    it(`finishes despite an unawaited statement: ${driver}`, async () => {
      await using work = await atWork();
      work.client.unsafe("select pg_sleep($1)", [60]).execute();
      await work.asleep();
      const finished = assert.rejects(work.opened.finish(succeeded), { name: "DatabaseUnreachable" });
      await takeTime(20); // so that the commit and what confirms it are under way
      await work.end();
      await finished;
    });
  }
});
