import type { Outbox, Tx } from "@owed/outbox";
import { isPostgres, sqlIn } from "./sql.ts";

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
    await sql`create table if not exists partners (id text primary key, url text not null)`;
    await addPartnerIds(tx);
    await sql`create table if not exists offers (
      offer_id text primary key, expires_at text not null, state text not null default 'open'
    )`;
  });
}

/** Before 0.9.0, the table of partners had no id. */
async function addPartnerIds(tx: Tx): Promise<void> {
  const sql = sqlIn(tx);
  if (isPostgres(tx)) {
    // One statement, because two processes that each read the table and then alter it would deadlock.
    await sql`alter table partners add column if not exists id text`;
  } else {
    const columns = await sql`select name from pragma_table_info('partners') where name = 'id'`;
    if (columns.length === 0) await sql`alter table partners add column id text`;
  }
}
