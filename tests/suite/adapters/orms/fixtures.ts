/** Each ORM is imported on demand, so that a child process loads only one. */
import { Pool } from "pg";
import { libsqlStorage } from "@owed/outbox/libsql";
import {
  drizzleAdapter,
  type DrizzleDatabase,
  knexAdapter,
  kyselyAdapter,
  prismaAdapter,
  typeormAdapter,
} from "@owed/outbox/orm";
import { postgresStorage, type PostgresStorageOptions } from "@owed/outbox/postgres";
import type { SQL } from "drizzle-orm";
import type { PgTable } from "drizzle-orm/pg-core";
import type { Storage } from "@owed/outbox";
import { newBunSql } from "../../../support/bun_sql.ts";
import type { Fixture, MysqlOrmName, OrmName } from "../fixture.ts";

const typed = <Trx, Client>(fixture: Fixture<Trx, Client>) => fixture;

/** Drizzle's own base type for its Postgres drivers has different names in 0.45 and 1.0. */
interface DrizzleTransaction {
  transaction(work: (trx: DrizzleTransaction) => Promise<void>): Promise<unknown>;
  insert(table: PgTable): { values(row: object): unknown };
  execute(query: SQL): unknown;
}

async function drizzleOnPostgres(
  db: DrizzleDatabase<DrizzleTransaction>,
  storage: Storage,
  close: () => Promise<void>,
) {
  const { sql } = await import("drizzle-orm");
  const { integer, jsonb, pgTable } = await import("drizzle-orm/pg-core");
  const orders = pgTable("orders", { id: integer(), details: jsonb() });
  return typed({
    root: db,
    storage,
    adapter: drizzleAdapter(db),
    transaction: async (work) => await db.transaction(work),
    nested: (trx, work) => trx.transaction(work),
    insert: (trx, id, details) => trx.insert(orders).values({ id, details }),
    raw: (trx, text, values) =>
      trx.execute(
        sql.join(
          text.split(/\$\d+/).flatMap((part, i) => [
            sql.raw(part),
            ...values.slice(i, i + 1).map((value) => sql.param(value)),
          ]),
        ),
      ),
    close,
  });
}

async function kyselyOn(pool: Pool, close: () => Promise<void>, options?: PostgresStorageOptions) {
  const { CamelCasePlugin, CompiledQuery, Kysely, ParseJSONResultsPlugin, PostgresDialect, sql } = await import(
    "kysely"
  );
  const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
  const db = new Kysely<{ orders: { id: number } }>({ dialect: new PostgresDialect({ pool }), plugins });
  return typed({
    root: db,
    storage: postgresStorage(pool, options),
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
    raw: (trx, text, values) => trx.executeQuery(CompiledQuery.raw(text, values)),
    close,
  });
}

export const fixtures = {
  async "Drizzle on pg"(url, options) {
    const db = (await import("drizzle-orm/node-postgres")).drizzle(url);
    return drizzleOnPostgres(db, postgresStorage(db.$client, options), () => db.$client.end());
  },

  async "Drizzle on postgres.js"(url) {
    const { default: postgres } = await import("postgres");
    const db = (await import("drizzle-orm/postgres-js")).drizzle(url);
    return drizzleOnPostgres(db, postgresStorage((options) => postgres(url, options)), () => db.$client.end());
  },

  async "Drizzle on Bun.sql"(url) {
    const client = newBunSql(url);
    const db = (await import("drizzle-orm/bun-sql")).drizzle({ client });
    return drizzleOnPostgres(db, postgresStorage(client), () => client.end());
  },

  async "Drizzle on PGlite"() {
    const db = (await import("drizzle-orm/pglite")).drizzle();
    return drizzleOnPostgres(db, postgresStorage(db.$client), () => db.$client.close());
  },

  async "Drizzle on libSQL"(url) {
    const { integer, sqliteTable } = await import("drizzle-orm/sqlite-core");
    const orders = sqliteTable("orders", { id: integer() });
    const db = (await import("drizzle-orm/libsql")).drizzle(url);
    return typed({
      root: db,
      storage: libsqlStorage(db.$client),
      adapter: drizzleAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx.insert(orders).values({ id }),
      raw: (trx, text) => trx.run(text),
      close: () => db.$client.close(),
    });
  },

  async "Drizzle on Neon"(url) {
    const { pool, close } = (await import("./neon.ts")).neonPool(url);
    const db = (await import("drizzle-orm/neon-serverless")).drizzle({ client: pool });
    return drizzleOnPostgres(db, postgresStorage(db.$client), close);
  },

  Kysely(url, options) {
    const pool = new Pool({ connectionString: url });
    return kyselyOn(pool, () => pool.end(), options);
  },

  async "Kysely on Neon"(url) {
    const { pool, close } = (await import("./neon.ts")).neonPool(url);
    return kyselyOn(pool as unknown as Pool, close);
  },

  async "Prisma 8"(url, options) {
    const { default: postgres } = await import("@prisma/orm-postgres/runtime");
    const { contract } = await import("./prisma_contract.ts");
    const pool = new Pool({ connectionString: url });
    const db = postgres({ contract, pg: pool, verifyContractSignature: false });
    return typed({
      root: db,
      storage: postgresStorage(pool, options),
      adapter: prismaAdapter(db, pool),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx.orm.public.Order.create({ id }),
      raw(trx, text, values) {
        const fragments = text.split(/\$\d+/);
        const template = Object.assign(fragments, { raw: fragments });
        return trx.execute(trx.raw.sql(template, ...values).affectedCount().build());
      },
      close: () => db.close().then(() => pool.end()),
    });
  },

  async "Prisma 7"(url, options) {
    const { PrismaPg } = await import("@prisma/adapter-pg");
    const { PrismaClient } = await import("./generated/prisma/client.ts");
    const pool = new Pool({ connectionString: url });
    const transactionOptions = { maxWait: 60_000, timeout: 60_000 };
    const prisma = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions }).$extends({ name: "extended" });
    return typed({
      root: prisma,
      storage: postgresStorage(pool, options),
      adapter: prismaAdapter(prisma, pool),
      transaction: (work) => prisma.$transaction(work),
      nested: (trx, work) => trx.$transaction(work),
      insert: (trx, id) => trx.order.create({ data: { id } }),
      raw: (trx, text, values) => trx.$executeRawUnsafe(text, ...values),
      close: () => prisma.$disconnect().then(() => pool.end()),
    });
  },

  async Knex(url, options) {
    const db = (await import("knex")).default({ client: "pg", connection: url });
    const pool = new Pool({ connectionString: url });
    return typed({
      root: db,
      storage: postgresStorage(pool, options),
      adapter: knexAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx("orders").insert({ id }),
      raw: (trx, text, values) => trx.raw(text.replace(/\$\d+/g, "?"), values),
      close: () => Promise.all([db.destroy(), pool.end()]),
    });
  },

  async TypeORM(url, options) {
    const { DataSource } = await import("typeorm");
    const { Order } = await import("./entities.ts");
    const db = await new DataSource({ type: "postgres", url, entities: [Order] }).initialize();
    const pool = new Pool({ connectionString: url });
    return typed({
      root: db.manager,
      storage: postgresStorage(pool, options),
      adapter: typeormAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (trx, work) => trx.transaction(work),
      insert: (trx, id) => trx.insert(Order, { id }),
      raw: (trx, text, values) => trx.query(text, values),
      close: () => Promise.all([db.destroy(), pool.end()]),
    });
  },

  async MikroORM(url, options) {
    const { EntitySchema, MikroORM } = await import("@mikro-orm/postgresql");
    const { mikroAdapter } = await import("./generated/mikro_adapter.ts");
    const properties = { id: { type: "integer", primary: true, autoincrement: false } } as const;
    const Order = new EntitySchema<{ id: number }>({ name: "Order", tableName: "orders", properties });
    const orm = await MikroORM.init({ clientUrl: url, entities: [Order] });
    const pool = await orm.em.getConnection().getNativeClient();
    return typed({
      root: orm.em,
      storage: postgresStorage(pool, options),
      adapter: mikroAdapter(orm.em, pool),
      transaction: (work) => orm.em.fork().transactional(work),
      nested: (em, work) => em.flush().then(() => em.transactional(work)),
      // Buffered until the adapter or the transaction flushes.
      insert: (em, id) => em.create(Order, { id }),
      raw: (em, text, values) => em.execute(text.replace(/\$\d+/g, "?"), values),
      close: () => orm.close(),
    });
  },

  async Sequelize(url, options) {
    const { Sequelize } = await import("sequelize");
    const { sequelizeAdapter } = await import("./generated/sequelize_adapter.ts");
    const db = new Sequelize(url, { logging: false });
    const Order = db.define("order", {}, { timestamps: false });
    const pool = new Pool({ connectionString: url });
    return typed({
      root: db,
      storage: postgresStorage(pool, options),
      adapter: sequelizeAdapter(db),
      transaction: (work) => db.transaction(work),
      nested: (transaction, work) => db.transaction({ transaction }, work),
      begin: (transaction) => db.transaction({ transaction }),
      insert: (transaction, id) => Order.create({ id }, { transaction }),
      raw: (transaction, text, bind) => db.query(text, { transaction, bind }),
      afterCommit: (transaction, hook) => transaction.afterCommit(hook),
      close: () => Promise.all([db.close(), pool.end()]),
    });
  },
} satisfies Record<Exclude<OrmName, MysqlOrmName>, (url: string, options: PostgresStorageOptions) => Promise<unknown>>;

/** Sequelize with the guide's adapter and storage. */
export async function sequelizeOn(url: string, options: { timezone: string }) {
  const { Sequelize } = await import("sequelize");
  const { sequelizeAdapter } = await import("./generated/sequelize_adapter.ts");
  const db = new Sequelize(url, { logging: false, ...options });
  const storage = postgresStorage((options) => new Pool({ connectionString: url, ...options }));
  return { db, storage, adapter: sequelizeAdapter(db) };
}
