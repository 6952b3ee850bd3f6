/**
 * A Hono and Drizzle application, with the guide's four steps applied.
 * @module
 */
import { createClient } from "@libsql/client";
import postgres from "postgres3";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { type Files, writeFiles } from "../application.ts";
import { afterDiff, applyDiff, blocks, withStorageFor } from "./guide.ts";

export const PACKAGES: readonly string[] = [
  ...["hono@5.0.10", "drizzle-orm@0.45.4", "drizzle-kit@0.31.11", "postgres@3.4.13", "@libsql/client@0.18"],
  ...["typescript@7.1.2", "@types/node@26"],
];

export function drizzleConfig(dialect: string): string {
  return `import { defineConfig } from "drizzle-kit";
export default defineConfig({
  dialect: "${dialect}",
  schema: "./src/db/schema.ts",
  dbCredentials: { url: process.env.DATABASE_URL! },
});`;
}

export function databaseModule(driver: string): string {
  return `import { drizzle } from "drizzle-orm/${driver}";
export const db = drizzle(process.env.DATABASE_URL!);`;
}

export const shop: Files = {
  ...blocks("1. Create the outbox"),
  "tsconfig.json": JSON.stringify({
    compilerOptions: {
      strict: true,
      noUncheckedIndexedAccess: true,
      module: "preserve",
      allowImportingTsExtensions: true,
      skipLibCheck: true,
      types: ["node"],
    },
  }),
  "drizzle.config.ts": applyDiff(drizzleConfig("postgresql"), blocks("2. Create the tables")["drizzle.config.ts"]!),
  "src/db/index.ts": databaseModule("postgres-js"),
  "src/db/schema.ts": `
import { pgTable, serial, text } from "drizzle-orm/pg-core";
export const orders = pgTable("orders", { id: serial().primaryKey(), email: text().notNull() });`,
  "src/email.ts": `export const sendEmail = async (to: string, subject: string) => console.log(subject, "to", to);`,
  "src/app.ts": `
import { Hono } from "hono";
import { db } from "./db/index.ts";
import { orders } from "./db/schema.ts";
export const app = new Hono();
${afterDiff(blocks("3. Fire in your transaction")["src/app.ts"]!)}`,
  "src/main.js": `
import { app } from "./app.ts";
const address = { hostname: "127.0.0.1", port: Number(process.env.PORT) };
if (globalThis.Bun) console.log(Bun.serve({ ...address, fetch: app.fetch }).url.href);
else Deno.serve(address, app.fetch);`,
};

const sqliteBlocks = blocks("SQLite and MySQL");
export const sqliteShop: Files = {
  ...shop,
  "src/db/index.ts": databaseModule("libsql"),
  "drizzle.config.ts": applyDiff(drizzleConfig("sqlite"), sqliteBlocks["drizzle.config.ts"]!),
  "src/outbox.ts": withStorageFor("libsql", shop["src/outbox.ts"]!),
  "src/db/schema.ts": `
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
export const orders = sqliteTable("orders", { id: integer().primaryKey(), email: text().notNull() });`,
};

export const CREATE_ORDERS = "create table orders (id serial primary key, email text not null)";

export interface Database extends AsyncDisposable {
  /** Runs a statement, and returns the first column of each row. */
  query(statement: string): Promise<unknown[]>;
}

/** Creates an empty database, and names it in the project's `.env`. */
export async function usePostgres(cwd: string): Promise<Database> {
  const cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(await freshDatabase());
  const sql = cleanup.adopt(postgres(url, { max: 1 }), (sql) => sql.end());
  writeFiles(cwd, { ".env": `DATABASE_URL=${url}\n` });
  const query = async (statement: string) => (await sql.unsafe(statement).values()).map((row) => row[0]);
  return Object.assign(cleanup, { query });
}

/** Like {@link usePostgres}, for a SQLite file. */
export function useSqlite(cwd: string): Database {
  const cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(temporaryFile());
  const client = cleanup.adopt(createClient({ url }), (client) => client.close());
  writeFiles(cwd, { ".env": `DATABASE_URL=${url}\n` });
  const query = async (statement: string) => (await client.execute(statement)).rows.map((row) => row[0]);
  return Object.assign(cleanup, { query });
}
