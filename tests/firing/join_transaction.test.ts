import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { Pool, type PoolClient } from "pg";
import {
  attributed,
  createOutbox,
  currentScope,
  DatabaseUnreachable,
  event,
  fire,
  joinTransaction,
  receiver,
} from "../../mod.ts";
import { createHealthApp } from "../../src/http/mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import { freshSchema, postgresUrls, temporaryFile } from "../support/databases.ts";
import { startHrana } from "../support/hrana_server.ts";
import { waitFor } from "../support/wait_for.ts";

const Placed = event<{ id: number }>("placed");

async function application(max: number, onCommit: (id: number) => unknown = () => {}) {
  const stack = new AsyncDisposableStack();
  const { schema, url } = stack.use(await freshSchema(postgresUrls().at(-1)!.url));
  const pool = stack.adopt(new Pool({ connectionString: url, max }), (pool) => pool.end());
  const storage = postgresStorage(pool, { schema });
  await storage.migrate();
  const ran: number[] = [];
  const notify = receiver(Placed, "notify", async ({ id }) => {
    await onCommit(id);
    ran.push(id);
  }, { mode: "on-commit" });
  const outbox = stack.use(createOutbox({ storage, receivers: [notify] }));
  const request = async <R>(work: (client: PoolClient) => Promise<R>, end = "commit") => {
    const client = await pool.connect();
    await client.query("begin");
    return await work(client).finally(() => client.query(end).finally(() => client.release()));
  };
  const place = (id: number) => (client: PoolClient) => fire(joinTransaction(outbox, client), Placed({ id }));
  const until = (id: number) => waitFor(() => ran.includes(id), { what: `the receiver of ${id}` });
  return Object.assign(stack, { outbox, storage, pool, schema, ran, request, place, until });
}

describe("firing in a transaction that other code commits", () => {
  for (const form of ["joinTransaction", "joining"]) {
    it(`serves 50 requests on one connection with ${form}, and counts only commits`, async () => {
      await using app = await application(1);
      const health = createHealthApp(app.outbox);
      const inJoining = (id: number) => (client: PoolClient) =>
        app.outbox.joining((join) => fire(join(client), Placed({ id })));
      const place = form === "joining" ? inJoining : app.place;
      const ids = Array.from({ length: 50 }, (_, id) => id);
      await Promise.all(ids.map((id) => app.request(place(id), id % 2 ? "commit" : "rollback")));
      await app.until(49);
      assert.deepEqual(app.ran, ids.filter((id) => id % 2));
      assert.match(await (await health.request("/metrics")).text(), /fired_total\{.*"placed".*\} 25$/m);
    });
  }

  it("lets neither a long transaction nor a slow receiver delay others", async () => {
    const slow = Promise.withResolvers<void>();
    await using app = await application(2, (id) => id === 2 && slow.promise);
    app.defer(slow.resolve);
    await app.request(async (client) => {
      await app.place(1)(client);
      await app.request(app.place(2));
      await app.request(app.place(3));
      await app.until(3);
    });
    await app.until(1);
    assert.deepEqual(app.ran, [3, 1]);
  });

  it("finishes committed work at close, without waiting for an open transaction", async () => {
    await using app = await application(2);
    await app.request(async (client) => {
      await app.place(1)(client);
      await app.request(app.place(2));
      await app.outbox.close();
      assert.deepEqual(app.ran, [2]);
      assert.throws(() => joinTransaction(app.outbox, client), /it was closed/);
    });
  });

  it("gives receivers the attribution, but not the framework's context", async () => {
    const framework = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    await using app = await application(1, () => seen.push([currentScope().actor, framework.getStore()]));
    for (const actor of ["a", "b"]) {
      await framework.run(actor, () => attributed({ actor }, () => app.request(app.place(1))));
    }
    await app.outbox.close();
    assert.deepEqual(seen, [["a", undefined], ["b", undefined]]);
  });

  it("waits for a COMMIT that is still on its way to a libSQL server", async () => {
    await using stack = new AsyncDisposableStack();
    const { url } = stack.use(await startHrana(stack.use(temporaryFile()).path));
    const overtaken = Promise.withResolvers<void>();
    let holdsNext = false, isHeld = false;
    const delayingFetch = async (request: Request) => {
      if (holdsNext) {
        [holdsNext, isHeld] = [false, true];
        await overtaken.promise;
      } else if (isHeld) overtaken.resolve();
      return await fetch(request);
    };
    const client = stack.adopt(createClient({ url, fetch: delayingFetch }), (client) => client.close());
    const ran: number[] = [];
    const notify = receiver(Placed, "notify", ({ id }) => void ran.push(id), { mode: "on-commit" });
    const outbox = stack.use(createOutbox({ storage: libsqlStorage(client), receivers: [notify] }));
    await outbox.storage.migrate();
    const trx = await client.transaction("write");
    await fire(joinTransaction(outbox, trx), Placed({ id: 1 }));
    holdsNext = true;
    await trx.commit();
    await outbox.close();
    assert.deepEqual(ran, [1]);
  });

  it("retries the lookup after an outage", async () => {
    await using app = await application(1);
    const { findEvents } = app.storage;
    app.storage.findEvents = () => {
      app.storage.findEvents = findEvents;
      return Promise.reject(new DatabaseUnreachable("find events", "test", new Error("down")));
    };
    await app.request(app.place(1));
    await app.until(1);
    assert.equal(app.storage.findEvents, findEvents);
  });

  it("writes nothing for a late fire, even in the connection's next transaction", async () => {
    await using app = await application(1);
    const ended = await app.request((client) => Promise.resolve(joinTransaction(app.outbox, client)));
    await app.request(() => assert.rejects(fire(ended, Placed({ id: 1 })), /has ended/));
    assert.deepEqual(await app.storage.findEvents({}), []);
  });
});
