import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pool } from "pg";
import { createOutbox, event, fire, joinTransaction } from "../../../mod.ts";
import { lendThrough, prismaAdapter, withOrm } from "../../../src/adapters/mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { startProcess } from "../../support/processes.ts";
import { ormsFolder } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number }>("placed");

/** What ORMs need before they work on MySQL, and the errors that say so. */
export function mysqlSetup(): void {
  describe("setting up an ORM on MySQL", () => {
    it("asks for Kysely's pool, and then joins without an adapter", async () => {
      await using database = await freshMysqlDatabase();
      const { db, pool } = await (await import(`${ormsFolder}mysql_fixtures.ts`)).plainKysely(database.url);
      await using _ = { [Symbol.asyncDispose]: () => db.destroy() };
      await using outbox = createOutbox({ storage: mysqlStorage(database.pool), events: [Placed], receivers: [] });
      await outbox.storage.migrate();
      const place = () =>
        db.transaction().execute((trx: unknown) => fire(joinTransaction(outbox, trx), Placed({ id: 1 })));
      await assert.rejects(place(), { name: "TypeError", message: /kyselyAdapter\(db, pool\).*lendThrough\(pool\)/ });
      lendThrough(pool.promise());
      await place();
      assert.equal((await backendOf(outbox.storage).findEvents({})).length, 1);
    });

    it("refuses a connection in place of the pool", async () => {
      await using database = await freshMysqlDatabase();
      await using connection = await database.pool.getConnection();
      assert.throws(() => lendThrough(connection), /pass the pg Pool or mysql2 pool/);
    });

    it("refuses Prisma", async () => {
      await using database = await freshMysqlDatabase();
      await using outbox = createOutbox({ storage: mysqlStorage(database.pool), events: [Placed], receivers: [] });
      await outbox.storage.migrate();
      const prisma = { $transaction: () => Promise.resolve() };
      const trx = { $queryRawUnsafe: () => Promise.resolve([]) };
      const refusal = { name: "TypeError", message: /Cannot use Prisma on MySQL/ };
      assert.throws(() => prismaAdapter(prisma, database.pool as unknown as Pool), refusal);
      await assert.rejects(outbox.joining((join) => fire(join(trx), Placed({ id: 1 }))), refusal);
    });

    it("refuses Sequelize's adapter at startup if its pools were never made", async () => {
      await using database = await freshMysqlDatabase();
      const { db } = await (await import(`${ormsFolder}mysql_fixtures.ts`)).sequelizeOn(database.url);
      const { sequelizeAdapter } = await import(`${ormsFolder}generated/sequelize_adapter.ts`);
      const other = new db.constructor(database.url);
      await using _ = { [Symbol.asyncDispose]: async () => void await Promise.all([db.close(), other.close()]) };
      assert.throws(() => sequelizeAdapter(other), { name: "TypeError", message: /sequelizeMysqlPools/ });
    });

    it("refuses Sequelize's adapter on a plain pool, where it would read other times", async () => {
      await using database = await freshMysqlDatabase();
      const { db, adapter } = await (await import(`${ormsFolder}mysql_fixtures.ts`)).sequelizeOn(database.url);
      await using _ = { [Symbol.asyncDispose]: () => db.close() };
      await using outbox = createOutbox({ storage: withOrm(mysqlStorage(database.pool), adapter), receivers: [] });
      await outbox.storage.migrate();
      await assert.rejects(outbox.transaction(() => {}), { name: "TypeError", message: /sequelizeMysqlPools/ });
    });

    for (const timezone of ["+00:00", "-03:30", "Asia/Kolkata"]) {
      it(`gives Sequelize in time zone ${timezone} the same results in the outbox's transactions as in its own`, async () => {
        await using database = await freshMysqlDatabase();
        const { sequelizeOn } = await import(`${ormsFolder}mysql_fixtures.ts`);
        const { db, storage, adapter } = await sequelizeOn(database.url, { timezone });
        await using _ = { [Symbol.asyncDispose]: () => db.close() };
        await using outbox = createOutbox({ storage: withOrm(storage, adapter), receivers: [] });
        await outbox.storage.migrate();
        const { DATE, DATEONLY, BIGINT, GEOMETRY } = db.Sequelize;
        const columns = { at: DATE, stamp: "timestamp", day: DATEONLY, total: BIGINT, place: GEOMETRY };
        const Sale = await db.define("sale", columns, { timestamps: false }).sync();
        const [at, place] = [new Date("2026-01-02T03:04:05Z"), { type: "Point", coordinates: [1, 2] }];
        const sale = { id: 1, at, stamp: at, day: "2026-01-02", total: "9007199254740993", place };
        await Sale.create(sale);

        const results = async (transaction: unknown) => {
          const [, isInserted] = await Sale.upsert(sale, { transaction });
          const [session] = await db.query("select @@time_zone as zone", { transaction, type: "SELECT" });
          return { isInserted, session, found: await Sale.findByPk(1, { transaction, raw: true }) };
        };
        const own = await db.transaction(results);
        assert.deepEqual([own.isInserted, own.found.at, own.found.total], [false, at, sale.total]);
        assert.deepEqual(await outbox.transaction(({ client }) => results(client)), own);
      });
    }

    for (const program of ["mysql", "sequelize_mysql", "typeorm_mysql"]) {
      it(`runs the guide's ${program}.ts under Deno`, { timeout: 240_000 }, async () => {
        await using database = await freshMysqlDatabase();
        for (const table of ["orders", "invoices"]) await database.query(`create table ${table} (id int primary key)`);
        await mysqlStorage(database.pool).migrate();
        const env = { DATABASE_URL: database.url };
        await using child = startProcess("run_guide.ts", { runtime: "deno", cwd: ormsFolder, args: [program], env });
        assert.equal((await child.exited).code, 0, [...child.stdout, ...child.stderr].join("\n"));
        assert.deepEqual(await database.query("select id from orders join invoices using (id)"), [{ id: 1 }]);
      });
    }
  });
}
