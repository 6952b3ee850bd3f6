import { hasMethods, joinKnex } from "../firing/join_orm.ts";
import type { OrmAdapter } from "./adapter.ts";

/** A Knex instance whose transactions are `Trx`. */
export interface KnexDatabase<Trx> {
  /** Runs work in a transaction. */
  transaction(work: (trx: Trx) => Promise<void>, config: { connection: unknown }): Promise<unknown>;
}

/**
 * The {@linkcode withOrm} adapter for Knex on `pg` or mysql2.
 *
 * @throws {TypeError} if `db` is not a Knex instance
 */
export function knexAdapter<Trx>(db: KnexDatabase<Trx>): OrmAdapter<Trx> {
  if (!hasMethods(db, "transactionProvider")) throw new TypeError("Cannot make a Knex adapter: pass the Knex instance");
  return { name: "Knex", join: joinKnex, transaction: (connection, work) => db.transaction(work, { connection }) };
}
