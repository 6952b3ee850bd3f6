import type { Outbox } from "@owed/outbox";
import { sqlIn } from "./sql.ts";

/** The tables that `createTables` makes. */
export const tables = ["orders", "stock", "reservations", "audit_trail", "partners", "offers"];

/** Creates the shop's tables in the same database as the outbox, unless they exist. */
export function createTables(outbox: Outbox): Promise<void> {
  return outbox.transaction(async (tx) => {
    const sql = sqlIn(tx);
    await sql`create table if not exists orders (
      order_id text primary key, customer text not null, cents integer not null, paid_cents integer not null default 0
    )`;
    await sql`create table if not exists stock (sku text primary key, on_hand integer not null)`;
    // No unique constraint, so a duplicate reservation would be visible.
    await sql`create table if not exists reservations (
      order_id text not null, sku text not null, quantity integer not null
    )`;
    await sql`create table if not exists audit_trail (
      event_id text not null, event_name text not null, actor text, caused_by text, correlation_id text,
      payload text not null
    )`;
    await sql`create table if not exists partners (url text primary key)`;
    await sql`create table if not exists offers (
      offer_id text primary key, expires_at text not null, state text not null default 'open'
    )`;
  });
}
