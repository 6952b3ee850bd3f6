import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { createOutbox, deliverPending, type DeliveryContext, event, fire, receiver } from "../../../mod.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type BunSql, newBunSql } from "../../support/bun_sql.ts";
import { freshSchema, postgresUrls, temporaryFile } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;
const Placed = event<Record<string, never>>("orders.placed");
const INSERT = "insert into orders values (1)";

type Write = (sql: BunSql) => unknown;

/** An outbox on one shared connection, with a receiver that runs `receive` in its transaction. */
async function openShop(receive: Write = () => {}) {
  const database = await freshSchema(url);
  const { schema } = database;
  const sql = newBunSql(url, { max: 1, connection: { search_path: schema } });
  const book = receiver(Placed, "book", async (_, ctx: DeliveryContext<BunSql>) => {
    await receive((await ctx.transaction()).client);
  });
  const outbox = createOutbox({ storage: postgresStorage(sql, { schema }), receivers: [book] });
  await outbox.storage.migrate();
  await sql`create table orders (id int)`;
  return {
    sql,
    outbox,
    place: (write: Write) =>
      outbox.transaction(async (tx) => {
        await write(tx.client);
        await fire(tx, Placed({}));
      }),
    counts: async () => ({
      orders: (await database.sql.unsafe(`select from ${schema}.orders`)).length,
      events: (await database.sql.unsafe(`select from ${schema}.events`)).length,
    }),
    async [Symbol.asyncDispose]() {
      await outbox.close();
      await sql.close();
      await database[Symbol.asyncDispose]();
    },
  };
}

describe("Bun.sql transactions", () => {
  const forgotten: Record<string, Write> = {
    "template": (sql) => void sql`insert into orders values (${1})`,
    "unsafe()": (sql) => void sql.unsafe(INSERT),
    "values()": (sql) => void sql.unsafe(INSERT).values(),
    "write in a savepoint": (sql) => sql.savepoint((inner) => void inner.unsafe(INSERT)),
  };
  for (const [name, write] of Object.entries(forgotten)) {
    it(`an unawaited ${name} prevents the commit of an event and of a receiver's success`, async () => {
      await using shop = await openShop(write);
      await assert.rejects(shop.place(write), /"insert into orders" has not run/);
      assert.deepEqual(await shop.counts(), { orders: 0, events: 0 });
      await shop.place(() => {});
      await deliverPending(shop.outbox);
      const [delivery] = await backendOf(shop.outbox.storage).findDeliveries({});
      assert.notEqual(delivery!.status, "succeeded");
      assert.match(String(delivery!.lastError), /has not run/);
    });
  }

  it("commit started queries, fragments, helpers and files", async () => {
    await using shop = await openShop();
    await using file = temporaryFile("insert.sql");
    writeFileSync(file.path, INSERT);
    await shop.place(async (sql) => {
      await sql`${sql`insert into ${sql("orders")}`} ${sql({ id: 1 })}`;
      sql`insert into orders values (${2})`.execute();
      sql.file(file.path).execute();
    });
    assert.deepEqual(await shop.counts(), { orders: 3, events: 1 });
  });

  it("reject when a statement's failure was swallowed", async () => {
    await using shop = await openShop();
    const committing = shop.outbox.transaction(async (tx) => {
      await fire(tx, Placed({}));
      tx.client`select 1 / 0`.catch(() => {});
    });
    await assert.rejects(committing, { name: "Uncommitted" });
    assert.deepEqual(await shop.counts(), { orders: 0, events: 0 });
  });

  it("reject when the event's insert fails, even if Bun does not report the rollback", async () => {
    await using shop = await openShop();
    const reserve = shop.sql.reserve.bind(shop.sql);
    shop.sql.reserve = async () => {
      const connection = await reserve();
      const begin = connection.begin.bind(connection);
      return Object.assign(connection, {
        begin: (options: string, work: Write) =>
          begin(options, work).catch((error) => {
            if (error.code !== "ERR_POSTGRES_COMMIT_ROLLED_BACK") throw error;
          }),
      });
    };
    await shop.sql.unsafe("alter table events add check (name <> 'orders.placed')");
    await assert.rejects(shop.place((sql) => sql.unsafe(INSERT)), /check constraint/);
    assert.deepEqual(await shop.counts(), { orders: 0, events: 0 });
  });

  it("that were joined refuse a ROLLBACK sent through unsafe()", async () => {
    await using shop = await openShop();
    const joining = shop.outbox.joining((join) =>
      shop.sql.begin(async (sql) => {
        await fire(join(sql), Placed({}));
        await sql.unsafe("rollback");
        await sql.unsafe(INSERT);
      })
    );
    await assert.rejects(joining, /Cannot run "rollback"/);
    assert.deepEqual(await shop.counts(), { orders: 0, events: 0 });
  });

  it("cannot be closed by the application", async () => {
    await using shop = await openShop();
    await assert.rejects(shop.place((sql) => sql.close()), /Cannot close this transaction/);
    await assert.rejects(shop.place((sql) => sql`rollback`), /Cannot run "rollback"/);
  });

  it("stay atomic and recover when the session drops its prepared statements", async () => {
    await using shop = await openShop();
    const place = () => shop.place((sql) => sql.unsafe(INSERT));
    await place();
    await shop.sql.unsafe("deallocate all");
    const committed = await place().then(() => 3, () => 2);
    await place();
    assert.deepEqual(await shop.counts(), { orders: committed, events: committed });
  });
});

describe("Bun.sql clients", () => {
  it("from a factory get the relay's startup options and keep their own", async () => {
    const connection = { options: "-c work_mem=7MB" };
    const connections = new Connections((options) => newBunSql(url, { ...options, connection }), null, null);
    try {
      const text = "select current_setting('enable_seqscan'), current_setting('work_mem')";
      assert.deepEqual((await connections.onRelayPool("read settings", { name: "settings", text }, []))[0], [
        "off",
        "7MB",
      ]);
    } finally {
      await connections.close();
    }
  });

  it("from a factory prepare nothing when the storage has prepare: false", async () => {
    const connections = new Connections((options) => newBunSql(url, options), false, null);
    try {
      const text = "select count(*)::int from pg_prepared_statements where $1::int = 1";
      assert.deepEqual((await connections.onRelayPool("count", { name: "count", text }, [1]))[0], [0]);
    } finally {
      await connections.close();
    }
  });

  it("have an address without the password", () => {
    const { host } = new URL(url);
    assert.equal(
      backendOf(postgresStorage(newBunSql(`postgres://app:secret@${host}/shop`))).address,
      `postgres://app@${host}/shop`,
    );
  });

  it("are rejected when they are the wrong kind of handle, or not for Postgres", async () => {
    await using shop = await openShop();
    assert.throws(() => postgresStorage(newBunSql("sqlite://:memory:")), /Bun.sql client for sqlite/);
    assert.throws(() => backendOf(shop.outbox.storage).join(shop.sql), /Cannot join this Bun.sql client/);
    await shop.sql.begin((tx) => assert.throws(() => postgresStorage(tx), /pass the SQL client itself/));
    using reserved = await shop.sql.reserve();
    assert.throws(() => postgresStorage(reserved), /pass the SQL client itself/);
  });
});
