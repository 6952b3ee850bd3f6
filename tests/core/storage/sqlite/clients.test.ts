import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Client, createClient, type Transaction } from "@libsql/client";
import { createOutbox, event, fire as fireEvent, joinTransaction } from "../../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { type Backend, backendOf } from "../../../../src/storage/contract/backend.ts";
import { claim, count, fire, GivenFile } from "./given.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** A proxy that looks each method up when it is called, as instrumentation may. */
function forwardingTo(client: Client): Client {
  return new Proxy(client, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function"
        ? (...args: unknown[]) => Reflect.get(target, name).apply(target, args)
        : value;
    },
  });
}

describe("libSQL: clients", () => {
  it("the transaction's type is the driver's", async () => {
    const storage: Backend<Transaction> = backendOf(libsqlStorage(createClient({ url: ":memory:" })));
    const rows = await storage.transaction(async ({ client }) => (await client.execute("select 1 as one")).rows);
    assert.equal(rows[0]!.one, 1);
    await storage.close();
  });

  it("a first joined transaction in memory is told to migrate first, and the storage then works", async () => {
    const client = createClient({ url: ":memory:" });
    const Placed = event<null>("orders.placed");
    const outbox = createOutbox({ storage: libsqlStorage(client), receivers: [], events: [Placed] });
    const place = async (): Promise<void> => {
      const trx = await client.transaction("write");
      try {
        await fireEvent(joinTransaction(outbox, trx), Placed(null));
        await trx.commit();
      } finally {
        trx.close();
      }
    };
    await assert.rejects(
      place(),
      /at :memory:.*await storage\.migrate\(\) before you open your own first transaction$/,
    );
    await outbox.storage.migrate();
    await place();
    assert.equal((await client.execute("select id from owed_events")).rows.length, 1);
    await outbox.close();
    client.close();
  });

  it("every integer mode gives the same records", async () => {
    await using given = await GivenFile.migrated();
    await given.client().execute("insert into sqlite_sequence values ('owed_deliveries', 9007199254740993)");
    const seen: unknown[] = [];
    for (const intMode of ["number", "bigint", "string"] as const) {
      const client = createClient({ url: given.file.url, intMode });
      const storage = backendOf(libsqlStorage(client));
      if (intMode === "number") await fire(storage);
      const [row] = await storage.findDeliveries({});
      const [held] = await claim(storage);
      assert.equal(held!.fence.id, "9007199254740994");
      await storage.settle([{ fence: held!.fence, settlement: { kind: "released" } }]);
      seen.push(
        { ...row, claimedAt: null, claimedBy: null },
        await storage.queries(monitorQueries).health(),
        await storage.nextDue(["stock.reserve"]),
      );
      await storage.close();
      client.close();
    }
    assert.deepEqual(seen.slice(0, 3), seen.slice(3, 6));
    assert.deepEqual(seen.slice(0, 3), seen.slice(6));
  });

  it("a factory is called at first use, and its client closed with the storage", async () => {
    await using given = await GivenFile.migrated();
    const made: ReturnType<typeof createClient>[] = [];
    const storage = backendOf(libsqlStorage(() => {
      made.push(createClient({ url: given.file.url }));
      return made.at(-1)!;
    }));
    assert.equal(made.length, 0);
    await fire(storage);
    await storage.queries(monitorQueries).health();
    assert.equal(made.length, 1);
    await storage.close();
    assert.equal(made[0]!.closed, true);
  });

  it("a database in memory migrates itself, and runs one receiver at a time; a file does neither", async () => {
    await using given = new GivenFile();
    const client = createClient({ url: ":memory:" });
    const [memory, file] = [libsqlStorage(client), given.storage()];
    await fire(backendOf(memory));
    assert.deepEqual(await backendOf(memory).pendingMigrations(), []);
    assert.equal(backendOf(memory).capabilities.maxConcurrency, 1);
    assert.equal((await file.pendingMigrations()).length, file.migrations.length);
    assert.ok(file.capabilities.maxConcurrency > 1_000);
    await memory.close();
    assert.equal(client.closed, false, "the caller's client stays open");
    client.close();
  });

  it("rejects an invalid client or factory", async () => {
    const refusal = /Cannot use this as a libSQL client: expected what createClient\(\) returns/;
    assert.throws(() => libsqlStorage({} as never), refusal);
    assert.throws(() => libsqlStorage(undefined as never), /got undefined. If you passed db.\$client/);
    await assert.rejects(backendOf(libsqlStorage((() => ({})) as never)).queries(monitorQueries).health(), refusal);
  });

  const setups: Record<string, (connect: () => Client) => { own: Client; storage: Backend }> = {
    "a plain client": (connect) => {
      const own = connect();
      return { own, storage: backendOf(libsqlStorage(own)) };
    },
    "a plain client that a factory returns": (connect) => {
      const own = connect();
      return { own, storage: backendOf(libsqlStorage(() => own)) };
    },
    "a plain client whose queued wrapper the storage has": (connect) => {
      const own = connect();
      return { own, storage: backendOf(libsqlStorage(queuedClient(own))) };
    },
    "a second client that is queued": (connect) => ({
      own: queuedClient(connect()),
      storage: backendOf(libsqlStorage(connect)),
    }),
    "a proxy that is queued": (connect) => {
      const own = queuedClient(forwardingTo(connect()));
      return { own, storage: backendOf(libsqlStorage(own)) };
    },
  };
  for (const [name, setUp] of Object.entries(setups)) {
    it(`loses no write that overlaps a transaction, through ${name}`, async () => {
      await using given = new GivenFile();
      const { own, storage } = setUp(() => given.client());
      await own.execute("create table visits (n integer)");
      const visit = () => own.execute("insert into visits values (1)");
      const opened = Promise.withResolvers<void>();
      await Promise.all([
        opened.promise.then(visit),
        storage.transaction(async () => {
          opened.resolve();
          await takeTime(20);
        }),
      ]);
      await Promise.all([visit(), visit()]);
      await storage.close();
      assert.equal(await count(given.client(), "visits"), 3);
    });
  }

  it("refuses a file's client that it cannot queue", async () => {
    await using given = new GivenFile();
    for (const client of [forwardingTo(given.client()), Object.preventExtensions(given.client())]) {
      await assert.rejects(given.storage(client).migrate(), /test\.db: it is frozen or a proxy, .* queuedClient\(\)/);
    }
  });

  it("in memory, a write on the client inside the storage's transaction fails with its cause", async () => {
    const client = createClient({ url: ":memory:" });
    const storage = backendOf(libsqlStorage(client));
    await assert.rejects(storage.transaction(() => client.execute("create table notes (note)")), {
      code: "TRANSACTION_ACTIVE",
    });
    await storage.close();
    client.close();
  });

  it("a file is in write-ahead mode from the first use", async () => {
    await using given = new GivenFile();
    await given.storage().pendingMigrations();
    const { rows } = await given.client().execute("pragma journal_mode");
    assert.equal(rows[0]!.journal_mode, "wal");
  });
});
