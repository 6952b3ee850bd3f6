/** The ORM guide prints Drizzle's program, and three lines for each other ORM. This module completes those programs. */
import assert from "node:assert/strict";

/** What the guide leaves to the reader: the ORM's imports and its own API. */
interface Rest {
  readonly prelude: string;
  readonly transaction: string;
  readonly insertOrder: string;
  readonly insertInvoice: string;
}

const PG_POOL = `import { Pool } from "pg";
  const url = process.env.DATABASE_URL!;
  const pool = new Pool({ connectionString: url });`;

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

const REST: Readonly<Record<string, Rest>> = {
  "kysely.ts": kysely("PostgresDialect", PG_POOL),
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
      ${PG_POOL}`,
    transaction: "db.transaction(",
    insertOrder: "trx.orm.public.Order.create({ id })",
    insertInvoice: "trx.orm.public.Invoice.create({ id })",
  },
  "prisma7.ts": {
    prelude: `import { PrismaPg } from "@prisma/adapter-pg";
      import { prismaAdapter } from "@owed/outbox/orm";
      import { type Prisma, PrismaClient } from "./prisma/client.ts";
      ${PG_POOL}`,
    transaction: "db.$transaction(",
    insertOrder: "trx.order.create({ data: { id } })",
    insertInvoice: "trx.invoice.create({ data: { id } })",
  },
  "knex.ts": {
    prelude: `import knex, { type Knex } from "knex";
      import { knexAdapter } from "@owed/outbox/orm";
      ${PG_POOL}`,
    transaction: "db.transaction(",
    insertOrder: 'trx("orders").insert({ id })',
    insertInvoice: 'trx("invoices").insert({ id })',
  },
  "typeorm.ts": {
    prelude: `import { DataSource, type EntityManager } from "typeorm";
      import { typeormAdapter } from "@owed/outbox/orm";
      import { Invoice, Order } from "../entities.ts";
      const entities = [Order, Invoice];
      ${PG_POOL}`,
    transaction: "db.transaction(",
    insertOrder: "trx.insert(Order, { id })",
    insertInvoice: "trx.insert(Invoice, { id })",
  },
};

const DRIZZLE_SCHEMA = `import { integer, pgTable } from "drizzle-orm/pg-core";
export const orders = pgTable("orders", { id: integer().primaryKey() });
export const invoices = pgTable("invoices", { id: integer().primaryKey() });
`;

/** The runnable files of the guide, by name. */
export function guidePrograms(guide: string): Map<string, string> {
  const blocks = [...guide.matchAll(/^```ts file=(\S+)\n([^]*?)^```$/gm)];
  const files = new Map(blocks.map(([, name, code]) => [name!, code!]));
  for (const [name, rest] of Object.entries(REST)) {
    const edits: [string | RegExp, string][] = [
      [/^\/\/ Replace these three lines.*\n(.*\n){3}/m, `${rest.prelude}\n${files.get(name)}`],
      ["db.transaction(", rest.transaction],
      ["trx.insert(orders).values({ id })", rest.insertOrder],
      ["trx.insert(invoices).values({ id })", rest.insertInvoice],
    ];
    files.set(name, edits.reduce((program, [from, to]) => program.replace(from, () => to), files.get("drizzle.ts")!));
  }
  assert.ok(
    files.get("prisma.ts")!.includes(files.get("place_order.ts")!),
    "The guide should show the tested transaction",
  );
  files.delete("place_order.ts");
  return files.set("schema.ts", DRIZZLE_SCHEMA);
}
