import { withDeadline } from "../../connection/deadline.ts";
import { MISSING_ORM_POOL } from "../../connection/orm_advice.ts";
import type { PoolTrimmer } from "../../connection/pool_trimmer.ts";
import { trimmerOf } from "../drivers/idle_connections.ts";
import {
  cutConnection,
  type DriverConnection,
  type DriverPool,
  driverPoolOf,
  getConnection,
  idleCount,
  innerPoolOf,
  isPoolFull,
  sendStatement,
} from "../drivers/mysql2.ts";
import { StartingDatabase } from "./starting_database.ts";

/**
 * `relay` serves claims, renewals and settlements, which must not wait for receivers. `work` serves everything else.
 */
export type PoolName = "relay" | "work";

type PoolFactory = (options: { connectionLimit: number }) => unknown;

/**
 * A storage's two pools. If the application passes its own pool, that serves as both. If it passes a factory, this
 * class makes two on first use, closes their idle connections, and ends them with the storage.
 */
export class Pools {
  readonly #factory: PoolFactory | undefined;
  readonly #sizes: Readonly<Record<PoolName, number>>;
  #opened: Readonly<Record<PoolName, DriverPool>> | undefined;
  #trimmers: Readonly<Partial<Record<PoolName, PoolTrimmer | undefined>>> = {};
  #closing: Promise<unknown> | undefined;

  /** @throws {TypeError} if the source is neither a pool nor a function */
  constructor(source: unknown, maxConnections: number) {
    const relay = maxConnections >= 16 ? 4 : maxConnections >= 8 ? 2 : 1;
    this.#sizes = { work: maxConnections - relay, relay };
    if (typeof source === "function") this.#factory = source as PoolFactory;
    else this.#opened = { work: requirePool(source), relay: requirePool(source) };
  }

  get work(): DriverPool {
    return this.#open().work;
  }

  get relay(): DriverPool {
    return this.#open().relay;
  }

  /** Whether both names stand for the application's own pool. */
  get isShared(): boolean {
    return this.#factory === undefined;
  }

  /** How many connections the work pool may have. Does not call the factory. */
  get workLimit(): number {
    // mysql2 takes 0 for no limit.
    return this.#opened ? this.#opened.work.config.connectionLimit || 1000 : this.#sizes.work;
  }

  /** Whether the connection is from the shared pool, and that has no other to spare. */
  isFilledBy(connection: DriverConnection): boolean {
    if (!this.isShared) return false;
    const pool = innerPoolOf(this.work);
    return connection.config.pool === pool && isPoolFull(pool);
  }

  /** Call after taking a connection, so that the pool keeps as many as it needs. */
  recordUse(name: PoolName): void {
    this.#trimmers[name]?.recordUse();
  }

  /** In the background, closes the idle connections on which the select `probe` does not return a row in time. */
  evict(probe: string, timeoutMs: number): void {
    const check = async (connection: DriverConnection): Promise<void> => {
      const rows = await withDeadline(sendStatement(connection, `${probe} limit 1`), timeoutMs).catch(() => []);
      if ((rows as unknown[]).length > 0) connection.release?.();
      else cutConnection(connection);
    };
    for (const pool of Object.values(this.#opened ?? {})) {
      for (let left = idleCount(pool); left > 0; left--) getConnection(pool).then(check).catch(() => {});
    }
  }

  /** Ends the pools that a factory made. */
  async close(timeoutMs: number): Promise<void> {
    if (this.isShared || this.#opened === undefined) return;
    for (const trimmer of Object.values(this.#trimmers)) trimmer?.stop();
    const end = (pool: DriverPool): Promise<unknown> => new Promise((resolve) => pool.end(resolve));
    this.#closing ??= withDeadline(Promise.all([end(this.work), end(this.relay)]), timeoutMs).catch(() => {});
    await this.#closing;
  }

  #open(): Readonly<Record<PoolName, DriverPool>> {
    if (this.#opened !== undefined) return this.#opened;
    const make = (name: PoolName): DriverPool => requirePool(this.#factory!({ connectionLimit: this.#sizes[name] }));
    const pools = { work: make("work"), relay: make("relay") };
    this.#trimmers = { work: trimmerOf(pools.work), relay: trimmerOf(pools.relay) };
    if (pools.work !== pools.relay) return this.#opened = pools;
    throw new TypeError("Cannot use the MySQL storage: its function must make a new pool each time; or pass the pool");
  }
}

function requirePool(value: unknown): DriverPool {
  const pool = driverPoolOf(value);
  if (pool === undefined) {
    throw new TypeError(
      "Cannot make a MySQL storage: pass a pool from mysql2's createPool, or a function that makes one" +
        (value === undefined ? `; got undefined. ${MISSING_ORM_POOL}` : ""),
    );
  }
  // Starts to watch for a new connection.
  StartingDatabase.of(pool);
  return pool;
}
