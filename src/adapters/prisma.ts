import { hasMethods, joinPrisma, prismaOnMysql } from "../firing/join_orm.ts";
import { isPrisma8, requirePrismaOnPostgres } from "../firing/prisma8.ts";
import type { LentConnection, OrmAdapter } from "./adapter.ts";
import { lendThrough } from "./borrowed_connection.ts";
import { SET_UP, type WithSetup } from "./setup.ts";

/** Prisma 7's `PrismaClient`, extended or not, whose interactive transactions are `Trx`. */
export interface PrismaDatabase<Trx> {
  /** Runs work in an interactive transaction. */
  $transaction(work: (trx: Trx) => Promise<void>, options?: { maxWait?: number; timeout?: number }): Promise<unknown>;
}

/** The result of `postgres()` from `@prisma/orm-postgres/runtime`, whose transactions are `Trx`. */
interface Prisma8Client<Trx> {
  connect(): Promise<{ connection(): Promise<{ release(): Promise<void> }> }>;
  transaction(work: (trx: Trx) => Promise<void>, options: { timeout: null }): Promise<unknown>;
}

interface PgPool {
  connect(): unknown;
  listeners(event: "release"): ((error: undefined, connection: LentConnection) => void)[];
}

/** The longest delay that timers accept. The outbox's timeouts apply instead of Prisma 7's five seconds. */
const UNLIMITED_MS = 2 ** 31 - 1;

/** The outbox's timeouts apply instead of Prisma 8's `transactionOptions`. */
const NO_TIMEOUT = { timeout: null } as const;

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

/** @throws {TypeError} if the client cannot take its connections from a pool */
function prisma8Adapter<Trx>(prisma: unknown, pool: unknown): OrmAdapter<Trx> & WithSetup {
  if (
    !hasMethods<Prisma8Client<Trx>>(prisma, "transaction", "connect") ||
    !hasMethods<PgPool>(pool, "connect", "query", "listeners")
  ) {
    throw new TypeError(
      "Cannot make a Prisma adapter: pass the result of postgres({ contract, pg: pool }) from " +
        "@prisma/orm-postgres/runtime, and that pg Pool; a client with a url, or a serverless one, can only fire " +
        "events, with joinTransaction and no adapter",
    );
  }
  lendThrough(pool);
  return {
    name: "Prisma",
    join: joinPrisma,
    [SET_UP]: () => checkSignature(prisma),
    transaction(connection, work) {
      surviveEviction(connection, pool);
      return prisma.transaction(work, NO_TIMEOUT);
    },
  };
}

/** Prisma reads its contract's signature through the pool before it hands out its first connection. */
async function checkSignature<Trx>(prisma: Prisma8Client<Trx>): Promise<void> {
  const runtime = await prisma.connect();
  const connection = await runtime.connection();
  await connection.release();
}

/**
 * Once any connection has failed Prisma's liveness check, Prisma evicts each one that the pool has not announced since,
 * and asks for another. That would be every lent connection from then on. Announcing an evicted one makes Prisma accept
 * it on the next try.
 */
function surviveEviction(connection: LentConnection, pool: PgPool): void {
  connection.release = (eviction?: unknown): void => {
    if (!eviction) return;
    // The application's listeners expect a real client that has left its transaction. They are called only if Prisma's
    // cannot be recognised, as in a minified bundle.
    const all = pool.listeners("release");
    const ofPrisma = all.filter((listener) => String(listener).includes("#lastUsed"));
    for (const listener of ofPrisma.length > 0 ? ofPrisma : all) listener.call(pool, undefined, connection);
  };
}
