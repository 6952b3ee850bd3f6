import type { Pool } from "pg";
import type * as Owed from "../../../mod.ts";
import type * as OwedOrm from "../../../src/adapters/mod.ts";
import { splitAtPlaceholders } from "../../../src/storage/connection/placeholders.ts";
import { load } from "../peer.ts";

/** The subset of Drizzle's database and transaction that is used here. */
interface Database {
  transaction(work: (trx: Database) => Promise<void>): Promise<void>;
  execute(query: unknown): Promise<unknown>;
}

/** An ORM on an application's pool. */
export interface Orm {
  /** Makes the storage's transactions the ORM's. */
  wrap(storage: Owed.Storage): Owed.Storage;
  /** Runs work in a transaction that the ORM opens. */
  transaction(work: (trx: unknown) => Promise<void>): Promise<void>;
}

const { sql } = await load<{ sql(fragments: string[], ...values: unknown[]): unknown }>("drizzle-orm");
const { drizzle } = await load<{ drizzle(pool: Pool): Database }>("drizzle-orm/node-postgres");

/** Sets Drizzle up as docs/guides/orms.md does. */
export function drizzleOn(pool: Pool, { drizzleAdapter, withOrm }: typeof OwedOrm): Orm {
  const db = drizzle(pool);
  return { wrap: (storage) => withOrm(storage, drizzleAdapter(db)), transaction: (work) => db.transaction(work) };
}

/** Runs a statement in a Drizzle transaction. */
export function writeWithDrizzle(trx: unknown, text: string, parameters: (string | number)[]): Promise<unknown> {
  const { fragments, values } = splitAtPlaceholders(text, parameters);
  return (trx as Database).execute(sql(fragments, ...values));
}
