/** The ORM guide prints Drizzle's program, and a few lines for each other ORM. This module completes them. */
import assert from "node:assert/strict";

/** What the guide leaves to the reader: the ORM's imports and its own API. */
interface Rest {
  readonly prelude: string;
  readonly transaction: string;
  readonly insertOrder: string;
  readonly insertInvoice: string;
  /** If set, the ORM has no adapter, and the guide prints its fire instead of its setup. */
  readonly printsFire?: true;
}

/** The application's settings, as `pg` takes them. */
const CONFIG = "const config = JSON.parse(process.env.DATABASE_CONFIG!);";
const IMPORT_POOL = 'import { Pool } from "pg";';

function kysely(dialect: string, pool: string): Rest {
  return {
    prelude: `import { Kysely, ${dialect}, type Transaction } from "kysely";
      import { kyselyAdapter } from "@owed/outbox/orm";
      type Tables = { orders: { id: number }; invoices: { id: number } };
      ${pool}`,
    transaction: "db.transaction().execute(",
    insertOrder: 'trx.insertInto("orders").values({ id }).execute()',
    insertInvoice: 'trx.insertInto("invoices").values({ id }).execute()',
  };
}

function sequelize(connect: string): Rest {
  return {
    prelude: `import { Sequelize, type Transaction } from "sequelize";
      import { sequelizeAdapter } from "./sequelize_adapter.ts";
      ${connect}
      const Order = db.define("order", {}, { timestamps: false });
      const Invoice = db.define("invoice", {}, { timestamps: false });`,
    transaction: "db.transaction(",
    insertOrder: "Order.create({ id }, { transaction: trx })",
    insertInvoice: "Invoice.create({ id }, { transaction: trx })",
  };
}

const REST: Readonly<Record<string, Rest>> = {
  "kysely.ts": kysely("PostgresDialect", `${IMPORT_POOL} ${CONFIG} const pool = new Pool(config);`),
  "mysql.ts": kysely(
    "MysqlDialect",
    `import { createPool } from "mysql2";
    import { mysqlStorage } from "@owed/outbox/mysql";
    const pool = createPool(process.env.DATABASE_URL!);`,
  ),
  "prisma.ts": {
    prelude: `import postgres, { type PostgresTransactionContext } from "@prisma/orm-postgres/runtime";
      import { prismaAdapter } from "@owed/outbox/orm";
      import { contract } from "./contract.ts";
      ${IMPORT_POOL}
      const url = process.env.DATABASE_URL!;`,
    transaction: "db.transaction(",
    insertOrder: "trx.orm.public.Order.create({ id })",
    insertInvoice: "trx.orm.public.Invoice.create({ id })",
  },
  "prisma7.ts": {
    prelude: `import { PrismaPg } from "@prisma/adapter-pg";
      import { prismaAdapter } from "@owed/outbox/orm";
      import { type Prisma, PrismaClient } from "./prisma/client.ts";
      ${IMPORT_POOL}
      ${CONFIG}`,
    transaction: "db.$transaction(",
    insertOrder: "trx.order.create({ data: { id } })",
    insertInvoice: "trx.invoice.create({ data: { id } })",
  },
  "knex.ts": {
    prelude: `import knex, { type Knex } from "knex";
      import { knexAdapter } from "@owed/outbox/orm";
      ${IMPORT_POOL}
      ${CONFIG}`,
    transaction: "db.transaction(",
    insertOrder: 'trx("orders").insert({ id })',
    insertInvoice: 'trx("invoices").insert({ id })',
  },
  "mikro.ts": {
    prelude: `import { EntitySchema, MikroORM } from "@mikro-orm/postgresql";
      ${CONFIG}
      const properties = { id: { type: "integer", primary: true, autoincrement: false } } as const;
      const Order = new EntitySchema<{ id: number }>({ name: "Order", tableName: "orders", properties });
      const orm = await MikroORM.init({ dbName: config.database, driverOptions: config, entities: [Order] });
      const storage = postgresStorage(await orm.em.getConnection().getNativeClient());
      type Trx = import("pg").PoolClient;`,
    transaction: "orm.em.fork().transactional(",
    insertOrder: "trx.create(Order, { id })",
    insertInvoice: 'trx.query("insert into invoices values ($1)", [id])',
    printsFire: true,
  },
  "sequelize.ts": sequelize(`${IMPORT_POOL}
    ${CONFIG}
    const { user: username, ssl, ...address } = config;
    const db = new Sequelize({ ...address, username, dialect: "postgres", dialectOptions: { ssl }, logging: false });`),
  "sequelize_mysql.ts": sequelize(`import { mysqlStorage } from "@owed/outbox/mysql";
    import { sequelizeMysqlPools } from "./sequelize_mysql_pools.ts";
    const db = new Sequelize(process.env.DATABASE_URL!, { logging: false });`),
};

const DRIZZLE_SCHEMA = `import { integer, pgTable } from "drizzle-orm/pg-core";
export const orders = pgTable("orders", { id: integer().primaryKey() });
export const invoices = pgTable("invoices", { id: integer().primaryKey() });
`;

/** The guide's programs that write through an ORM on `pg`. */
export const WITH_ADAPTER: readonly string[] = [
  "drizzle",
  "kysely",
  "prisma",
  "prisma7",
  "knex",
  "typeorm",
  "sequelize",
];

/** The guide's program for TypeORM, changed as the guide says for MySQL. */
export function typeormOnMysql(program: string, storageLine: string): string {
  return program
    .replace(
      /import .*postgresStorage.*/,
      'import { mysqlStorage } from "@owed/outbox/mysql";\nimport type { PoolConnection } from "mysql2/promise";',
    )
    .replace(/import .*PostgresDriver.*/, 'import type { MysqlDriver } from "typeorm/driver/mysql/MysqlDriver.js";')
    .replace(/const storage = .*\n/, storageLine);
}

/** Replaces the import of the reader's `DataSource` with one that has these options. */
function withDataSource(program: string, options: string): string {
  return program.replace(
    /import .*data_source.*/,
    `import { DataSource } from "typeorm";
    import { Invoice, Order } from "../entities.ts";
    const db = new DataSource({ ${options}, entities: [Order, Invoice] });`,
  );
}

/** The runnable files of the guide, by name. */
export function guidePrograms(guide: string): Map<string, string> {
  const blocks = [...guide.matchAll(/^```ts file=(\S+)\n([^]*?)^```$/gm)];
  const files = new Map(blocks.map(([, name, code]) => [name!, code!]));
  for (const [name, rest] of Object.entries(REST)) {
    const printed = files.get(name)!;
    const edits: [string | RegExp, string][] = [
      [/^\/\/ Replace these three lines.*\n(.*\n){3}/m, `${rest.prelude}\n${rest.printsFire ? "" : printed}`],
      // Under load, a transaction can wait longer for a connection than Prisma 7 allows by default.
      ["new PrismaClient({", "new PrismaClient({ transactionOptions: { maxWait: 60_000, timeout: 60_000 },"],
      ["db.transaction(", rest.transaction],
      ["trx.insert(orders).values({ id })", rest.insertOrder],
      ["trx.insert(invoices).values({ id })", rest.insertInvoice],
    ];
    if (rest.printsFire) edits.push([/await fire\(.*\n/, printed]);
    files.set(name, edits.reduce((program, [from, to]) => program.replace(from, () => to), files.get("drizzle.ts")!));
  }
  assert.ok(
    files.get("prisma.ts")!.includes(files.get("place_order.ts")!),
    "The guide should show the tested transaction",
  );
  files.delete("place_order.ts");
  const typeorm = files.get("typeorm.ts")!;
  const onMysql = typeormOnMysql(typeorm, files.get("typeorm_mysql.ts")!);
  files.set("typeorm.ts", CONFIG + withDataSource(typeorm, '...config, type: "postgres", username: config.user'));
  files.set("typeorm_mysql.ts", withDataSource(onMysql, 'type: "mysql", url: process.env.DATABASE_URL!'));
  // tests/frameworks/lucid.test.ts runs this one.
  files.delete("lucid.ts");
  return files.set("schema.ts", DRIZZLE_SCHEMA);
}
