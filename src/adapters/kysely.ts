import { hasMethods, joinKysely } from "../firing/join_orm.ts";
import type { OrmAdapter, OrmPool } from "./adapter.ts";
import { lendThrough } from "./borrowed_connection.ts";

/** A `Kysely` instance whose transactions are `Trx`. */
export interface KyselyDatabase<Trx> {
  /** Builds a transaction. */
  transaction(): { execute(work: (trx: Trx) => Promise<void>): Promise<unknown> };
}

/**
 * The {@linkcode withOrm} adapter for Kysely on `pg` or mysql2.
 *
 * @param pool The pool given to `PostgresDialect` or `MysqlDialect`; see {@linkcode lendThrough}.
 * @throws {TypeError} if an argument is of another library
 */
export function kyselyAdapter<Trx>(db: KyselyDatabase<Trx>, pool: OrmPool): OrmAdapter<Trx> {
  if (!hasMethods(db, "withoutPlugins")) throw new TypeError("Cannot make a Kysely adapter: pass the Kysely instance");
  lendThrough(pool);
  return { name: "Kysely", join: joinKysely, transaction: (_client, work) => db.transaction().execute(work) };
}
