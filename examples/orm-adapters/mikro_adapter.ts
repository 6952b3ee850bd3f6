/**
 * The `withOrm` adapter for MikroORM on `pg`. See docs/guides/orms.md#other-orms.
 * @module
 */
import { EntityManager } from "@mikro-orm/postgresql";
import { CompiledQuery, type Transaction } from "kysely";
import type { Pool } from "pg";
import { lendThrough, type OrmAdapter } from "@owed/outbox/orm";

export function mikroAdapter(root: EntityManager, pool: Pool): OrmAdapter<EntityManager> {
  lendThrough(pool);
  return {
    name: "MikroORM",
    join(em) {
      const trx = em instanceof EntityManager && em.getTransactionContext<Transaction<unknown>>();
      if (!trx) return undefined;
      return { query: async (text, values) => (await trx.executeQuery<object>(CompiledQuery.raw(text, values))).rows };
    },
    transaction: (_client, work) => root.fork({ disableContextResolution: true }).transactional(work),
    flush: (em) => em.flush(),
  };
}
