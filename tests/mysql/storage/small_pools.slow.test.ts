import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool, type PoolConnection, type PoolOptions } from "mysql2/promise";
import { createOutbox, event, fire, type Receiver, receiver } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { range } from "../../suite/storage/samples.ts";
import { describeSharedPool, TENANTS } from "../../suite/storage/shared_pool.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ n: number }>("orders.placed", { key: ({ n }) => String(n) });

async function open(options: PoolOptions, receivers: Receiver[] = []) {
  const db = await freshMysqlDatabase();
  const pool = createPool({ uri: db.url, ...options });
  const outbox = createOutbox({ storage: mysqlStorage(pool), receivers });
  await outbox.storage.migrate();
  const close = async () => {
    await outbox.close();
    await pool.end();
    await db[Symbol.asyncDispose]();
  };
  return { db, pool, outbox, [Symbol.asyncDispose]: close };
}

describeSharedPool("mysql2", async (stack, connectionLimit) => {
  const db = stack.use(await freshMysqlDatabase());
  const pool = stack.adopt(createPool({ uri: db.url, connectionLimit }), (pool) => pool.end());
  return range(TENANTS).map((n) => backendOf(mysqlStorage(pool, { prefix: `tenant${n}_` })));
});

describe("a MySQL pool with no connection to spare", () => {
  it("makes an ordered receiver's first claim in the caller's transaction", async () => {
    await using app = await open({ connectionLimit: 1 }, [receiver(Placed, "sync", () => {}, { ordered: true })]);
    await app.outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
    const { storage } = app.outbox;
    const receivers = [{ key: "sync", leaseMs: 60_000, blocksOnDead: false }];
    const { rows } = await backendOf(storage).transaction((tx) =>
      backendOf(storage).claimOrdered({ worker: "test", receivers, limit: 1, window: 10 }, tx)
    );
    assert.equal(rows.length, 1);
  });

  it("runs on-commit receivers once the application releases a joined connection", async () => {
    const seen: number[] = [];
    const notify = receiver(Placed, "notify", ({ n }) => void seen.push(n), { mode: "on-commit" });
    await using app = await open({ connectionLimit: 1 }, [notify]);
    const connection = await app.pool.getConnection();
    const joined = await app.outbox.joining(async (join) => {
      await connection.beginTransaction();
      await fire(join(connection), Placed({ n: 1 }));
      const joined = backendOf(app.outbox.storage).join(connection);
      await connection.commit();
      return joined;
    });
    assert.equal(joined.holdsFullPool, true);
    connection.release();
    await waitFor(() => seen.length === 1, { what: "the on-commit receiver" });

    using _nextUser = await app.pool.getConnection().then((next) => ({ [Symbol.dispose]: () => next.release() }));
    assert.equal(joined.holdsFullPool, false);
  });

  it("reports a refusal to queue as an outage, which uses no attempt", async () => {
    await using app = await open({ connectionLimit: 1, waitForConnections: false });
    const taken = await app.pool.getConnection();
    const opening = backendOf(app.outbox.storage).acknowledge({ id: "1", claimedBy: "test", claimedAt: 1n }, {
      timeoutMs: 1000,
    });
    await assert.rejects(opening.finally(() => taken.release()), {
      name: "DatabaseUnreachable",
      message: /set waitForConnections/,
    });
  });

  it("never hands on a connection whose hung session it is about to kill", async () => {
    await using app = await open({ connectionLimit: 2 }, [receiver(Placed, "book", () => {})]);
    await app.outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
    const { storage } = app.outbox;
    const [row] = await backendOf(storage).claim({
      worker: "test",
      receivers: [{ key: "book", leaseMs: 60_000 }],
      limit: 1,
    });
    const acknowledgement = (await backendOf(storage).acknowledge(row!.fence, { timeoutMs: 60_000 }))!;
    const blocker = await app.pool.getConnection();
    await blocker.query("do get_lock(database(), 0)");
    const client = acknowledgement.tx.client as PoolConnection;
    const hung = client.query("do get_lock(database(), 60)").catch(() => {});

    // The kill has to get a connection from the full pool, while the hung statement could still end.
    const { pool } = app.pool;
    const onRequest = () => void blocker.query("do release_lock(database())");
    pool.once("enqueue", onRequest);
    await acknowledgement.abandon();
    pool.off("enqueue", onRequest);
    await hung;
    const next = await app.pool.getConnection();
    for (const connection of [blocker, next]) connection.release();
    assert.notEqual(next.threadId, client.threadId);
  });
});
