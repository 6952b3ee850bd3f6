/** The ORMs on mysql2. Each is imported on demand, so that a child process loads only one. */
import { createPool } from "mysql2";
import type { PoolConnection } from "mysql2/promise";
import { mysqlStorage } from "@owed/outbox/mysql";
import { drizzleAdapter, knexAdapter, kyselyAdapter, typeormAdapter } from "@owed/outbox/orm";
import type { MysqlDriver } from "typeorm/driver/mysql/MysqlDriver.js";
import type { Fixture, MysqlOrmName } from "../fixture.ts";

const typed = <Trx, Client>(fixture: Fixture<Trx, Client>) => fixture;

export const fixtures = {
  async "Drizzle on mysql2"(url) {
    const { int, mysqlTable } = await import("drizzle-orm/mysql-core");
    const orders = mysqlTable("orders", { id: int() });
    const pool = createPool(url).promise();
    const db = (await import("drizzle-orm/mysql2")).drizzle({ client: pool });
    return typed({
      root: db,
      storage: mysqlStorage(db.$client),
      adapter: drizzleAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx.insert(orders).values({ id }),
      raw: (trx, text) => trx.execute(text),
      stream: (trx) => trx.select().from(orders).iterator(),
      close: () => pool.end(),
    });
  },

  async "Kysely on mysql2"(url) {
    const { CamelCasePlugin, CompiledQuery, Kysely, MysqlDialect, ParseJSONResultsPlugin, sql } = await import(
      "kysely"
    );
    const pool = createPool(url);
    const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
    const db = new Kysely<{ orders: { id: number } }>({ dialect: new MysqlDialect({ pool }), plugins });
    return typed({
      root: db,
      storage: mysqlStorage(pool),
      adapter: kyselyAdapter(db, pool),
      transaction: (work) => db.transaction().execute(work),
      // Kysely's callback transactions have no savepoint API.
      async nested(trx, work) {
        await sql`savepoint nested`.execute(trx);
        await work(trx).catch(async (error) => {
          await sql`rollback to nested`.execute(trx);
          throw error;
        });
      },
      insert: (trx, id) => trx.insertInto("orders").values({ id }).execute(),
      raw: (trx, text) => trx.executeQuery(CompiledQuery.raw(text)),
      stream: (trx) => trx.selectFrom("orders").select("id").stream(),
      close: () => pool.promise().end(),
    });
  },

  async "Knex on mysql2"(url) {
    const db = (await import("knex")).default({ client: "mysql2", connection: url });
    const pool = createPool(url).promise();
    return typed({
      root: db,
      storage: mysqlStorage(pool),
      adapter: knexAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx("orders").insert({ id }),
      raw: (trx, text) => trx.raw(text),
      stream: (trx) => trx("orders").select("id").stream(),
      close: () => Promise.all([db.destroy(), pool.end()]),
    });
  },

  async "TypeORM on mysql2"(url) {
    const { DataSource } = await import("typeorm");
    const { Order } = await import("./entities.ts");
    const db = await new DataSource({ type: "mysql", url, entities: [Order] }).initialize();
    return typed({
      root: db.manager,
      storage: mysqlStorage<PoolConnection>((db.driver as MysqlDriver).pool),
      adapter: typeormAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx.insert(Order, { id }),
      raw: (trx, text) => trx.query(text),
      stream: (trx) => trx.createQueryBuilder(Order, "one").select("one.id", "id").stream(),
      close: () => db.destroy(),
    });
  },

  async "Sequelize on mysql2"(url) {
    const { db, storage, adapter } = await sequelizeOn(url);
    const Order = db.define("order", {}, { timestamps: false });
    return typed({
      root: db,
      storage,
      adapter,
      transaction: (work) => db.transaction(work),
      nested: (transaction, work) => db.transaction({ transaction }, work),
      begin: (transaction) => db.transaction({ transaction }),
      insert: (transaction, id) => Order.create({ id }, { transaction }),
      raw: (transaction, text) => db.query(text, { transaction }),
      afterCommit: (transaction, hook) => transaction.afterCommit(hook),
      close: () => db.close(),
    });
  },
} satisfies Record<MysqlOrmName, (url: string) => Promise<unknown>>;

/** Kysely on a pool that no adapter has seen. */
export async function plainKysely(url: string) {
  const { Kysely, MysqlDialect } = await import("kysely");
  const pool = createPool(url);
  return { pool, db: new Kysely({ dialect: new MysqlDialect({ pool }) }) };
}

/** Sequelize with the guide's adapter and pools. */
export async function sequelizeOn(url: string, options: { timezone?: string } = {}) {
  const { Sequelize } = await import("sequelize");
  const { sequelizeAdapter } = await import("./generated/sequelize_adapter.ts");
  const { sequelizeMysqlPools } = await import("./generated/sequelize_mysql_pools.ts");
  const db = new Sequelize(url, { logging: false, ...options });
  return { db, storage: mysqlStorage(sequelizeMysqlPools(db)), adapter: sequelizeAdapter(db) };
}
