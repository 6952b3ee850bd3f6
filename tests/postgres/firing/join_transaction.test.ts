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
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { freshSchema, postgresUrls, temporaryFile } from "../../support/databases.ts";
import { startHrana } from "../../support/hrana_server.ts";
import { startProcess } from "../../support/processes.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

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

async function placeHoldingClient(app: Awaited<ReturnType<typeof application>>, id: number, end: string) {
  const client = await app.pool.connect();
  await app.outbox.joining(async (join) => {
    await client.query("begin");
    await fire(join(client), Placed({ id }));
    await client.query(end);
  }).finally(() => client.release());
}

describe("firing in a transaction that other code commits", () => {
  for (const form of ["joinTransaction", "joining"]) {
    it(`serves 50 requests on one connection with ${form}, and counts only commits`, async () => {
      await using app = await application(1);
      const health = patientHealthApp(app.outbox);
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

  for (const max of [1, 2]) {
    it(`serves 50 requests that keep their client until joining returns, on a pool of ${max}`, async () => {
      await using app = await application(max);
      const ids = Array.from({ length: 50 }, (_, id) => id);
      await Promise.all(ids.map((id) => placeHoldingClient(app, id, id % 2 ? "commit" : "rollback")));
      await app.outbox.close();
      assert.deepEqual(app.ran.toSorted((a, b) => a - b), ids.filter((id) => id % 2));
    });
  }

  it("awaits receivers in joining if the caller's client leaves a connection to spare", async () => {
    await using app = await application(2);
    await placeHoldingClient(app, 1, "commit");
    assert.deepEqual(app.ran, [1]);
  });

  it("runs a transaction's receivers together, even if it fires during a poll", async () => {
    await using app = await application(1);
    const lookups: (number | undefined)[] = [];
    const findEvents = backendOf(app.storage).findEvents.bind(app.storage);
    backendOf(app.storage).findEvents = (filter) => (lookups.push(filter.ids?.length), findEvents(filter));
    await app.request(async (client) => {
      await app.place(1)(client);
      await waitFor(() => app.pool.waitingCount > 0, { what: "a poll" });
      await app.place(2)(client);
    });
    await app.outbox.close();
    assert.deepEqual({ lookups, ran: app.ran }, { lookups: [2], ran: [1, 2] });
  });

  it("wakes the relays without a lookup if no receiver depends on the commit", async () => {
    await using app = await application(1);
    const calls: string[] = [];
    backendOf(app.storage).findEvents = () => (calls.push("lookup"), Promise.resolve([]));
    backendOf(app.storage).wake = () => (calls.push("wake"), Promise.resolve());
    const outbox = app.use(createOutbox({ storage: app.storage, receivers: [receiver(Placed, "bill", () => {})] }));
    await app.request((client) => fire(joinTransaction(outbox, client), Placed({ id: 1 })));
    await outbox.close();
    assert.deepEqual(calls, ["wake"]);
  });

  it("finishes at close what a receiver fires in its own transaction", async () => {
    await using app = await application(2, (id): unknown => id < 3 && app.request(app.place(id + 1)));
    await app.request(app.place(1));
    await app.outbox.close();
    assert.deepEqual(app.ran.toSorted(), [1, 2, 3]);
  });

  it("finishes committed work in drainOutbox", async () => {
    await using app = await application(1);
    await app.request(app.place(1));
    await drainOutbox(app.outbox);
    assert.deepEqual(app.ran, [1]);
  });

  it("warns and exits if the pool is ended before the outbox is closed", async () => {
    await using app = await application(1);
    await using script = startProcess(new URL("./ends_pool_first.ts", import.meta.url), {
      args: [postgresUrls().at(-1)!.url, app.schema],
    });
    await script.exited;
    assert.match(script.stdout.join(), /whether 1 events were committed .*call outbox\.close\(\) before/);
  });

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

  for (const error of [new DatabaseUnreachable("find events", "test", new Error("down")), new Error("cancelled")]) {
    it(`retries the lookup after ${error.name}`, async () => {
      await using app = await application(1);
      const { findEvents } = backendOf(app.storage);
      backendOf(app.storage).findEvents = () => {
        backendOf(app.storage).findEvents = findEvents;
        return Promise.reject(error);
      };
      await app.request(app.place(1));
      await app.until(1);
      assert.equal(backendOf(app.storage).findEvents, findEvents);
    });
  }

  it("joins a connection again after its first join was of the outbox's own transaction", async () => {
    await using app = await application(1);
    await app.outbox.transaction((tx) => app.outbox.joining((join) => fire(join(tx.client), Placed({ id: 1 }))));
    await app.request(app.place(2));
    await app.until(2);
    assert.deepEqual(app.ran, [1, 2]);
  });

  it("writes nothing for a late fire, even in the connection's next transaction", async () => {
    await using app = await application(1);
    const ended = await app.request((client) => Promise.resolve(joinTransaction(app.outbox, client)));
    await app.request(() => assert.rejects(fire(ended, Placed({ id: 1 })), /has ended/));
    assert.deepEqual(await backendOf(app.storage).findEvents({}), []);
  });
});
