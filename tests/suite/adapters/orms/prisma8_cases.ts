import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { defineConfig } from "@prisma/orm-postgres/config";
import { createPostgresControlClient } from "@prisma/orm-postgres/control";
import type { SqlMiddleware } from "@prisma/orm-postgres/family-runtime";
import postgres, { type PostgresOptionsBase, type PostgresTransactionContext } from "@prisma/orm-postgres/runtime";
import serverless from "@prisma/orm-postgres/serverless";
import { Client, Pool } from "pg";
import { createOutbox, deliverPending, event, fire, fireAll, joinTransaction, withTransactionType } from "@owed/outbox";
import { prismaAdapter, withOrm } from "@owed/outbox/orm";
import { postgresStorage } from "@owed/outbox/postgres";
import { freshDatabase } from "../../../support/databases.ts";
import { tcpProxy } from "../../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { contract } from "./prisma_contract.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

type Trx = PostgresTransactionContext<typeof contract>;
type Options = Pick<PostgresOptionsBase, "cursor" | "middleware" | "transactionOptions">;

const Placed = event<{ id: number }>("placed", { key: ({ id }) => `order-${id}` });
const bill = withTransactionType<Trx>().receiver(Placed, "bill", async ({ id }, ctx) => {
  const { client } = await ctx.transaction();
  await client.orm.public.Invoice.create({ id });
});

/** Silences Prisma's warning that the test databases are not signed. */
const log = { info() {}, warn() {}, error() {} };

/** An application whose Prisma client has not been used yet. */
async function application(options: Options = {}, schema = "owed") {
  const resources = new AsyncDisposableStack();
  const { url } = resources.use(await freshDatabase());
  const pool = resources.adopt(new Pool({ connectionString: url, max: 4 }), (pool) => pool.end());
  const db = resources.use(postgres({ contract, pg: pool, log, ...options }));
  const storage = postgresStorage(pool, { schema });
  const outbox = resources.use(createOutbox({ storage: withOrm(storage, prismaAdapter(db, pool)), receivers: [bill] }));
  await pool.query("create table orders (id int primary key); create table invoices (id int primary key)");
  await storage.migrate();
  return {
    url,
    pool,
    db,
    storage,
    outbox,
    async place(trx: Trx, id: number): Promise<void> {
      await trx.orm.public.Order.create({ id });
      await fire(joinTransaction(outbox, trx), Placed({ id }));
    },
    /** Delivers what is pending, and returns the ids of the invoices. */
    async billed(): Promise<number[]> {
      await deliverPending(outbox);
      return (await pool.query("select id from invoices order by id")).rows.map(({ id }) => id);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** What is particular to Prisma 8. It also runs the adapters' contract. */
export function prisma8Cases(): void {
  describe("Prisma 8's client", () => {
    it("gives the outbox's transaction the contract's types", async () => {
      await using app = await application();
      await app.outbox.transaction(async ({ client }) => {
        const order: { id: number } = await client.orm.public.Order.create({ id: 1 });
        assert.deepEqual(order, { id: 1 });
        // @ts-expect-error: this method belongs to Prisma 7.
        assert.equal(client.$queryRawUnsafe, undefined);
      });
    });

    it("binds nulls and repeated parameters in a schema whose name looks like a placeholder", async () => {
      await using app = await application({}, `it's "$1"`);
      await app.db.transaction(async (trx) => {
        const tx = joinTransaction(app.outbox, trx);
        await fire(tx, Placed({ id: 1 }), { dedupeKey: "null", serialize: true });
        await fireAll(tx, [Placed({ id: 2 }), Placed({ id: 3 })]);
      });
      const { rows } = await app.pool.query(`select dedupe_key from "it's ""$1""".events order by id`);
      assert.deepEqual(rows.map((row) => row.dedupe_key), ["null", null, null]);
      assert.deepEqual(await app.billed(), [1, 2, 3]);
    });

    it("shows middleware a payload once, as a parameter", async () => {
      const plans: { sql: string; params: readonly unknown[] }[] = [];
      const record: SqlMiddleware = { name: "record", familyId: "sql", beforeEncode: (plan) => void plans.push(plan) };
      await using app = await application({ middleware: [record] });
      await app.db.transaction((trx) => fire(joinTransaction(app.outbox, trx), Placed({ id: 1234567 })));
      const hasPayload = (text: unknown): boolean => String(text).includes(":1234567");
      assert.equal(plans.flatMap(({ params }) => params).filter(hasPayload).length, 1);
      assert.deepEqual(plans.map(({ sql }) => sql).filter(hasPayload), []);
    });

    it("works with cursors, from its first use", async () => {
      await using app = await application({ cursor: {} });
      await app.outbox.transaction(({ client }) => app.place(client, 1));
      await app.db.transaction((trx) => app.place(trx, 2));
      assert.deepEqual(await app.billed(), [1, 2]);
    });

    it("rejects the commit after a caught error, even if only the adapter has its pool", async () => {
      await using app = await application();
      const pool = new Pool({ connectionString: app.url });
      await using _pool = { [Symbol.asyncDispose]: () => pool.end() };
      // Under Deno, Prisma can hang after a cursor's statement has failed. It does so without an outbox too.
      await using db = postgres({ contract, pg: pool, log, ...!("Deno" in globalThis) && { cursor: {} } });
      const storage = withOrm(app.storage, prismaAdapter(db, pool));
      await using outbox = createOutbox({ storage, receivers: [bill] });
      const committing = db.transaction(async (trx) => {
        await trx.orm.public.Order.create({ id: 1 });
        await fire(joinTransaction(outbox, trx), Placed({ id: 1 }));
        await trx.orm.public.Order.create({ id: 1 }).catch(() => {});
      });
      await assert.rejects(committing, ({ cause }: Error) => /a statement in it had failed/.test(String(cause)));
      assert.deepEqual(await app.billed(), []);
    });

    it("serves a first query that arrives behind a poolful of the outbox's transactions", async () => {
      await using app = await application();
      const ids = [1, 2, 3, 4, 5, 6];
      const held = await Promise.all(Array.from({ length: app.pool.options.max }, () => app.pool.connect()));
      const placing = ids.map((id) => app.outbox.transaction(({ client }) => app.place(client, id)));
      await waitFor(() => app.pool.waitingCount > 0, { what: "a request for a connection" });
      const reading = app.db.transaction((trx) => trx.orm.public.Order.first());
      await takeTime(20); // lets Prisma join the pool's queue
      for (const connection of held) connection.release();
      await Promise.all([...placing, reading]);
      assert.deepEqual(await app.billed(), ids);
    });

    it("does not deadlock a pool that stays busy for long at its first use", async () => {
      await using app = await application();
      const ids = [1, 2, 3, 4, 5, 6];
      const held = await Promise.all(Array.from({ length: app.pool.options.max }, () => app.pool.connect()));
      const placing = ids.map((id) => app.outbox.transaction(({ client }) => app.place(client, id)));
      await waitFor(() => app.pool.waitingCount > ids.length, { what: "the end of the first wait for Prisma" });
      for (const connection of held) connection.release();
      await Promise.all(placing);
      assert.deepEqual(await app.billed(), ids);
    });

    it("reports an outage at its first use, and recovers", async () => {
      await using app = await application();
      await using resources = new AsyncDisposableStack();
      const proxy = resources.use(await tcpProxy(app.url));
      const pool = resources.adopt(new Pool({ connectionString: proxy.url }), (pool) => pool.end());
      const db = resources.use(postgres({ contract, pg: pool, log, cursor: {} }));
      const storage = withOrm(postgresStorage(pool), prismaAdapter(db, pool));
      const outbox = resources.use(createOutbox({ storage, receivers: [bill] }));
      const place = (id: number) => outbox.transaction((tx) => fire(tx, Placed({ id })));

      proxy.refuse();
      await assert.rejects(place(1), { name: "DatabaseUnreachable", message: /no connection to the database/ });
      proxy.heal();
      proxy.loseAnswerTo(/DateStyle|pg_class/, "cut");
      await place(2);
      assert.deepEqual(await app.billed(), [2]);
    });

    it("holds no connection and spends no attempt while its first query hangs", async () => {
      await using app = await application();
      await app.db.transaction((trx) => app.place(trx, 1));
      const hung = Promise.withResolvers<void>();
      const db = { ...app.db, connect: () => hung.promise.then(() => app.db.connect()) };
      const storage = withOrm(app.storage, prismaAdapter(db, app.pool));
      await using outbox = createOutbox({ storage, receivers: [bill] });
      await Promise.all([
        assert.rejects(outbox.transaction(() => {}), { name: "DatabaseUnreachable", message: /Prisma's first query/ }),
        deliverPending(outbox, { limit: 1 }),
      ]);
      assert.equal(app.pool.idleCount, app.pool.totalCount);
      assert.deepEqual((await backendOf(storage).findDeliveries({})).map(({ attempts }) => attempts), [0]);
      hung.resolve();
      await outbox.transaction(({ client }) => app.place(client, 2));
    });

    it("keeps receiving after a connection has failed Prisma's liveness check", async () => {
      await using app = await application();
      let releasedAt = 0;
      app.pool.on("release", () => releasedAt = performance.now());
      await app.db.transaction((trx) => app.place(trx, 1));
      // Prisma checks only a connection that has been idle for a second. The outbox polls for the commit in the
      // background, which restarts that time.
      await waitFor(() => app.pool.idleCount === app.pool.totalCount && performance.now() - releasedAt > 1100, {
        what: "every connection to be idle for a second",
      });
      const evictions: string[] = [];
      app.pool.on("release", (error) => error && evictions.push(error.message));
      app.pool.once("acquire", (client) => client.connection.stream.destroy());
      await app.db.transaction((trx) => app.place(trx, 2));
      assert.match(evictions.join(), /failed its liveness check/);
      const released: unknown[] = [];
      app.pool.on("release", (_error, client) => released.push(client));
      assert.deepEqual(await app.billed(), [1, 2]);
      assert.deepEqual(released.filter((client) => !(client instanceof Client)), []);
    });

    it("applies its timeout to its own transactions, and not to the outbox's", async () => {
      await using app = await application({ transactionOptions: { timeout: 1 } });
      const fireLate = async (trx: Trx, id: number): Promise<void> => {
        await takeTime(20);
        await fire(joinTransaction(app.outbox, trx), Placed({ id }));
      };
      await app.outbox.transaction(({ client }) => fireLate(client, 1));
      let late: Promise<void> | undefined;
      await assert.rejects(app.db.transaction((trx) => late = fireLate(trx, 2)), {
        code: "RUNTIME.TRANSACTION_TIMEOUT",
      });
      await assert.rejects(late!, { code: "RUNTIME.TRANSACTION_CLOSED" });
      assert.deepEqual(await app.billed(), [1]);
    });

    it("refuses the outer transaction and fire(outbox) inside a nested transaction", async () => {
      await using app = await application();
      await app.outbox.joining((join) =>
        app.db.transaction(async (trx) => {
          const outer = join(trx);
          await trx.transaction(async () => {
            await assert.rejects(fire(app.outbox, Placed({ id: 1 })), /joined transaction is open/);
            await assert.rejects(fire(outer, Placed({ id: 2 })), { code: "RUNTIME.TRANSACTION_SUSPENDED" });
          });
        })
      );
      assert.deepEqual(await app.billed(), []);
    });

    it("keeps Prisma's error and its SQLSTATE when a fire must be retried", async () => {
      await using app = await application();
      const conflicting = app.db.transaction(async (trx) => {
        await trx.orm.public.Order.create({ id: 1 });
        await app.outbox.transaction((tx) => fire(tx, Placed({ id: 1 }), { dedupeKey: "one" }));
        await fire(joinTransaction(app.outbox, trx), Placed({ id: 1 }), { dedupeKey: "one" });
      }, { isolationLevel: "RepeatableRead" });
      await assert.rejects(conflicting, { name: "SqlQueryError", sqlState: "40001" });
    });

    it("reports missing migrations", async () => {
      await using app = await application();
      await using outbox = createOutbox({
        storage: postgresStorage(app.pool, { schema: "absent" }),
        receivers: [],
        events: [Placed],
      });
      const firing = app.db.transaction((trx) => fire(joinTransaction(outbox, trx), Placed({ id: 1 })));
      await assert.rejects(firing, { name: "MigrationsMissing" });
    });

    it("can only fire if it was created from a URL", async () => {
      await using app = await application();
      await using db = postgres({ contract, url: app.url, log });
      await db.transaction((trx) => app.place(trx, 1));
      assert.deepEqual(await app.billed(), [1]);
      assert.throws(() => prismaAdapter(db, undefined!), /a client with a url.*can only fire/);
      const storage = withOrm(app.storage, prismaAdapter(db, app.pool));
      await assert.rejects(
        backendOf(storage).transaction(() => Promise.resolve()),
        /give Prisma and its adapter the same pool/,
      );
    });

    it("can only fire if it is serverless", async () => {
      await using app = await application();
      await using db = await serverless({ contract, log }).connect({ url: app.url });
      await db.transaction((trx) => app.place(trx, 1));
      assert.deepEqual(await app.billed(), [1]);
      assert.throws(() => joinTransaction(app.outbox, db), /not an open transaction; pass what db.transaction\(\)/);
      assert.throws(() => prismaAdapter(db, app.pool), /a serverless one, can only fire/);
    });

    it("is refused on SQLite", async () => {
      await using app = await application();
      // The members of a transaction of @prisma/orm-sqlite, whose prerelease needs other versions of Prisma's packages.
      const trx = { orm: {}, sql: {}, enums: {}, invalidated: false, query() {}, execute() {} };
      assert.throws(() => joinTransaction(app.outbox, trx), /only @prisma\/orm-postgres is supported/);
    });

    it("leaves the outbox's schema alone in a migration that drops unknown tables", async () => {
      await using app = await application();
      await using resources = new AsyncDisposableStack();
      const cwd = resources.adopt(
        mkdtempSync(join(tmpdir(), "owed-prisma-")),
        (path) => rmSync(path, { recursive: true }),
      );
      const control = resources.adopt(createPostgresControlClient({ connection: app.url }), (client) => client.close());
      await app.db.transaction((trx) => app.place(trx, 1));
      await app.pool.query("alter table invoices rename to unknown; alter index invoices_pkey rename to unknown_pkey");
      const { source } = defineConfig({ contract: join(import.meta.dirname!, "prisma_contract.ts") }).contract!;
      const emitted = await control.emit({
        contractConfig: {
          source,
          output: join(cwd, "contract.json"),
          typesModule: "@prisma/orm-postgres/contract-types",
        },
      });
      const result = await control.dbUpdate({
        contract: JSON.parse(emitted.assertOk().contractJson),
        mode: "apply",
        acceptDataLoss: true,
        migrationsDir: cwd,
        invocation: { cwd, configPath: undefined, dbGiven: true },
        answerQuestions: () => Promise.resolve([]),
      });
      assert.ok(result.ok, JSON.stringify(result));
      assert.deepEqual((await app.pool.query("select to_regclass('unknown') as found")).rows, [{ found: null }]);
      assert.deepEqual(await backendOf(app.storage).pendingMigrations(), []);
      assert.deepEqual(await app.billed(), [1]);
    });
  });
}
