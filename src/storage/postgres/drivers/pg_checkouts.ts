/** Knows which connections are checked out of the storages' `pg` pools, and guards those that this library takes. */
import { isStaleStatement } from "../../connection/driver_errors.ts";
import type { Joined } from "./client.ts";
import {
  isIdlePgConnection,
  type PgConnection,
  type PgOptions,
  type PgPool,
  type PgPoolConnection,
  type WithSocket,
} from "./pg_shapes.ts";

/** The current checkout of each connection of a storage's pool. */
const checkouts = new Map<object, { readonly pool: PgPool<unknown> }>();

/** Follows a pool's checkouts. Call it once for each pool. */
export function trackCheckouts(pool: PgPool<unknown>): void {
  pool.on("acquire", (connection: object) => checkouts.set(connection, { pool }));
  pool.on("release", (_error: unknown, connection: object) => checkouts.delete(connection));
  pool.on("remove", (connection: object) => checkouts.delete(connection));
}

/** Returns a test of whether the connection's current checkout still lasts, and its pool is full. */
export function holdsFullPool(connection: PgConnection): () => boolean {
  const checkout = checkouts.get(connection);
  return () => checkout !== undefined && checkouts.get(connection) === checkout && isFull(checkout.pool);
}

/** Whether requests are waiting for one of the pool's connections. */
export function hasQueue(pool: PgPool<unknown>): boolean {
  return ((pool as { waitingCount?: number }).waitingCount ?? 0) > 0 && isFull(pool);
}

/** Whether a new request would have to wait for a connection. */
export function isFull(pool: PgPool<unknown>): boolean {
  const { idleCount = 0, waitingCount = 0 } = pool as { idleCount?: number; waitingCount?: number };
  return pool.totalCount - idleCount + waitingCount >= Number((pool.options as PgOptions).max ?? 10);
}

/** Whether a transaction is on a connection of this pool. Beneath an ORM, only a pool of one can tell. */
export function isConnectionOfPool(pool: PgPool<unknown>, { handle, throughOrm }: Joined<unknown>): boolean {
  if (!throughOrm) return checkouts.get(handle as object)?.pool === pool;
  if (Number((pool.options as PgOptions).max) !== 1) return false;
  return [...checkouts].some(([held, checkout]) => checkout.pool === pool && !isIdlePgConnection(held as PgConnection));
}

/** Handles a checked-out connection's errors, which would crash the process, and releases it once. */
export function guardCheckout(connection: PgPoolConnection): { end(destroy: boolean): void } {
  let ended = false;
  let broken = false;
  const onError = (): void => {
    broken = true;
  };
  // `pg` never prepares a named statement again, so one that is stale would fail for the rest of the connection's life.
  const onServerError = (error: unknown): void => {
    broken ||= isStaleStatement(error);
  };
  const protocol = (connection as WithSocket).connection;
  connection.on("error", onError);
  protocol?.on?.("errorMessage", onServerError);
  return {
    end(destroy) {
      if (ended) return;
      ended = true;
      protocol?.off?.("errorMessage", onServerError);
      connection.release(destroy || broken);
      (connection as unknown as { off(event: string, listener: () => void): void }).off("error", onError);
    },
  };
}
