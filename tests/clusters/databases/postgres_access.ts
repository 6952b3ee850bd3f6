/** How the application and the tests reach a Postgres cluster. An address is `host:port`. */
import assert from "node:assert/strict";
import postgres from "postgres";
import { readText } from "../../support/source_files.ts";
import type { Route, Row } from "./cluster.ts";

/** What a relay logs while commits wait for a standby. */
export const WITHOUT_STANDBY = /commits wait for a synchronous standby/;

/** The manual's URL for several hosts, with these addresses in place of its own, on each version of postgres.js. */
export function manualRoutes(addresses: readonly string[]): Route[] {
  const [, example] = /^DATABASE_URL='(postgres:.+)'$/m.exec(readText("docs/operations/maintenance.md")) ?? [];
  assert.match(example ?? "", /@db1:5432,db2:5432\//);
  const url = example!.replace("db1:5432,db2:5432", addresses.join());
  return [{ name: "postgres3", driver: "postgres3", url }, { name: "postgres4", driver: "postgres", url }];
}

/** Creates the role and the database that the manual's URL names. */
export async function createShopDatabase(address: string): Promise<void> {
  await query(address, "postgres", "create role app login password 'secret'");
  await query(address, "postgres", "create database shop owner app");
}

/** Runs a statement as the superuser, over a new connection. */
export async function query(address: string, database: string, text: string): Promise<Row[]> {
  const sql = postgres(`postgres://postgres@${address}/${database}`, { max: 1, onnotice() {} });
  try {
    return [...await sql.unsafe(text)];
  } finally {
    await sql.end();
  }
}
