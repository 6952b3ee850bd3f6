/** Makes the pools that a storage owns close the connections that they no longer need. */
import { canTrim, PoolTrimmer, TRIM_INTERVAL_MS } from "../../connection/pool_trimmer.ts";
import { type BunSqlClient, isBunSql } from "./bun_sql.ts";
import type { Client, DriverPool } from "./client.ts";
import { causeOf } from "./errors.ts";
import { isPostgresJsClient } from "./postgresjs/adapter.ts";
import { postgresJs3Pool } from "./postgresjs/version3/pool.ts";

/** Bun reads these each time that it needs them. */
interface BunOptions {
  readonly idleTimeout?: number;
  max: number;
  onconnect?: (error: unknown) => unknown;
  onclose?: (error: unknown) => unknown;
}

/** A factory may return the same pool each time. */
const seenPools = new WeakSet<object>();

/**
 * Returns the client to use in place of `client`, which adapts `pool`. A pool with an idle timeout of its own, even
 * zero, is left to its driver. `pg` has one by default.
 */
export function closingIdleConnections<Tx>(client: Client<Tx>, pool: object): Client<Tx> {
  if (seenPools.has(pool)) return client;
  seenPools.add(pool);
  if (isBunSql(pool)) {
    // Bun's timeout is not set here, because it is reported to end connections that are in use.
    if ((pool.options as BunOptions).idleTimeout !== undefined) return client;
    const isWritable = Object.getOwnPropertyDescriptor(pool.options, "max")?.writable === true;
    return canTrim("Bun.sql", { "a writable options.max": isWritable }) ? trimmed(client, bunSqlPool(pool)) : client;
  }
  if (!isPostgresJsClient(pool) || (pool.options.idle_timeout ?? null) !== null) return client;
  if (!canTrim("postgres.js", { "options.idle_timeout": "idle_timeout" in pool.options })) return client;
  const isVersion3 = !("stats" in pool);
  if (isVersion3) return trimmed(client, postgresJs3Pool(pool));
  // Version 4 prefers its oldest connections, so the others do reach a timeout.
  pool.options.idle_timeout = 2 * TRIM_INTERVAL_MS / 1000;
  return client;
}

/** Wraps a client to count its concurrent requests, from which a `PoolTrimmer` learns how many connections it needs. */
function trimmed<Tx>(client: Client<Tx>, pool: DriverPool): Client<Tx> {
  let requests = 0;
  const inUse = (): number => Math.min(requests, client.max);
  const trimmer = new PoolTrimmer({ ...pool, inUse });
  const counted = async <R>(request: () => Promise<R>): Promise<R> => {
    requests++;
    trimmer.recordUse();
    try {
      return await pool.start(request, inUse());
    } finally {
      requests--;
    }
  };
  return {
    ...client,
    run: (...args) => counted(() => client.run(...args)),
    transaction: (...args) => counted(() => client.transaction(...args)),
    end(cutAfterSeconds) {
      trimmer.stop();
      return client.end(cutAfterSeconds);
    },
  };
}

/** Counts Bun.sql's connections through its callbacks, and makes it open only as many as the requests need. */
function bunSqlPool(sql: BunSqlClient<unknown>): DriverPool {
  const options = sql.options as BunOptions;
  const { max, onconnect, onclose } = options;
  let size = 0;
  options.onconnect = (error) => {
    size++;
    return onconnect?.call(options, error);
  };
  options.onclose = (error) => {
    const wasRefused = ["connectionLimit", "unreachable", "credentialsRejected", "databaseMissing"]
      .includes(causeOf(error) ?? "");
    if (!wasRefused && size > 0) size--;
    return onclose?.call(options, error);
  };
  // When no connection is free, Bun opens all that `max` allows. Two transactions at once would refill the pool.
  const withMax = <R>(limit: number, request: () => R): R => {
    options.max = Math.min(max, limit);
    try {
      return request();
    } finally {
      options.max = max;
    }
  };
  return {
    size: () => size,
    start: (request, inUse) => withMax(Math.max(size + 1, inUse), request),
    async closeOne() {
      const counted = size;
      const connection = await withMax(1, () => sql.reserve()) as { end(): Promise<void>; release(): void };
      // If Bun had to connect for this, the connections that were counted as idle no longer exist. That happens when a
      // proxy ends them with an error that `onclose` takes for a refusal. Without this correction, every trim would
      // open connections just to close them.
      if (size > counted) size -= counted;
      try {
        await connection.end();
      } finally {
        connection.release();
      }
    },
  };
}
