/** Makes the pools that a storage owns close the connections that they no longer need. */
import { canTrim, PoolTrimmer } from "../../connection/pool_trimmer.ts";
import { type DriverConnection, type DriverPool, idleCount } from "./mysql2.ts";

/** The `idleTimeout` of a pool that was given none. */
const DEFAULT_IDLE_TIMEOUT_MS = 60_000;

const MAX_TIMER_MS = 2 ** 31 - 1;

interface PoolInternals {
  readonly config: { readonly connectionLimit: number; readonly maxIdle?: number; readonly idleTimeout?: number };
  readonly _allConnections?: { readonly length: number };
  /** The one that has been idle longest comes first. */
  readonly _freeConnections?: { get(index: number): DriverConnection };
}

/**
 * Undefined for a pool with its own `maxIdle`, or with an `idleTimeout` of zero. `maxIdle` is not set here, because
 * mysql2 would start a timer that keeps the process alive, and would close connections between one burst and the next.
 */
export function trimmerOf(pool: DriverPool): PoolTrimmer | undefined {
  const { config: { connectionLimit, maxIdle, idleTimeout }, _allConnections, _freeConnections } =
    pool as PoolInternals;
  // A wrapper may hide these two. If the driver lacks them, the pool's first connection reports it.
  if (_allConnections === undefined || _freeConnections === undefined) return undefined;
  const hasMembers = canTrim("mysql2", {
    "Pool.config.maxIdle": maxIdle !== undefined,
    "Pool.config.idleTimeout": idleTimeout !== undefined,
    "Pool._freeConnections.get": typeof _freeConnections.get === "function",
  });
  if (!hasMembers || maxIdle !== connectionLimit || !idleTimeout) return undefined;
  const size = (): number => _allConnections.length;
  const inUse = (): number => size() - idleCount(pool);
  const closeOne = (): void => {
    // This takes it out of the pool at once, so no request can get it.
    if (idleCount(pool) > 0) _freeConnections.get(0).destroy();
  };
  const intervalMs = idleTimeout === DEFAULT_IDLE_TIMEOUT_MS ? undefined : Math.min(idleTimeout, MAX_TIMER_MS);
  return new PoolTrimmer({ size, inUse, closeOne }, intervalMs);
}
