import { hasMethods, joinPrisma, prismaOnMysql } from "../firing/join_orm.ts";
import { isPrisma8, requirePrismaOnPostgres } from "../firing/prisma8.ts";
import type { OrmAdapter } from "./adapter.ts";
import { lendThrough } from "./loan.ts";
import { prisma8Adapter, type Prisma8Client } from "./prisma8.ts";

/** Prisma 7's `PrismaClient`, extended or not, whose interactive transactions are `Trx`. */
export interface PrismaDatabase<Trx> {
  /** Runs work in an interactive transaction. */
  $transaction(work: (trx: Trx) => Promise<void>, options?: { maxWait?: number; timeout?: number }): Promise<unknown>;
}

/** The longest delay that timers accept. The outbox's timeouts apply instead of Prisma's five seconds. */
const UNLIMITED_MS = 2 ** 31 - 1;

/**
 * The {@linkcode withOrm} adapter for Prisma on Postgres: version 8 with `@prisma/orm-postgres`, or version 7 with
 * `@prisma/adapter-pg`. The outbox's timeouts replace Prisma's transaction timeout.
 *
 * @param prisma The result of `postgres({ contract, pg: pool })`, or version 7's `PrismaClient`.
 * @param pool The `pg` pool given to `postgres` or `PrismaPg`; see {@linkcode lendThrough}.
 * @throws {TypeError} if an argument is of another library or database, or the client is a serverless one
 */
export function prismaAdapter<Trx>(
  prisma: PrismaDatabase<Trx> | { readonly orm: unknown; transaction(work: (trx: Trx) => Promise<void>): unknown },
  pool: { connect(): unknown },
): OrmAdapter<Trx> {
  if (hasMethods<PrismaDatabase<Trx>>(prisma, "$transaction")) return prisma7Adapter(prisma, pool);
  if (!isPrisma8(prisma)) {
    throw new TypeError(
      "Cannot make a Prisma adapter: pass the PrismaClient of Prisma 7, or the result of Prisma 8's " +
        "postgres({ contract, pg: pool })",
    );
  }
  requirePrismaOnPostgres(prisma);
  return prisma8Adapter(prisma as Prisma8Client<Trx>, pool);
}

function prisma7Adapter<Trx>(prisma: PrismaDatabase<Trx>, pool: { connect(): unknown }): OrmAdapter<Trx> {
  if (hasMethods(pool, "getConnection") && !hasMethods(pool, "connect")) throw prismaOnMysql();
  if (!hasMethods(pool, "query")) {
    throw new TypeError(
      "Cannot make a Prisma adapter: pass the pg Pool that PrismaPg was created with; on Neon, use PrismaPg in place " +
        "of PrismaNeon, which keeps its pool to itself",
    );
  }
  lendThrough(pool);
  return {
    name: "Prisma",
    join: joinPrisma,
    transaction: (_client, work) => prisma.$transaction(work, { maxWait: UNLIMITED_MS, timeout: UNLIMITED_MS }),
  };
}
