import { hasMethods, joinPrisma, prismaOnMysql } from "../firing/join_orm.ts";
import { isPrisma8, requirePrismaOnPostgres } from "../firing/prisma8.ts";
import type { OrmAdapter } from "./adapter.ts";
import { lendThrough } from "./borrowed_connection.ts";
import { prisma8Adapter } from "./prisma8.ts";

/** Prisma 7's `PrismaClient`, extended or not, whose interactive transactions are `Trx`. */
export interface PrismaDatabase<Trx> {
  /** Runs work in an interactive transaction. */
  $transaction(work: (trx: Trx) => Promise<void>, options?: { maxWait?: number; timeout?: number }): Promise<unknown>;
}

/** The longest delay that timers accept. The outbox's timeouts apply instead of Prisma's five seconds. */
const UNLIMITED_MS = 2 ** 31 - 1;

/**
 * The {@linkcode withOrm} adapter for Prisma 8 with `@prisma/orm-postgres`. The outbox's timeouts replace Prisma's
 * transaction timeout.
 *
 * @param prisma The result of `postgres({ contract, pg: pool })`.
 * @param pool That `pg` pool; see {@linkcode lendThrough}.
 * @throws {TypeError} if an argument is of another library or database, or the client is a serverless one
 */
export function prismaAdapter<Trx>(
  prisma: { readonly orm: unknown; transaction(work: (trx: Trx) => Promise<void>): unknown },
  pool: { connect(): unknown },
): OrmAdapter<Trx>;
/**
 * The {@linkcode withOrm} adapter for Prisma 7 with `@prisma/adapter-pg`. The outbox's timeouts replace Prisma's
 * transaction timeout. Prisma is not supported on MySQL.
 *
 * @param pool The pool given to `PrismaPg`; see {@linkcode lendThrough}.
 * @throws {TypeError} if an argument is of another library
 */
export function prismaAdapter<Trx>(prisma: PrismaDatabase<Trx>, pool: { connect(): unknown }): OrmAdapter<Trx>;
export function prismaAdapter<Trx>(prisma: unknown, pool: { connect(): unknown }): OrmAdapter<Trx> {
  if (hasMethods<PrismaDatabase<Trx>>(prisma, "$transaction")) return prisma7Adapter(prisma, pool);
  if (!isPrisma8(prisma)) {
    throw new TypeError(
      "Cannot make a Prisma adapter: pass the PrismaClient of Prisma 7, or the result of Prisma 8's " +
        "postgres({ contract, pg: pool })",
    );
  }
  requirePrismaOnPostgres(prisma);
  return prisma8Adapter(prisma, pool);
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
