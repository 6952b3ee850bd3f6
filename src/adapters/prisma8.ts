/** Lends the outbox's transactions to Prisma 8. */
import { hasMethods, joinPrisma } from "../firing/join_orm.ts";
import type { LentConnection, OrmAdapter } from "./adapter.ts";
import { lendThrough } from "./borrowed_connection.ts";
import { SET_UP, type WithSetup } from "./setup.ts";

/** The result of `postgres()` from `@prisma/orm-postgres/runtime`, whose transactions are `Trx`. */
interface Prisma8Client<Trx> {
  connect(): Promise<{ connection(): Promise<{ release(): Promise<void> }> }>;
  transaction(work: (trx: Trx) => Promise<void>, options: { timeout: null }): Promise<unknown>;
}

interface PgPool {
  connect(): unknown;
  listeners(event: "release"): ((error: undefined, connection: LentConnection) => void)[];
}

/** The outbox's timeouts apply instead of the client's `transactionOptions`. */
const NO_TIMEOUT = { timeout: null } as const;

/** @throws {TypeError} if the client cannot take its connections from a pool */
export function prisma8Adapter<Trx>(prisma: unknown, pool: unknown): OrmAdapter<Trx> & WithSetup {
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
