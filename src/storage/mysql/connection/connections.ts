import { MigrationsMissing } from "../../../errors.ts";
import { DEADLINE_MS, MIGRATION_DEADLINE_MS, NoAnswer, withDeadline } from "../../shared/deadline.ts";
import type { Migration, StorageTransaction } from "../../storage.ts";
import { type MysqlSession, type SendStatement, sessionOver, type TextRow } from "../session.ts";
import type { MysqlTables } from "../tables.ts";
import {
  cutConnection,
  type DriverConnection,
  type DriverPool,
  driverPoolOf,
  isPoolFull,
  sendStatement,
} from "./driver.ts";
import { DEADLOCK, errnoOf, isConnectionLoss, isReadOnly, NO_SUCH_TABLE, translateOutage } from "./errors.ts";
import { requireSafeSetup, setupQuery } from "./requirements.ts";
import { SLOW_DEADLINE_MS, XaTransaction } from "./xa_transaction.ts";

/** `relay` serves claims, renewals and settlements, which must not wait for receivers. `work` serves everything else. */
export type PoolName = "relay" | "work";

/** How long the server keeps the locks of a process that freezes inside one of our short transactions. */
const IDLE_LIMIT_MS = 15_000;

const DEADLOCK_ATTEMPTS = 3;

/** A failed statement does not wait longer than this for its explanation, which needs a free connection. */
const EXPLANATION_TIMEOUT_MS = 2000;

/** A storage's pools. Hands out sessions and transactions, and translates their errors. */
export class Connections {
  readonly tables: MysqlTables;
  /** Set by the storage, to explain a missing table. */
  pendingMigrations: () => Promise<readonly Migration[]> = () => Promise.resolve([]);
  readonly #address: string | undefined;
  readonly #factory: ((options: { connectionLimit: number }) => unknown) | undefined;
  readonly #sizes: Readonly<Record<PoolName, number>>;
  #opened: Readonly<Record<PoolName, DriverPool>> | undefined;
  readonly #verified = { own: false, joined: false };
  /** Counts the connections handed out, which shows that a full pool is making progress. */
  #checkouts = 0;
  #openTransactions = 0;
  #closing: Promise<unknown> | undefined;

  /** @throws {TypeError} if the source is neither a pool nor a function */
  constructor(source: unknown, tables: MysqlTables, maxConnections: number, address: string | undefined) {
    this.tables = tables;
    this.#address = address;
    const relay = maxConnections >= 16 ? 4 : maxConnections >= 8 ? 2 : 1;
    this.#sizes = { work: maxConnections - relay, relay };
    if (typeof source === "function") this.#factory = source as (options: { connectionLimit: number }) => unknown;
    else this.#opened = { work: requirePool(source), relay: requirePool(source) };
  }

  get address(): string {
    if (this.#address !== undefined) return this.#address;
    const { host, port, socketPath, database = "" } = this.#pools.work.config.connectionConfig;
    return `mysql://${socketPath ?? `${host}:${port}`}/${database}`;
  }

  /** How many transactions of receivers may be open at once. One connection stays free for everything else. */
  get maxTransactions(): number {
    // A limit of 0 means none.
    const limit = this.#opened ? this.#opened.work.config.connectionLimit || 1000 : this.#sizes.work;
    return Math.max(1, limit - 1);
  }

  /** Whether this connection is from the shared pool, which has no other to spare. Its holder could wait for itself. */
  fillsPool(connection: DriverConnection): boolean {
    return this.#factory === undefined && connection.config.pool === this.#pools.work && isPoolFull(this.#pools.work);
  }

  /** A session on a pool. `what` completes "Cannot ..." in its errors. */
  session(what: string, pool: PoolName): MysqlSession {
    const deadlineMs = pool === "relay" ? DEADLINE_MS : SLOW_DEADLINE_MS;
    const translate = async (error: unknown): Promise<never> => {
      throw await this.translateError(what, error);
    };
    return {
      ...sessionOver((...args) => this.#using(pool, deadlineMs, (send) => send(...args)).catch(translate)),
      atomically: (work) => this.#atomically(pool, deadlineMs, work).catch(translate),
    };
  }

  /** The session of `within`, or else one on the pool. */
  sessionOf(what: string, within: StorageTransaction | undefined, pool: PoolName): MysqlSession {
    if (within === undefined) return this.session(what, pool);
    if (within.wrapped !== undefined) return this.sessionOf(what, within.wrapped, pool);
    const { sessionFor } = within as { sessionFor?: (what: string) => MysqlSession };
    if (sessionFor === undefined) throw new TypeError(`Cannot ${what}: the transaction belongs to another storage`);
    return sessionFor.call(within, what);
  }

  /** Runs work on one connection, outside any transaction, for as long as a migration may take. */
  async exclusive<R>(what: string, work: (session: MysqlSession) => Promise<R>): Promise<R> {
    try {
      return await this.#using("work", MIGRATION_DEADLINE_MS, (send) => work(sessionOver(send)));
    } catch (error) {
      throw translateOutage(what, this.address, error);
    }
  }

  /** Begins a transaction for the application's work. Call `ended` once it is over. */
  async begin(what: string, idleMs?: number): Promise<XaTransaction> {
    try {
      const tx = await this.#begin("work", idleMs);
      this.#openTransactions++;
      return tx;
    } catch (error) {
      throw await this.translateError(what, error);
    }
  }

  ended(): void {
    this.#openTransactions--;
  }

  /**
   * Checks the setup, until it has passed once.
   *
   * @throws {TypeError} if it is unsafe
   */
  async verify(connection: DriverConnection, isOwnPool: boolean): Promise<void> {
    const kind = isOwnPool ? "own" : "joined";
    if (this.#verified[kind]) return;
    const [row] = await sendStatement(connection, setupQuery(this.tables).text) as TextRow[];
    requireSafeSetup(row!, this.address, isOwnPool);
    this.#verified[kind] = true;
  }

  /** Translates errors caused by an outage or by missing migrations. */
  async translateError(what: string, error: unknown): Promise<unknown> {
    if (errnoOf(error) === NO_SUCH_TABLE && !/migrations/.test(String(error))) {
      const missing = await withDeadline(this.pendingMigrations(), EXPLANATION_TIMEOUT_MS).catch(() => []);
      if (missing.length > 0) return new MigrationsMissing({ name: "MySQL", address: this.address }, missing);
    }
    return translateOutage(what, this.address, error);
  }

  /** Whether the server is read-only. If so, closes the connection, so that the next may reach the new primary. */
  async isReadOnly(): Promise<boolean> {
    let connection: DriverConnection | undefined;
    let isWritable = false;
    try {
      connection = await this.#checkOut("relay");
      const check = sendStatement(connection, "select 1 from dual where not (@@read_only or @@innodb_read_only)");
      isWritable = (await withDeadline(check, DEADLINE_MS) as TextRow[]).length > 0;
      return !isWritable;
    } catch (error) {
      throw translateOutage("reach the database", this.address, error);
    } finally {
      if (isWritable) connection!.release?.();
      else if (connection !== undefined) cutConnection(connection);
    }
  }

  /** Closes the pools that a factory made. */
  async close(): Promise<void> {
    if (this.#factory === undefined || this.#opened === undefined) return;
    const ends = (): Promise<unknown>[] =>
      Object.values(this.#pools).map((pool) => new Promise((end) => pool.end(end)));
    await (this.#closing ??= withDeadline(Promise.all(ends()), DEADLINE_MS).catch(() => {}));
  }

  /** A factory is first called here. */
  get #pools(): Readonly<Record<PoolName, DriverPool>> {
    if (this.#opened !== undefined) return this.#opened;
    const make = (name: PoolName): DriverPool => requirePool(this.#factory!({ connectionLimit: this.#sizes[name] }));
    const pools = { work: make("work"), relay: make("relay") };
    if (pools.work !== pools.relay) return this.#opened = pools;
    throw new TypeError("Cannot use the MySQL storage: its function must make a new pool each time; or pass the pool");
  }

  async #using<R>(
    pool: PoolName,
    deadlineMs: number,
    work: (send: SendStatement) => Promise<R>,
  ): Promise<R> {
    const connection = await this.#checkOut(pool);
    let isUsable = true;
    try {
      return await work((text, { tolerated }) =>
        withDeadline(sendStatement(connection, text, tolerated), deadlineMs).catch((error) => {
          if (isConnectionLoss(error) || isReadOnly(error)) isUsable = false;
          if (!isUsable) cutConnection(connection);
          throw error;
        })
      );
    } finally {
      if (isUsable) connection.release?.();
    }
  }

  async #atomically<R>(pool: PoolName, deadlineMs: number, work: (tx: MysqlSession) => Promise<R>): Promise<R> {
    for (let attempt = 1;; attempt++) {
      const tx = await this.#begin(pool, IDLE_LIMIT_MS);
      try {
        const result = await work(sessionOver((text, { tolerated }) => tx.send(text, deadlineMs, tolerated)));
        await tx.commit();
        return result;
      } catch (error) {
        await tx.rollback();
        if (errnoOf(error) !== DEADLOCK || attempt === DEADLOCK_ATTEMPTS) throw error;
      }
    }
  }

  async #begin(pool: PoolName, idleMs: number | undefined): Promise<XaTransaction> {
    const connection = await this.#checkOut(pool);
    try {
      return await XaTransaction.begin(connection, idleMs);
    } catch (error) {
      // The server may have closed the connection while it was in the pool.
      if (!isConnectionLoss(error) || error instanceof NoAnswer) throw error;
      return await XaTransaction.begin(await this.#checkOut(pool), idleMs);
    }
  }

  async #checkOut(name: PoolName): Promise<DriverConnection> {
    const pool = this.#pools[name];
    const pending = new Promise<DriverConnection>((resolve, reject) => {
      pool.getConnection((error, connection) => error ? reject(error) : resolve(connection));
    });
    let seen = this.#checkouts;
    // Waiting for a connection that other work holds is not an outage.
    const isQueued = (): boolean =>
      seen !== (seen = this.#checkouts) || name === "work" && this.#openTransactions >= this.maxTransactions;
    let connection: DriverConnection | undefined;
    try {
      connection = await withDeadline(pending, DEADLINE_MS, isQueued);
      this.#checkouts++;
      if (!this.#verified.own) await withDeadline(this.verify(connection, true), DEADLINE_MS);
      return connection;
    } catch (error) {
      if (connection !== undefined && isConnectionLoss(error)) cutConnection(connection);
      else pending.then((late) => late.release?.(), () => {});
      throw error;
    }
  }
}

function requirePool(value: unknown): DriverPool {
  const pool = driverPoolOf(value);
  if (pool !== undefined) return pool;
  throw new TypeError(
    "Cannot make a MySQL storage: pass a pool from mysql2's createPool, or a function that makes one",
  );
}
