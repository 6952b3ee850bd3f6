import { MigrationsMissing } from "../../../errors.ts";
import { realSleep } from "../../../util/clock.ts";
import { isDirectInstance } from "../../../util/realm.ts";
import {
  DEADLINE_MS,
  IDLE_LIMIT_MS,
  MIGRATION_DEADLINE_MS,
  NoAnswer,
  PING_TIMEOUT_MS,
  SLOW_STATEMENT_FACTOR,
  withDeadline,
} from "../../connection/deadline.ts";
import { fullPoolError } from "../../connection/full_pool.ts";
import { nullable, text } from "../../sql/columns.ts";
import type { Migration } from "../../contract/storage.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import { inDatabase } from "../own_database.ts";
import { selectValues } from "../select.ts";
import { type MysqlSession, type SendStatement, sessionOver, type TextRow } from "../session.ts";
import { quoted, raw, withAllRows } from "../escaped_sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import {
  cutConnection,
  type DriverConnection,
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
import { type PoolName, Pools } from "./pools.ts";
import { readSetup, requireSafeSetup } from "./requirements.ts";
import { StartingDatabase } from "./starting_database.ts";
import { ManagedTransaction, ORDINARY, type TransactionCommands, xaCommands } from "./managed_transaction.ts";
import { StandbyWatch } from "../../connection/standby_watch.ts";
import { inspectStandby } from "../standby.ts";

/** The pool and timeout of a session's statements. */
export type SessionKind = keyof typeof SESSION_KINDS;

/**
 * With the short timeout, a dead connection shows soon. The long one is for statements that may wait for a lock. It
 * exceeds the server's default for that wait, whose error says more.
 */
const SESSION_KINDS = {
  "relay": { pool: "relay", timeout: "short" },
  "work": { pool: "work", timeout: "long" },
  "work, short timeout": { pool: "work", timeout: "short" },
} as const;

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

/**
 * Hands out sessions and transactions on a storage's pools, and translates their errors.
 *
 * The application uses the same connections, and mysql2 does not reset them by default. One may arrive with an open
 * transaction or without autocommit, and is then replaced. It may also have selected another database, so statements
 * name the storage's own.
 */
export class Connections {
  readonly tables: MysqlTables;
  readonly standby: StandbyWatch = new StandbyWatch({
    address: () => this.address,
    inspect: () => inspectStandby(this.session("inspect the database", "work, short timeout")),
  });
  /** Set by the storage, to explain a missing table. */
  pendingMigrations: () => Promise<readonly Migration[]> = () => Promise.resolve([]);
  readonly #deadlineMs: number;
  readonly #address: string | undefined;
  readonly #source: unknown;
  readonly #pools: Pools;
  /**
   * The pool's `StartingDatabase`, or else what the storage's first connection has selected. Never changes once set.
   */
  #database: string | undefined;
  /** Whether the setup has passed its check on a connection of the storage's, and on one that was joined. */
  readonly #verified = { own: false, joined: false };
  /** Counts the connections handed out, which shows that a full pool is making progress. */
  #checkouts = 0;
  #openTransactions = 0;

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
    this.#pools = new Pools(source, maxConnections);
  }

  get address(): string {
    if (this.#address !== undefined) return this.#address;
    const { host, port, socketPath, database = "" } = this.#pools.work.config.connectionConfig;
    return `mysql://${socketPath ?? `${host}:${port}`}/${database}`;
  }

  /** How many transactions of receivers may be open at once. One connection stays free for everything else. */
  get maxTransactions(): number {
    return Math.max(1, this.#pools.workLimit - 1);
  }

  /** How many connections the work pool can have. */
  get capacity(): number {
    return this.#pools.workLimit;
  }

  /** The same for all storages that share the work pool. */
  get identity(): object {
    return this.#pools.isShared ? this.#pools.work : this;
  }

  /** Whether this connection is from a full shared pool. If its holder asked for another, it could wait for itself. */
  fillsPool(connection: DriverConnection): boolean {
    return this.#pools.isFilledBy(connection);
  }

  /** Whether this connection is from the work pool. */
  hasLent(connection: DriverConnection): boolean {
    return connection.config.pool === innerPoolOf(this.#pools.work);
  }

  /** The text to send for one of our statements, so that neither a `USE` nor `sql_select_limit` affects it. */
  finalText(text: string): string {
    const database = this.#ownDatabase;
    return withAllRows(database === undefined ? text : inDatabase(text, database));
  }

  /** Finds the storage's database if a join needs it first. Returns undefined if there is nothing to wait for. */
  findDatabase(joined: DriverConnection): Promise<void> | undefined {
    if (!this.#isDatabaseUnknown) return undefined;
    if (!this.fillsPool(joined)) {
      return this.#checkOutUsable("work", (connection) => Promise.resolve(connection.release?.()));
    }
    // No new connection can be opened, so the join uses the selected database, and a later use finds the storage's.
    return this.verify(joined, "own").catch((error) => {
      if (!(error instanceof LeftoverState)) throw error;
    });
  }

  /** A session on a pool. `what` completes "Cannot ..." in its errors. */
  session(what: string, kind: SessionKind): MysqlSession {
    const { pool, timeout } = SESSION_KINDS[kind];
    const deadlineMs = this.#deadlineMs * (timeout === "long" ? SLOW_STATEMENT_FACTOR : 1);
    const translate = async (error: unknown): Promise<never> => {
      throw await this.translateError(what, error);
    };
    return {
      ...sessionOver((text, options) => {
        const run = () => this.#withConnection(pool, deadlineMs, (send) => send(text, options)).catch(translate);
        return options.isWrite ? this.standby.guard(what, run) : run();
      }),
      atomically: (work) => this.standby.guard(what, () => this.#atomically(pool, deadlineMs, work).catch(translate)),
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
   * Runs work on one connection, outside any transaction, for as long as a migration may take. The storage's database
   * is selected meanwhile, because the text of a migration names none.
   */
  async forMigration<R>(what: string, work: (session: MysqlSession) => Promise<R>): Promise<R> {
    try {
      return await this.#withConnection("work", MIGRATION_DEADLINE_MS, async (send) => {
        const session = sessionOver(send);
        const { selected } = await selectValues(session, { selected: nullable(text("database()")) });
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

  /** Begins a transaction for the application's work. Call `recordTransactionEnd` once it is over. */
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
   * Whether the server still has an XA transaction, in which case it refuses to start another with the same id. Unlike
   * a search of the process list, this works through proxies, and a new server cannot have reused the id.
   */
  async hasTransaction({ begin, rollback }: TransactionCommands): Promise<boolean> {
    try {
      await this.#withConnection("relay", this.#deadlineMs, async (send) => {
        for (const text of [begin, ...rollback]) await send(text, {});
      });
      return false;
    } catch (error) {
      if (errnoOf(error) === DUPLICATE_XID) return true;
      throw await this.translateError("check a transaction's session", error);
    }
  }

  /** Call once for each transaction that `begin` returned. */
  recordTransactionEnd(): void {
    this.#openTransactions--;
  }

  /**
   * Checks the setup, until it has passed once.
   *
   * @throws {TypeError} if it is unsafe
   */
  async verify(connection: DriverConnection, origin: "own" | "joined"): Promise<void> {
    if (this.#verified[origin]) return;
    const isOwnPool = origin === "own";
    const wasUnknown = this.#isDatabaseUnknown;
    const session = sessionOver((text) => sendStatement(connection, this.finalText(text)));
    const setup = await readSetup(session, this.tables);
    if (isOwnPool && wasUnknown && setup.database !== StartingDatabase.of(this.#pools.work).configured) {
      throw new LeftoverState(
        `Cannot use the database at ${this.address}: a connection has selected another, and it is unclear whether the ` +
          `pool's listener or a later USE did; call mysqlStorage before the pool's first query`,
      );
    }
    requireSafeSetup(setup, this.address);
    if (isOwnPool) this.#database ??= setup.database!;
    this.#verified[origin] = true;
  }

  /** Translates errors caused by an outage or by missing migrations. */
  async translateError(what: string, error: unknown): Promise<unknown> {
    if (errnoOf(error) === NO_SUCH_TABLE && !/migrations/.test(String(error))) {
      const missing = await withDeadline(this.pendingMigrations(), EXPLANATION_TIMEOUT_MS).catch(() => []);
      if (missing.length > 0) return new MigrationsMissing({ name: "MySQL", address: this.address }, missing);
    }
    this.onError(error);
    if (isDirectInstance(error, NoAnswer) && this.#pools.isShared && isPoolFull(innerPoolOf(this.#pools.work))) {
      return fullPoolError(this.#pools.work, what, this.address, error);
    }
    return translateOutage(what, this.address, error);
  }

  /**
   * Closes the idle connections that share an error's fault: they lead to a demoted primary, or were silently dropped.
   * Otherwise each would fail a request in turn, and the application would keep returning them to the pool.
   */
  onError(error: unknown): void {
    if (error instanceof NoAnswer) this.standby.onUnanswered();
    if (isReadOnly(error)) this.#evict(`${WRITABLE} and not @@transaction_read_only`);
    else if (error instanceof NoAnswer) this.#evict("select 1");
  }

  #evict(probe: string): void {
    this.#pools.evict(probe, Math.min(this.#deadlineMs, PING_TIMEOUT_MS));
  }

  /** Whether the server is read-only. If so, closes the connection, so that the next may reach the new primary. */
  async isReadOnly(): Promise<boolean> {
    let connection: DriverConnection | undefined;
    let isWritable = false;
    try {
      connection = await this.#checkOutUsable("relay", (taken) => Promise.resolve(taken));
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
    this.standby.close();
    await this.#pools.close(this.#deadlineMs);
  }

  get #ownDatabase(): string | undefined {
    return this.#database ??= StartingDatabase.of(this.#pools.work).name ?? StartingDatabase.of(this.#pools.relay).name;
  }

  get #isDatabaseUnknown(): boolean {
    return this.#ownDatabase === undefined &&
      [this.#pools.work, this.#pools.relay].every((pool) => StartingDatabase.of(pool).isUnknown);
  }

  /**
   * Whether a joined connection was opened on another database, or came through a wrapper that may have selected one.
   * Unlike after a stray `USE`, the application may then expect the outbox that is there.
   */
  mayUseOtherDatabase({ config }: DriverConnection): boolean {
    if (hasPromiseWrapper(this.#source)) return true;
    const { work } = this.#pools;
    const { database } = config.pool?.config.connectionConfig ?? config;
    return !!database && config.pool !== work && database !== this.#ownDatabase &&
      database !== StartingDatabase.of(work).configured;
  }

  /** Runs work on one connection, on which each statement commits by itself. */
  async #withConnection<R>(
    pool: PoolName,
    deadlineMs: number,
    work: (send: SendStatement) => Promise<R>,
  ): Promise<R> {
    // A factory's relay pool never runs the application's statements, so its connections need no check.
    const isPrivate = pool === "relay" && !this.#pools.isShared;
    const connection = isPrivate
      ? await this.#checkOut(pool)
      : await this.#checkOutUsable(pool, (connection) => this.#requireAutocommit(connection));
    let isUsable = true;
    try {
      return await work((text, { toleratedErrno }) =>
        withDeadline(sendStatement(connection, this.finalText(text), toleratedErrno), deadlineMs).catch((error) => {
          if (needsNewConnection(error)) isUsable = false;
          if (!isUsable) cutConnection(connection);
          throw error;
        })
      );
    } finally {
      if (isUsable) connection.release?.();
    }
  }

  /** Implements `MysqlSession.atomically` on a pool. */
  async #atomically<R>(pool: PoolName, deadlineMs: number, work: (tx: MysqlSession) => Promise<R>): Promise<R> {
    for (let attempt = 1;; attempt++) {
      const tx = await this.#begin(pool, ORDINARY, IDLE_LIMIT_MS);
      let last: Promise<unknown> = Promise.resolve();
      // One statement at a time, and none after a failure: a deadlock ends the transaction, so a write that was queued
      // behind it would commit by itself.
      const session = sessionOver((text, { toleratedErrno }) => {
        const send = (): Promise<unknown> =>
          tx.failure ? Promise.reject(tx.failure.cause) : tx.send(this.finalText(text), deadlineMs, toleratedErrno);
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
    return this.#checkOutUsable(
      pool,
      (connection) => ManagedTransaction.begin(connection, commands, this.#deadlineMs, idleMs),
    );
  }

  /**
   * Closes the connection and throws, unless its statements commit by themselves. Otherwise a write would never commit,
   * and reads would stay on one snapshot. The reply to the no-op `do 0` carries the session's status.
   */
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

  /**
   * Takes a connection and runs `firstUse`, which must close it on failure. Tries another if the server had closed the
   * first while it was idle, or if its last user left it in an unusable state.
   */
  async #checkOutUsable<R>(pool: PoolName, firstUse: (connection: DriverConnection) => Promise<R>): Promise<R> {
    for (let replaced = 0;; replaced++) {
      let connection: DriverConnection | undefined;
      try {
        connection = await this.#checkOut(pool);
        return await firstUse(connection);
      } catch (error) {
        const wasClosed = connection && replaced === 0 && isConnectionLoss(error) && !(error instanceof NoAnswer);
        const hadLeftovers = error instanceof LeftoverState || errnoOf(error) === TRANSACTION_IN_PROGRESS;
        if (!(wasClosed || hadLeftovers)) throw error;
        if (replaced >= Math.max(MIN_REPLACEMENTS, this.#pools[pool].config.connectionLimit)) throw error;
      }
    }
  }

  /**
   * Takes a connection, also when the server is at its connection limit. mysql2 then fails a request for which it would
   * open a new one. This waits instead for one to become idle, and lets the relay borrow from the work pool.
   */
  async #checkOut(name: PoolName): Promise<DriverConnection> {
    const requested = this.#pools[name];
    const { work } = this.#pools;
    const giveUpAt = performance.now() + this.#deadlineMs / 4;
    let from = name;
    while (true) {
      try {
        const connection = await this.#takeFromPool(from);
        return from === name ? connection : await this.#requireAutocommit(connection);
      } catch (error) {
        if (failureOf(error)?.cause !== "connectionLimit" || performance.now() >= giveUpAt) throw error;
      }
      const reconnectAt = Math.min(performance.now() + RECONNECT_MS, giveUpAt);
      do {
        await realSleep(IDLE_POLL_MS);
      } while (idleCount(requested) + idleCount(work) === 0 && performance.now() < reconnectAt);
      from = idleCount(requested) === 0 && idleCount(work) > 0 ? "work" : name;
    }
  }

  /** Asks the pool once for a connection. Checks the setup on it, unless that check has passed before. */
  async #takeFromPool(name: PoolName): Promise<DriverConnection> {
    const pending = StartingDatabase.of(this.#pools[name]).getConnection();
    let checkoutsSeen = this.#checkouts;
    // Waiting for a connection that other work holds is not an outage, so the deadline then starts again.
    const isQueued = (): boolean => {
      const hasServedOthers = this.#checkouts !== checkoutsSeen;
      checkoutsSeen = this.#checkouts;
      return hasServedOthers || name === "work" && this.#openTransactions >= this.maxTransactions;
    };
    let connection: DriverConnection | undefined;
    try {
      connection = await withDeadline(pending, this.#deadlineMs, isQueued);
      this.#checkouts++;
      this.#pools.recordUse(name);
      if (this.#verified.own) return connection;
      await withDeadline(this.verify(await this.#requireAutocommit(connection), "own"), this.#deadlineMs);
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
