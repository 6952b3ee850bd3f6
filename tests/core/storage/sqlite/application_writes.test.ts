import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Client, createClient, type Transaction } from "@libsql/client";
import { createOutbox, type DeliveryContext, event, fire, receiver, runRelay } from "../../../../mod.ts";
import { LocalLibsql } from "../../../../src/storage/sqlite/drivers/libsql_local.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { range } from "../../../suite/storage/samples.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { aMessage, claim, count, fire as append, GivenFile } from "./given.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number }>("orders.placed");
const INSERT = "insert into notes values (1)";

/** Writes between the microtasks of `work`. The client has no busy timeout, so any held lock fails a write. */
async function writeDuring(client: Client, work: () => Promise<unknown>): Promise<number> {
  let isDone = false;
  let written = 0;
  await client.execute("pragma synchronous = off");
  const write = async () => {
    while (!isDone) {
      await client.execute(INSERT);
      if (++written % 100 === 0) await takeTime(0);
    }
  };
  await Promise.all([work().finally(() => isDone = true), write()]);
  return written;
}

describe("libSQL: background writes never block the application", () => {
  for (const source of ["a shared client", "a factory"]) {
    it(`with ${source}`, async () => {
      await using given = new GivenFile();
      const client = given.client();
      await client.execute("create table notes (note)");
      const storage = backendOf(libsqlStorage(source === "a factory" ? () => given.client() : client));
      let written = await writeDuring(client, () => storage.migrate());
      await append(storage, 6);
      written += await writeDuring(client, async () => {
        await storage.announce({ app: "shop", release: "1", receivers: ["stock.reserve"] });
        const rows = (await Promise.all(range(3).map(() => claim(storage, 2)))).flat();
        assert.equal(rows.length, 6);
        await storage.renew(rows.map(({ fence }) => ({ fence, leaseMs: 60_000 })));
        await storage.settle(rows.map(({ fence }) => ({ fence, settlement: { kind: "succeeded" } })));
        const asDead = { attempts: 1, maxAttempts: 1, reason: "exhausted", error: "failed" } as const;
        assert.equal(await storage.inbox.deadLetter(aMessage("a"), asDead), true);
        assert.equal(await storage.inbox.deadLetter(aMessage("a"), asDead), false);
        const lease = { worker: "a", leaseMs: 60_000, maxAttempts: 1 };
        assert.ok(await storage.transaction((tx) => storage.inbox.hold(tx, aMessage("b"), lease)));
        await storage.transaction((tx) => storage.inbox.begin(tx, aMessage("c"), 60_000, 1n));
        assert.equal(await storage.inbox.prune("billing", 0, 10), 1);
      });
      assert.equal(await count(client, "owed_dead_messages"), 1);

      let delivered = 0;
      await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => void delivered++)] });
      await outbox.transaction((tx) => Promise.all(range(100).map((id) => fire(tx, Placed({ id })))));
      const stop = new AbortController();
      written += await writeDuring(client, () =>
        Promise.all([
          runRelay(outbox, { signal: stop.signal }),
          waitFor(() => delivered === 100, { what: "all deliveries" }).finally(() => stop.abort()),
        ]));
      assert.equal(await count(given.client(), "notes"), written);
    });
  }

  it("a busy lock leaves the connection usable and its timeout unchanged", async () => {
    await using given = new GivenFile();
    const client = given.client({ timeout: 100, concurrency: 1 });
    await client.execute("create table notes (note)");
    const driver = new LocalLibsql(client);
    await driver.locate();
    const holder = await given.client().transaction("write");
    await assert.rejects(driver.batch([{ sql: INSERT, args: [] }]), { code: "SQLITE_BUSY" });
    await assert.rejects(driver.begin(), { code: "SQLITE_BUSY" });
    await holder.rollback();
    assert.equal((await client.execute("pragma busy_timeout")).rows[0]!.timeout, 100);
    await client.execute(INSERT);
    assert.equal(await count(given.client(), "notes"), 1);
  });
});

describe("libSQL: queuedClient", () => {
  for (const place of ["a file", "memory"]) {
    it(`keeps plain writes that overlap every kind of transaction, in ${place}`, async () => {
      await using given = await GivenFile.migrated();
      const client = queuedClient(place === "memory" ? createClient({ url: ":memory:" }) : given.client());
      await client.execute("create table notes (note)");
      const slowInsert = async (tx: Transaction) => {
        await tx.execute(INSERT);
        await takeTime(0);
      };
      const ownTransaction = async (more?: (tx: Transaction) => Promise<unknown>) => {
        const tx = await client.transaction("deferred");
        await slowInsert(tx);
        await more?.(tx);
        await tx.commit();
      };
      const book = receiver(Placed, "book", async (_, ctx: DeliveryContext<Transaction>) => {
        await slowInsert((await ctx.transaction()).client);
      }, { maxAttempts: 1 });
      const outbox = createOutbox({ storage: libsqlStorage(client), receivers: [book] });
      const requests = [
        () => outbox.transaction((tx) => slowInsert(tx.client).then(() => fire(tx, Placed({ id: 1 })))),
        () => outbox.joining((join) => ownTransaction((tx) => fire(join(tx), Placed({ id: 2 })))),
        () => ownTransaction(),
        () => client.execute("insert into notes values (?)", [1]),
        () => client.execute("/* select */ with one as (select 1) insert into notes select * from one"),
        () => client.batch(["select 1", INSERT]),
        () => client.executeMultiple(INSERT),
        () => client.migrate([INSERT]),
      ];
      const stop = new AbortController();
      const relay = runRelay(outbox, { signal: stop.signal });
      try {
        await Promise.all(requests.map(async (request) => {
          for (const _ of range(10)) await request();
        }));
        const reader = place === "memory" ? client : given.client();
        await waitFor(async () => await count(reader, "notes") === 100, { what: "80 requests and 20 deliveries" });
      } finally {
        stop.abort();
        await relay;
        await outbox.close();
        client.close();
      }
    });
  }

  it("reads during a transaction, and keeps a write that the transaction did not await", async () => {
    await using given = await GivenFile.migrated();
    const client = queuedClient(given.client());
    await client.execute("create table notes (note)");
    let write: Promise<unknown> | undefined;
    await given.storage(client).transaction(async () => {
      write = client.execute(INSERT);
      await takeTime(0);
      assert.equal(await count(client, "notes"), 0);
    });
    await write;
    assert.equal(await count(given.client(), "notes"), 1);
  });

  it("returns the driver's results and errors, and commits no part of a failed batch", async () => {
    await using given = new GivenFile();
    const client = queuedClient(given.client());
    assert.equal(queuedClient(client), client);
    await client.execute("pragma user_version = 7");
    await client.execute("create table notes (note unique)");
    await assert.rejects(client.batch([INSERT, INSERT]), { code: "SQLITE_CONSTRAINT", statementIndex: 1 });
    const result = await client.execute({ sql: "insert into notes values (:note)", args: { note: 1 } });
    assert.deepEqual([result.rowsAffected, result.lastInsertRowid], [1, 1n]);
    await client.execute("vacuum");
    assert.equal((await client.execute("delete from notes returning note")).rows[0]!.note, 1);
    assert.equal((await client.execute("pragma user_version")).rows[0]!.user_version, 7);
  });
});
