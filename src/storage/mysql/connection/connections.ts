import { MigrationsMissing } from "../../../errors.ts";
import { realSleep } from "../../../util/clock.ts";
import {
  DEADLINE_MS,
  IDLE_LIMIT_MS,
  MIGRATION_DEADLINE_MS,
  NoAnswer,
  PING_TIMEOUT_MS,
  SLOW_STATEMENT_FACTOR,
  withDeadline,
} from "../../shared/deadline.ts";
import type { PoolTrimmer } from "../../shared/pool_trimmer.ts";
import type { Migration, StorageTransaction } from "../../storage.ts";
import { inDatabase } from "../own_database.ts";
import { type MysqlSession, type SendStatement, sessionOver, type TextRow } from "../session.ts";
import { quoted, raw, withAllRows } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import {
  cutConnection,
  type DriverConnection,
  type DriverPool,
  driverPoolOf,
  getConnection,
  hasPromiseWrapper,
  idleCount,
  innerPoolOf,
  isAutocommitting,
  isOutsideTransaction,
  isPoolFull,
  sendStatement,
} from "../drivers/mysql2.ts";
import {
  DEADLOCK,
  DUPLICATE_XID,
  errnoOf,
  failureOf,
  isConnectionLoss,
  isReadOnly,
  needsNewConnection,
  NO_SUCH_TABLE,
  TRANSACTION_IN_PROGRESS,
  translateOutage,
  whileReconnecting,
} from "../drivers/errors.ts";
import { trimmerOf } from "../drivers/idle_connections.ts";
import { readSetup, requireSafeSetup } from "./requirements.ts";
import { selectedDatabase, StartingDatabase } from "./starting_database.ts";
import { ManagedTransaction, ORDINARY, type TransactionCommands, xaCommands } from "./managed_transaction.ts";

/** `relay` serves claims, renewals and settlements, which must not wait for receivers. `work` serves everything else. */
export type PoolName = "relay" | "work";

/** Where statements run. Only `work` has the long deadline; `brief` is its pool with the short one. */
export type SessionKind = PoolName | "brief";

/** Returns a row if the server accepts writes. */
const WRITABLE = "select 1 from dual where not (@@read_only or @@innodb_read_only)";

/** At the connection limit, how often a request looks for an idle connection, and how often it asks for a new one. */
const IDLE_POLL_MS = 20;
const RECONNECT_MS = 1000;

const DEADLOCK_ATTEMPTS = 3;

/** How many unusable connections are replaced before giving up, unless the pool can hold more. */
const MIN_REPLACEMENTS = 10;

/** A failed statement does not wait longer than this for its explanation, which needs a free connection. */
const EXPLANATION_TIMEOUT_MS = 2000;

/** A connection came from its pool in a state that a new connection might not have. */
class LeftoverState extends TypeError {}

/** A storage's pools. Hands out sessions and transactions, and translates their errors. */
export class Connections {
  readonly tables: MysqlTables;
  /** Set by the storage, to explain a missing table. */
  pendingMigrations: () => Promise<readonly Migration[]> = () => Promise.resolve([]);
  readonly #deadlineMs: number;
  readonly #address: string | undefined;
  readonly #source: unknown;
  readonly #factory: ((options: { connectionLimit: number }) => unknown) | undefined;
  readonly #sizes: Readonly<Record<PoolName, number>>;
  #opened: Readonly<Record<PoolName, DriverPool>> | undefined;
  #trimmers: Readonly<Partial<Record<PoolName, PoolTrimmer | undefined>>> = {};
  /** The pool's `StartingDatabase`, or else what the storage's first connection has selected. Never changes once set. */
  #database: string | undefined;
  readonly #verified = { own: false, joined: false };
  /** Counts the connections handed out, which shows that a full pool is making progress. */
  #checkouts = 0;
  #openTransactions = 0;
  #closing: Promise<unknown> | undefined;

  /** @throws {TypeError} if the source is neither a pool nor a function */
  constructor(
    source: unknown,
    tables: MysqlTables,
    maxConnections: number,
    address: string | undefined,
    deadlineMs: number = DEADLINE_MS,
  ) {
    this.tables = tables;
    this.#deadlineMs = deadlineMs;
    this.#address = address;
    this.#source = source;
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

  /** The same for all storages that share the work pool. */
  get identity(): object {
    return this.#factory === undefined ? this.#pools.work : this;
  }

  /** Whether this connection is from the shared pool, which has no other to spare. Its holder could wait for itself. */
  fillsPool(connection: DriverConnection): boolean {
    if (this.#factory !== undefined) return false;
    const pool = innerPoolOf(this.#pools.work);
    return connection.config.pool === pool && isPoolFull(pool);
  }

  /** The text to send for one of this library's statements, so that the session's state does not change its meaning. */
  finalText(text: string, joined?: DriverConnection): string {
    const database = this.#ownDatabase;
    return withAllRows(database === undefined || joined && this.#isForeign(joined) ? text : inDatabase(text, database));
  }

  /** Finds the storage's database if a join needs it first. Returns undefined if there is nothing to wait for. */
  findDatabase(joined: DriverConnection): Promise<void> | undefined {
    if (!this.#isDatabaseUnknown || this.#isForeign(joined)) return undefined;
    if (!this.fillsPool(joined)) return this.#start("work", (connection) => Promise.resolve(connection.release?.()));
    // No new connection can be opened, so the join uses the selected database, and a later use finds the storage's.
    return this.verify(joined, true).catch((error) => {
      if (!(error instanceof LeftoverState)) throw error;
    });
  }

  /** A session on a pool. `what` completes "Cannot ..." in its errors. */
  session(what: string, kind: SessionKind): MysqlSession {
    const pool = kind === "brief" ? "work" : kind;
    // The long deadline exceeds the server's default wait for a lock, whose error says more.
    const deadlineMs = this.#deadlineMs * (kind === "work" ? SLOW_STATEMENT_FACTOR : 1);
    const translate = async (error: unknown): Promise<never> => {
      throw await this.translateError(what, error);
    };
    return {
      ...sessionOver((...args) => this.#using(pool, deadlineMs, (send) => send(...args)).catch(translate)),
      atomically: (work) => this.#atomically(pool, deadlineMs, work).catch(translate),
    };
  }

  /** The session of `within`, or else one on the pool. */
  sessionOf(what: string, within: StorageTransaction | undefined, kind: SessionKind): MysqlSession {
    if (within === undefined) return this.session(what, kind);
    if (within.wrapped !== undefined) return this.sessionOf(what, within.wrapped, kind);
    const { sessionFor } = within as { sessionFor?: (what: string) => MysqlSession };
    if (sessionFor === undefined) throw new TypeError(`Cannot ${what}: the transaction belongs to another storage`);
    return sessionFor.call(within, what);
  }

  /**
   * Runs work on one connection, outside any transaction, for as long as a migration may take. The storage's database is
   * selected meanwhile, because the text of a migration names none.
   */
  async exclusive<R>(what: string, work: (session: MysqlSession) => Promise<R>): Promise<R> {
    try {
      return await this.#using("work", MIGRATION_DEADLINE_MS, async (send) => {
        const session = sessionOver(send);
        const selected = await selectedDatabase(session);
        const use = (name: string): Promise<number> => session.execute(raw(`use ${quoted(name)}`));
        if (selected === this.#database) return await work(session);
        await use(this.#database!);
        try {
          return await work(session);
        } finally {
          if (selected !== null) await use(selected).catch(() => {});
        }
      });
    } catch (error) {
      throw translateOutage(what, this.address, error);
    }
  }

  /** Begins a transaction for the application's work. Call `ended` once it is over. */
  async begin(what: string, idleMs?: number): Promise<ManagedTransaction> {
    try {
      const tx = await this.#begin("work", xaCommands(), idleMs);
      this.#openTransactions++;
      return tx;
    } catch (error) {
      throw await this.translateError(what, error);
    }
  }

  /**
   * Whether the server still has an XA transaction, in which case it refuses to start another with the same id. Unlike a
   * search of the process list, this works through proxies, and a new server cannot have reused the id.
   */
  async hasTransaction({ begin, rollback }: TransactionCommands): Promise<boolean> {
    try {
      await this.#using("relay", this.#deadlineMs, async (send) => {
        for (const text of [begin, ...rollback]) await send(text, {});
      });
      return false;
    } catch (error) {
      if (errnoOf(error) === DUPLICATE_XID) return true;
      throw await this.translateError("check a transaction's session", error);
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
    const wasUnknown = this.#isDatabaseUnknown;
    const joined = isOwnPool ? undefined : connection;
    const session = sessionOver((text) => sendStatement(connection, this.finalText(text, joined)));
    const setup = await readSetup(session, this.tables);
    if (isOwnPool && wasUnknown && setup.database !== StartingDatabase.of(this.#pools.work).configured) {
      throw new LeftoverState(
        `Cannot use the database at ${this.address}: a connection has selected another, and it is unclear whether the ` +
          `pool's listener or a later USE did; call mysqlStorage before the pool's first query`,
      );
    }
    requireSafeSetup(setup, this.address);
    if (isOwnPool) this.#database ??= setup.database!;
    this.#verified[kind] = true;
  }

  /** Translates errors caused by an outage or by missing migrations. */
  async translateError(what: string, error: unknown): Promise<unknown> {
    if (errnoOf(error) === NO_SUCH_TABLE && !/migrations/.test(String(error))) {
      const missing = await withDeadline(this.pendingMigrations(), EXPLANATION_TIMEOUT_MS).catch(() => []);
      if (missing.length > 0) return new MigrationsMissing({ name: "MySQL", address: this.address }, missing);
    }
    this.onError(error);
    return translateOutage(what, this.address, error);
  }

  /**
   * After a switchover or a silent drop, every idle connection would fail one request, and the application's own would
   * be released to fail again. So the first such error closes the others that have the same fault.
   */
  onError(error: unknown): void {
    if (isReadOnly(error)) this.#evict(`${WRITABLE} and not @@transaction_read_only`);
    else if (error instanceof NoAnswer) this.#evict("select 1");
  }

  /** Closes the idle connections on which `test` does not return a row in time. */
  #evict(test: string): void {
    const timeoutMs = Math.min(this.#deadlineMs, PING_TIMEOUT_MS);
    const check = async (connection: DriverConnection): Promise<void> => {
      const rows = await withDeadline(sendStatement(connection, `${test} limit 1`), timeoutMs).catch(() => []);
      if ((rows as TextRow[]).length > 0) connection.release?.();
      else cutConnection(connection);
    };
    for (const pool of Object.values(this.#opened ?? {})) {
      for (let left = idleCount(pool); left > 0; left--) getConnection(pool).then(check).catch(() => {});
    }
  }

  /** Whether the server is read-only. If so, closes the connection, so that the next may reach the new primary. */
  async isReadOnly(): Promise<boolean> {
    let connection: DriverConnection | undefined;
    let isWritable = false;
    try {
      connection = await this.#start("relay", (one) => Promise.resolve(one));
      const check = sendStatement(connection, `${WRITABLE} limit 1`);
      isWritable = (await withDeadline(check, this.#deadlineMs) as TextRow[]).length > 0;
      if (!isWritable) this.#evict(WRITABLE);
      return !isWritable;
    } catch (error) {
      throw await this.translateError("reach the database", error);
    } finally {
      if (isWritable) connection!.release?.();
      else if (connection !== undefined) cutConnection(connection);
    }
  }

  /** Closes the pools that a factory made. */
  async close(): Promise<void> {
    if (this.#factory === undefined || this.#opened === undefined) return;
    for (const trimmer of Object.values(this.#trimmers)) trimmer?.stop();
    const ends = (): Promise<unknown>[] =>
      Object.values(this.#pools).map((pool) => new Promise((end) => pool.end(end)));
    await (this.#closing ??= withDeadline(Promise.all(ends()), this.#deadlineMs).catch(() => {}));
  }

  get #ownDatabase(): string | undefined {
    return this.#database ??= StartingDatabase.of(this.#pools.work).name ?? StartingDatabase.of(this.#pools.relay).name;
  }

  get #isDatabaseUnknown(): boolean {
    return this.#ownDatabase === undefined &&
      Object.values(this.#pools).every((pool) => StartingDatabase.of(pool).isUnknown);
  }

  /**
   * Whether a joined connection was opened on another database, or came through a wrapper that may have selected one. It
   * then uses the outbox there, as on other backends.
   */
  #isForeign({ config }: DriverConnection): boolean {
    if (hasPromiseWrapper(this.#source)) return true;
    const { work } = this.#pools;
    const { database } = config.pool?.config.connectionConfig ?? config;
    return !!database && config.pool !== work && database !== this.#ownDatabase &&
      database !== StartingDatabase.of(work).configured;
  }

  /** A factory is first called here. */
  get #pools(): Readonly<Record<PoolName, DriverPool>> {
    if (this.#opened !== undefined) return this.#opened;
    const make = (name: PoolName): DriverPool => requirePool(this.#factory!({ connectionLimit: this.#sizes[name] }));
    const pools = { work: make("work"), relay: make("relay") };
    this.#trimmers = { work: trimmerOf(pools.work), relay: trimmerOf(pools.relay) };
    if (pools.work !== pools.relay) return this.#opened = pools;
    throw new TypeError("Cannot use the MySQL storage: its function must make a new pool each time; or pass the pool");
  }

  async #using<R>(
    pool: PoolName,
    deadlineMs: number,
    work: (send: SendStatement) => Promise<R>,
  ): Promise<R> {
    // A factory's relay pool never runs the application's statements.
    const isPrivate = pool === "relay" && this.#factory !== undefined;
    const connection =
      await (isPrivate ? this.#checkOut(pool) : this.#start(pool, (one) => this.#requireAutocommit(one)));
    let isUsable = true;
    try {
      return await work((text, { tolerated }) =>
        withDeadline(sendStatement(connection, this.finalText(text), tolerated), deadlineMs).catch((error) => {
          if (needsNewConnection(error)) isUsable = false;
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
      const tx = await this.#begin(pool, ORDINARY, IDLE_LIMIT_MS);
      let last: Promise<unknown> = Promise.resolve();
      // One statement at a time, and none after a failure: behind a deadlock, a write would commit by itself.
      const session = sessionOver((text, { tolerated }) => {
        const send = (): Promise<unknown> =>
          tx.failure ? Promise.reject(tx.failure.cause) : tx.send(this.finalText(text), deadlineMs, tolerated);
        return last = last.then(send, send);
      });
      try {
        const result = await work(session);
        await tx.commit();
        return result;
      } catch (error) {
        await last.catch(() => {});
        await tx.rollback();
        if (errnoOf(error) !== DEADLOCK || attempt === DEADLOCK_ATTEMPTS) throw error;
      }
    }
  }

  #begin(pool: PoolName, commands: TransactionCommands, idleMs: number | undefined): Promise<ManagedTransaction> {
    return this.#start(pool, (connection) => ManagedTransaction.begin(connection, commands, this.#deadlineMs, idleMs));
  }

  /** Otherwise a write would never commit, and reads would stay on one snapshot. */
  async #requireAutocommit(connection: DriverConnection): Promise<DriverConnection> {
    try {
      const reply = await withDeadline(sendStatement(connection, "do 0"), this.#deadlineMs);
      if (isOutsideTransaction(reply) && isAutocommitting(reply)) return connection;
      throw new LeftoverState(
        `Cannot use the database at ${this.address}: the pool's connections are in a transaction, or autocommit is ` +
          `off; end each transaction and restore autocommit before releasing a connection`,
      );
    } catch (error) {
      cutConnection(connection);
      throw error;
    }
  }

  /** Takes a connection for `start`, which closes it on failure. Takes another if it came from the pool unusable. */
  async #start<R>(pool: PoolName, start: (connection: DriverConnection) => Promise<R>): Promise<R> {
    for (let replaced = 0;; replaced++) {
      let connection: DriverConnection | undefined;
      try {
        return await start(connection = await this.#checkOut(pool));
      } catch (error) {
        const wasClosed = connection && replaced === 0 && isConnectionLoss(error) && !(error instanceof NoAnswer);
        const hadLeftovers = error instanceof LeftoverState || errnoOf(error) === TRANSACTION_IN_PROGRESS;
        if (!(wasClosed || hadLeftovers)) throw error;
        if (replaced >= Math.max(MIN_REPLACEMENTS, this.#pools[pool].config.connectionLimit)) throw error;
      }
    }
  }

  /** mysql2 fails a request whose new connection is over the server's limit. Here it waits for one of the others. */
  async #checkOut(name: PoolName): Promise<DriverConnection> {
    const { work, [name]: own } = this.#pools;
    const until = performance.now() + this.#deadlineMs / 4;
    for (let from = name;; from = idleCount(own) === 0 && idleCount(work) > 0 ? "work" : name) {
      try {
        const connection = await this.#take(from);
        return from === name ? connection : await this.#requireAutocommit(connection);
      } catch (error) {
        if (failureOf(error)?.cause !== "connectionLimit" || performance.now() >= until) throw error;
      }
      const reconnectAt = Math.min(performance.now() + RECONNECT_MS, until);
      do await realSleep(IDLE_POLL_MS); while (
        idleCount(own) + idleCount(work) === 0 && performance.now() < reconnectAt
      );
    }
  }

  async #take(name: PoolName): Promise<DriverConnection> {
    const pending = StartingDatabase.of(this.#pools[name]).getConnection();
    let seen = this.#checkouts;
    // Waiting for a connection that other work holds is not an outage.
    const isQueued = (): boolean =>
      seen !== (seen = this.#checkouts) || name === "work" && this.#openTransactions >= this.maxTransactions;
    let connection: DriverConnection | undefined;
    try {
      connection = await withDeadline(pending, this.#deadlineMs, isQueued);
      this.#checkouts++;
      this.#trimmers[name]?.recordUse();
      if (this.#verified.own) return connection;
      await withDeadline(this.verify(await this.#requireAutocommit(connection), true), this.#deadlineMs);
      return connection;
    } catch (error) {
      if (connection !== undefined && (isConnectionLoss(error) || error instanceof LeftoverState)) {
        cutConnection(connection);
      } else pending.then((late) => late.release?.(), () => {});
      // Until a login has worked, a rejected one is a mistake in the setup and not an outage.
      throw connection === undefined && this.#verified.own ? whileReconnecting(error as object) : error;
    }
  }
}

function requirePool(value: unknown): DriverPool {
  const pool = driverPoolOf(value);
  if (pool === undefined) {
    throw new TypeError(
      "Cannot make a MySQL storage: pass a pool from mysql2's createPool, or a function that makes one",
    );
  }
  // Starts to watch for a new connection.
  StartingDatabase.of(pool);
  return pool;
}
