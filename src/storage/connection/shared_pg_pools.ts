/** Follows the `pg` pools that the application has given to a storage or an adapter, and so may share with an ORM. */

interface Pool {
  on(event: string, listener: (first: object, second: object) => void): unknown;
}

const followed = new WeakSet<Pool>();
const inUse = new Set<object>();

/** The connections that are checked out of those pools. */
export const sharedConnectionsInUse: ReadonlySet<object> = inUse;

/** Starts to follow a pool's checkouts. May be called again for the same pool. */
export function followSharedPool(pool: Pool): void {
  if (followed.has(pool)) return;
  followed.add(pool);
  pool.on("acquire", (connection: object) => inUse.add(connection));
  pool.on("release", (_error: unknown, connection: object) => inUse.delete(connection));
  pool.on("remove", (connection: object) => inUse.delete(connection));
}
