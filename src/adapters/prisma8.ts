/** Lends the outbox's transactions to Prisma 8. */
import { hasMethods, joinPrisma } from "../firing/join_orm.ts";
import { completesWithin } from "../util/timeout.ts";
import type { LentConnection, OrmAdapter } from "./adapter.ts";
import { lendThrough } from "./loan.ts";

/** The result of `postgres()` from `@prisma/orm-postgres/runtime`, whose transactions are `Trx`. */
export interface Prisma8Client<Trx> {
  transaction(work: (trx: Trx) => Promise<void>, options: { timeout: null }): Promise<unknown>;
}

interface PgPool {
  connect(): unknown;
  emit(event: "release", error: undefined, connection: LentConnection): unknown;
}

/** The outbox's timeouts apply instead of the client's `transactionOptions`. */
const NO_TIMEOUT = { timeout: null } as const;

/** How long to wait for Prisma's first use. After that, the storage diagnoses a silent server or an exhausted pool. */
const FIRST_USE_TIMEOUT_MS = 5000;

/** @throws {TypeError} if the client cannot take its connections from a pool */
export function prisma8Adapter<Trx>(prisma: Prisma8Client<Trx>, pool: unknown): OrmAdapter<Trx> {
  if (!hasMethods(prisma, "transaction", "connect") || !hasMethods<PgPool>(pool, "connect", "query", "emit")) {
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
    beforeConnect: firstUseOf(prisma),
    transaction(connection, work) {
      surviveEviction(connection, pool);
      return prisma.transaction(work, NO_TIMEOUT);
    },
  };
}

/**
 * Prisma reads its contract's signature on first use, and all its transactions wait for that. The read must finish
 * before the outbox takes a connection: it could otherwise wait forever for a pool that those transactions hold, or
 * run in one of them and abort it.
 */
function firstUseOf<Trx>(prisma: Prisma8Client<Trx>): () => Promise<void> {
  let firstUse: Promise<void> | undefined;
  const use = async (): Promise<void> => {
    await completesWithin(prisma.transaction(() => Promise.resolve(), NO_TIMEOUT), FIRST_USE_TIMEOUT_MS);
  };
  // The outbox's own transaction meets the same failure next, and reports its cause.
  return () => firstUse ??= use().catch(() => firstUse = undefined);
}

/**
 * Once any connection has failed Prisma's liveness check, Prisma evicts each one that the pool has not announced since,
 * and asks for another. That would be every lent connection from then on. Announcing an evicted one makes Prisma accept
 * it on the next try.
 */
function surviveEviction(connection: LentConnection, pool: PgPool): void {
  connection.release = (eviction?: unknown): void => {
    if (eviction) pool.emit("release", undefined, connection);
  };
}
