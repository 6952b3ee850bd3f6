import { AsyncLocalStorage } from "node:async_hooks";
import type { EventEmitter } from "node:events";
import { CONNECTION_PROBE, hasMethods } from "../firing/join_orm.ts";
import { type DatabaseKind, isPlainBegin } from "../storage/connection/boundaries.ts";
import { followSharedPool } from "../storage/connection/shared_pg_pools.ts";
import { errorType, logger } from "../util/log.ts";
import type { LentConnection, OrmAdapter, OrmPool } from "./adapter.ts";
import { lentConnection } from "./lent_connection.ts";

const log = logger(["firing"]);

/** Yields the connection for the ORM transaction that is starting. Application code never runs in this context. */
const offers = new AsyncLocalStorage<() => LentConnection | undefined>();
const lendingPools = new WeakSet<object>();
const probedConnections = new WeakSet<object>();

/**
 * The connection of one of the outbox's transactions, while an ORM borrows it and runs its own transaction on it. The
 * outbox keeps control of the connection, so fencing and timeouts work as without an ORM. The ORM sees only the wrapper
 * that `lentConnection` makes.
 *
 * The phase is `starting` until the ORM sends its `BEGIN`, which is skipped, and then `begun`. It is `open` once the
 * ORM has provided its transaction object, and `ended` once the outbox has committed or rolled back. The ORM's
 * transaction ends only then, so that its after-commit hooks see the real outcome.
 */
export class BorrowedConnection<Trx> {
  readonly #adapter: OrmAdapter<Trx, unknown>;
  readonly #outcome = Promise.withResolvers<boolean>();
  #phase: "starting" | "begun" | "open" | "ended" = "starting";
  #endedByUser = false;
  #finished: Promise<unknown> | undefined;

  constructor(adapter: OrmAdapter<Trx, unknown>) {
    this.#adapter = adapter;
  }

  /** Starts the ORM's transaction on a driver's handle. */
  open(client: unknown): Promise<{ readonly trx: Trx }> {
    const { name, anyDriver } = this.#adapter;
    const lent = lentConnection(client, (statement, dialect) => this.#skips(statement, dialect));
    if (lent === undefined && !anyDriver) {
      throw new TypeError(`Cannot use ${name} on this storage: create the storage from a pg Pool or a mysql2 pool`);
    }
    const opened = Promise.withResolvers<{ trx: Trx }>();
    const work = async (trx: Trx): Promise<void> => {
      // On another connection, the work would commit separately from its events and acknowledgement.
      if (lent !== undefined && this.#phase !== "begun") {
        throw new TypeError(
          `Cannot use ${name}: it began its transaction on another connection; give ${name} and its adapter the same pool`,
        );
      }
      this.#phase = "open";
      opened.resolve({ trx });
      if (!await this.#outcome.promise) throw new Error("The outbox did not commit the transaction");
    };
    const offer = () => this.#phase === "starting" ? lent : undefined;
    this.#finished = offers.run(offer, async () => await this.#adapter.transaction(lent ?? client, work));
    this.#finished.then(
      () => opened.reject(new TypeError(`Cannot use ${name}: its adapter's transaction() must await the work`)),
      opened.reject,
    );
    return opened.promise;
  }

  /** Throws if application code tried to end the transaction. Some ORMs hide the error of that attempt. */
  requireOpen(): void {
    if (!this.#endedByUser) return;
    throw new TypeError(
      `Cannot commit: ${this.#adapter.name}'s commit or rollback was called; the outbox ends this transaction, so ` +
        `return to commit or throw to roll back`,
    );
  }

  /** Ends the ORM's transaction. Never rejects, because the outcome is already final. */
  async end(committed: boolean): Promise<void> {
    this.#phase = "ended";
    this.#outcome.resolve(committed);
    // After a rollback the ORM may still be waiting for a hung statement.
    if (!committed) return;
    await this.#finished?.catch((error) => {
      log.error("{orm} failed with {error} after the commit; check its transaction hooks", {
        orm: this.#adapter.name,
        error: errorType(error),
      });
    });
  }

  /** Whether a statement that begins or ends a transaction is the ORM's own. The guarded handle refuses any other. */
  #skips(statement: string, dialect: DatabaseKind): boolean {
    if (this.#phase === "ended") return true;
    if (this.#phase === "starting" && isPlainBegin(statement, dialect)) {
      this.#phase = "begun";
      return true;
    }
    this.#endedByUser = true;
    return false;
  }
}

interface PgPool {
  connect(...args: unknown[]): unknown;
}

interface MysqlPool {
  getConnection(callback: (error: unknown, connection?: LentConnection) => void): void;
}

/**
 * For adapters of ORMs that take connections only from their `pg` or mysql2 pool. Wraps this pool's `connect` or
 * `getConnection`, so that it returns the outbox's connection while an adapter's `transaction` is starting. On MySQL it
 * also lets the outbox join Kysely's transactions on this pool. All other calls are unchanged.
 *
 * @throws {TypeError} if `pool` is not a `pg` or mysql2 pool
 */
export function lendThrough(pool: OrmPool): void {
  // A mysql2 promise pool takes its connections from the callback pool in `pool`.
  const core = hasMethods(pool, "getConnection") && !hasMethods(pool, "connect")
    ? (pool as { pool?: object }).pool ?? pool
    : pool;
  if (lendingPools.has(core)) return;
  if (hasMethods<MysqlPool>(core, "getConnection", "promise")) lendThroughMysql(core);
  else if (hasMethods<PgPool>(core, "connect", "query") && !hasMethods(core, "unprepare")) lendThroughPg(core);
  else throw new TypeError("Cannot make an ORM adapter: pass the pg Pool or mysql2 pool that the ORM was created with");
  lendingPools.add(core);
}

function lendThroughPg(pool: PgPool): void {
  if (hasMethods<EventEmitter>(pool, "on")) followSharedPool(pool);
  const { connect } = pool;
  pool.connect = (...args) => {
    // The callback form serves `pool.query`, which is never part of a transaction.
    const lent = args.length === 0 ? offers.getStore()?.() : undefined;
    return lent === undefined ? Reflect.apply(connect, pool, args) : Promise.resolve(lent);
  };
}

function lendThroughMysql(pool: MysqlPool): void {
  const { getConnection } = pool;
  pool.getConnection = (callback) => {
    const lent = offers.getStore()?.();
    if (lent !== undefined) return callback(null, answeringProbes(lent));
    getConnection.call(pool, (error, connection) => callback(error, connection && answeringProbes(connection)));
  };
}

/** Makes a mysql2 connection answer `CONNECTION_PROBE` without a round trip. */
function answeringProbes(connection: LentConnection): LentConnection {
  if (probedConnections.has(connection)) return connection;
  probedConnections.add(connection);
  const { query } = connection;
  connection.query = (...args: unknown[]) => {
    if (args[0] !== CONNECTION_PROBE) return Reflect.apply(query, connection, args);
    const [, [found], callback] = args as [string, [(connection: unknown) => void], (error: null, rows: []) => void];
    found(connection);
    callback(null, []);
  };
  return connection;
}
