/**
 * The connection pools of one Postgres storage.
 *
 * - The work pool runs transactions, users' statements, and this library's rare or slow statements.
 * - The relay pools run claims, lease renewals and settlements, so that busy receivers cannot hold those up.
 *
 * Given a URL or a factory, the storage creates and owns all of them. Given the application's own client, it uses that
 * as a shared work pool for everything, and never replaces or closes it.
 */
import { logger } from "../../../util/log.ts";
import { isDirectInstance } from "../../../util/realm.ts";
import { fullPoolError } from "../../connection/full_pool.ts";
import {
  DEADLINE_MS,
  NoAnswer,
  PING_TIMEOUT_MS,
  SLOW_STATEMENT_FACTOR,
  withDeadline,
} from "../../connection/deadline.ts";
import { retrySerializationFailure, retryStaleSession } from "./retry.ts";
import { PendingTransactions, PoolReplaced } from "./pending_transactions.ts";
import type {
  Begun,
  Client,
  FirstStatement,
  Joined,
  Parameter,
  Row,
  Run,
  Session,
  Statement,
} from "../drivers/client.ts";
import {
  adaptClient,
  configureClient,
  type Factory,
  isConnectionOf,
  type KnownClient,
  rejectNeonHttp,
  type Source,
} from "../drivers/detect.ts";
import { closingIdleConnections } from "../drivers/idle_connections.ts";
import { hasQueue, isFull } from "../drivers/pg_checkouts.ts";
import { isPgPool } from "../drivers/pg_shapes.ts";
import { detectingDeadlocks, isPglite } from "../drivers/pglite.ts";
import { TimedTransaction, transact } from "./timed_transaction.ts";
import {
  causeOf,
  codeOf,
  failureOf,
  isConnectionBroken,
  isPreparedElsewhere,
  isStartupOptionError,
} from "../drivers/errors.ts";
import { databaseError, translateFailure } from "../../connection/errors.ts";
import { deferredClient } from "./deferred_client.ts";
import { Failover } from "./failover.ts";
import { LimitedClient } from "./limited_client.ts";
import { DEFAULT_CONNECTIONS, type PoolSizes, poolSizes } from "./pool_sizes.ts";
import { PrepareSetting } from "./prepare_setting.ts";
import { type CommitMode, RelayPools } from "./relay_pools.ts";
import { POOL_CLOSE_TIMEOUT_MS, settlesWithin } from "../drivers/timers.ts";
import { UrlSource } from "./url_source.ts";
import { followSharedPool } from "../../connection/shared_pg_pools.ts";
import { StandbyWatch } from "../../connection/standby_watch.ts";
import { NO_STANDBY, type StandbyState } from "../../contract/standby.ts";
import { inspectStandby, mayWrite, warnIfWaitCancelled } from "./standby.ts";

/** How long a replaced pool may finish its commits before its connections are destroyed. */
const DRAIN_TIMEOUT_SECONDS = 10;

/** Minimum time between pool replacements, unless an established session was lost. */
const MIN_POOL_AGE_MS = 1_000;

/**
 * Once this many replaced pools are still draining, even a lost session does not shorten `MIN_POOL_AGE_MS`. Each of
 * them keeps its connections until its last transaction ends, and a server allows only 100 by default.
 */
const MAX_DRAINING_POOLS = 2;

/** Minimum time between warnings about the server's connection limit. */
const LIMIT_WARNING_INTERVAL_MS = 60_000;

const BUN_JSON_ADVICE =
  "With Bun.sql, prepare changes how JSON is stored: while the pooler keeps prepared statements, " +
  "a parameter from JSON.stringify is stored as a JSON string. To store the value that it encodes, cast it with " +
  "::text::jsonb, or set prepare: false on the storage";

const log = logger(["storage", "postgres"]);

/**
 * Runs statements on the right pool, applies timeouts and replaces broken pools. In all methods, `what` completes
 * "Cannot ..." in an error message.
 */
export class Connections<Tx> {
  /** The response timeout. */
  readonly deadlineMs: number;
  readonly failover: Failover = new Failover(this);
  readonly standby: StandbyWatch = new StandbyWatch({
    address: () => this.address,
    inspect: (timeoutMs) => this.#inspectStandby(timeoutMs),
  });
  /** Whether the database has one connection, so that a transaction blocks every other statement. */
  readonly isSingle: boolean;
  readonly #source: Source<Tx> | UrlSource<Tx>;
  /** Null if the work pool is the application's shared client. */
  readonly #factory: Factory<Tx> | UrlSource<Tx> | null;
  readonly #prepare: PrepareSetting;
  readonly #address: string | null;
  readonly #sizes: PoolSizes;
  /** Whether the user set `maxConnections`, which the factory must then respect. */
  readonly #isCapped: boolean;
  #work: LimitedClient<Tx>;
  readonly #relayPools: RelayPools<Tx> | null;
  /** The driver's client behind the work pool, if a factory made it. */
  #workDriver: KnownClient<Tx> | undefined;
  #reusesStatementNames = false;
  #replacedAt = -MIN_POOL_AGE_MS;
  #warnedAt = -Infinity;
  #isClosed = false;
  #evicting: Promise<unknown> | undefined;
  /** Terminations that failed while the server was unreachable. Their sessions still hold row locks. */
  readonly #pendingTerminations: [Statement, readonly Parameter[]][] = [];
  /** Pools that were replaced, until their transactions have ended. */
  readonly #draining = new Set<Client<Tx>>();
  readonly #usage = new WeakMap<Client<Tx>, PoolUsage>();

  constructor(
    source: Source<Tx> | UrlSource<Tx>,
    prepare: boolean | null,
    address: string | null,
    deadlineMs = DEADLINE_MS,
    maxConnections?: number,
  ) {
    if (typeof source !== "function" && !(source instanceof UrlSource) && adaptClient(source) === null) {
      throw new TypeError(
        "Cannot make a Postgres storage: expected a URL string, a postgres.js Sql, a pg Pool, a Bun SQL, or a function that " +
          "makes one",
      );
    }
    this.isSingle = isPglite(source);
    this.#source = source;
    this.deadlineMs = deadlineMs;
    this.#prepare = new PrepareSetting(prepare, {
      deadlineMs,
      address: () => this.address,
      reusesStatementNames: () => this.#reusesStatementNames,
      open: () => this.#createPool({ max: 1 }, false),
      stopPreparing: () =>
        configureClient(this.#workDriver, { startup: undefined, prepare: false, runsUserStatements: true }),
    });
    this.#address = address;
    this.#sizes = poolSizes(maxConnections ?? DEFAULT_CONNECTIONS);
    this.#isCapped = maxConnections !== undefined;
    const client = adaptClient<Tx>(source);
    if (client !== null) {
      if (this.#isCapped) {
        throw new TypeError(
          "Cannot use maxConnections with a shared client: set the client's own max, or pass a factory",
        );
      }
      if (isPgPool(source)) followSharedPool(source);
      this.#factory = null;
      this.#relayPools = null;
      this.#work = this.#withinServerLimit(client, true);
      return;
    }
    this.#factory = source as Factory<Tx> | UrlSource<Tx>;
    this.#relayPools = new RelayPools({
      make: (options) => this.#createPool(options, false, options.options !== undefined),
      sizes: this.#sizes,
      mayPrepare: prepare !== false,
      deadlineMs,
      onUnpinned: (rejection) => this.#onPoolerDetected(rejection),
      afterUnpinned: () => this.#prepare.settle(),
    });
    this.#work = this.#createPool({ max: this.#sizes.work }, true);
  }

  /** The response timeout of statements that may wait for locks or process many rows. */
  get longTimeoutMs(): number {
    return this.deadlineMs * SLOW_STATEMENT_FACTOR;
  }

  /** How many transactions of receivers may be open at once. */
  get maxTransactions(): number {
    // One connection stays free for single statements, which on a shared pool include claims.
    return Math.max(1, this.#work.max - 1);
  }

  /** The same for all storages that share the work pool. */
  get identity(): object {
    return this.#factory === null ? this.#source : this;
  }

  /** Whether a joined transaction is known to be on a connection of the application's shared client. */
  hasLent(joined: Joined<unknown>): boolean {
    return isConnectionOf(this.#source, joined);
  }

  /** Whether the shared pool is full, and an ORM hides whether its transaction is on one of the connections. */
  mayBeFilledBy({ throughOrm = false }: Joined<unknown>): boolean {
    return throughOrm && isPgPool(this.#source) && isFull(this.#source);
  }

  /** Whether a new transaction has to wait for one of ours to end. */
  get isFull(): boolean {
    return this.#isFull(this.#work);
  }

  /** How many connections the work pool can have now. At the server's connection limit, that is below its size. */
  get capacity(): number {
    return this.isFull ? this.#usageOf(this.#work).open : this.#work.max;
  }

  /** The database address, without the password. */
  get address(): string {
    return this.#address ?? this.#work.address;
  }

  /** Whether statements in users' transactions are prepared: null leaves it to the client. */
  get prepare(): boolean | null {
    return this.#prepare.value;
  }

  /** The pool on which users' statements run. */
  get work(): Client<Tx> {
    return this.#work;
  }

  /** Every pool that takes new statements. */
  get pools(): readonly Client<Tx>[] {
    return [this.#work, ...this.#relayPools?.clients ?? []];
  }

  /**
   * Runs a short statement that a relay waits for, such as a claim, renewal or settlement. Uses the work pool if there
   * are no relay pools, or if the server has no connection left for them.
   */
  async onRelayPool(
    what: string,
    statement: Statement,
    parameters: readonly Parameter[],
    commit: CommitMode = "synchronous",
  ): Promise<readonly Row[]> {
    if (this.#relayPools === null) {
      if (this.prepare === false) return await this.onWorkPool(what, statement, parameters);
      const { deadlineMs } = this;
      return await this.#single(
        what,
        statement,
        deadlineMs,
        (pool) => pool.runPinned(statement, parameters, deadlineMs),
      );
    }
    if (this.standby.isGuarding && mayWrite(statement)) await this.standby.admitWrite(what);
    const work = this.#work;
    try {
      const rows = await this.#relayPools.run(statement, parameters, commit);
      this.#endHungSessions();
      return rows;
    } catch (error) {
      if (causeOf(error) === "connectionLimit") return await this.onWorkPool(what, statement, parameters);
      // The application did not ask for this timeout, so it is reported like the storage's other deadlines.
      if (this.#relayPools.isOwnLockTimeout(error)) {
        throw databaseError(what, this.address, error, { cause: "locked", code: codeOf(error) });
      }
      if (causeOf(error) === "noReply") {
        this.standby.onUnanswered();
        // Whatever silenced the relay's connection has probably cut off the work pool too.
        this.lost(work);
      }
      throw this.translateError(what, error);
    }
  }

  /**
   * Runs any other single statement, unprepared because it is rare or its plan depends on the data. It may still
   * execute after a timeout; use `runWrite` where that is unacceptable.
   */
  onWorkPool(
    what: string,
    statement: Statement,
    parameters: readonly Parameter[],
    deadlineMs: number = this.deadlineMs,
  ): Promise<readonly Row[]> {
    return this.#single(what, statement, deadlineMs, (pool) => pool.run(statement, parameters, false, deadlineMs));
  }

  /** Sends one statement on the work pool. */
  async #single(
    what: string,
    statement: Statement,
    deadlineMs: number,
    send: (pool: LimitedClient<Tx>) => Promise<readonly Row[]>,
  ): Promise<readonly Row[]> {
    if (this.standby.isGuarding && mayWrite(statement)) await this.standby.admitWrite(what);
    const pool = this.#work;
    const run = () => withDeadline(send(pool), deadlineMs, () => this.#isFull(pool));
    try {
      return await this.#whileUsing(pool, () => retryStaleSession(() => retrySerializationFailure(run)));
    } catch (error) {
      if (causeOf(error) === "noReply") this.standby.onUnanswered();
      if (isConnectionBroken(error)) this.lost(pool);
      throw this.translateError(what, error);
    }
  }

  /**
   * Runs a transaction on the work pool. A connection loss replaces the pool, since the driver may have leaked the
   * slot; transactions that have not begun move to the new pool.
   */
  transaction<R>(work: (tx: Begun<Tx>, pool: Client<Tx>) => Promise<R>, options: TransactionOptions = {}): Promise<R> {
    return this.#transactionOn(this.#work, work, options).catch((error) => {
      if (error instanceof PoolReplaced) return this.transaction(work, options);
      throw error;
    });
  }

  async #transactionOn<R>(
    pool: Client<Tx>,
    work: (tx: Begun<Tx>, pool: Client<Tx>) => Promise<R>,
    options: TransactionOptions,
  ): Promise<R> {
    const { statementMs = this.longTimeoutMs, isCallerError = never, isCommitWaiting = never } = options;
    const use = this.#usageOf(pool);
    let isOpen = false;
    const opened = (tx: Begun<Tx>): Promise<R> => {
      isOpen = true;
      use.open++;
      return work(new TimedTransaction(tx, statementMs), pool);
    };
    use.all++;
    try {
      return await use.pending.run((begin) => {
        const work = (tx: Begun<Tx>) => (begin(), opened(tx));
        const run = () =>
          options.isBoundedByCaller
            ? pool.transaction(work, this.deadlineMs, options.first)
            : transact(pool, work, this.deadlineMs, () => this.#isFull(pool), isCommitWaiting);
        return retryStaleSession(run, () => isOpen);
      });
    } catch (error) {
      if (isOpen && causeOf(error) === "noReply" && !isCallerError(error)) this.standby.onUnanswered();
      if (isConnectionBroken(error) && !isCallerError(error)) this.lost(pool, isOpen);
      throw error;
    } finally {
      if (isOpen) use.open--;
      use.all--;
      this.#closeIfDrained(pool);
    }
  }

  /**
   * Runs work in which user code opens its own transaction. On PGlite, a call that would wait for that transaction's
   * connection then throws instead of deadlocking.
   */
  yielding<R>(work: () => Promise<R>): Promise<R> {
    return this.isSingle ? detectingDeadlocks(this.#source, work) : work();
  }

  /** Listens until the signal aborts or the connection ends. Unaffected by pool replacement. */
  async listen(
    channel: string,
    onNotification: (payload: string) => void,
    listening: () => void,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#factory === null) return await this.#work.listen(channel, onNotification, listening, signal);
    const own = this.#createPool({ max: 1 }, false);
    try {
      await own.listen(channel, onNotification, listening, signal);
    } finally {
      await own.end(2).catch(() => {});
    }
  }

  /** Translates outages into public error classes. A rejected write also starts the move off a read-only server. */
  translateError(what: string, error: unknown): unknown {
    this.failover.onError(error);
    if (isDirectInstance(error, NoAnswer) && isPgPool(this.#source) && hasQueue(this.#source)) {
      return fullPoolError(this.#source, what, this.address, error);
    }
    return translateFailure(what, this.address, error, failureOf(error));
  }

  /** Closes what this storage opened. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.failover.close();
    this.standby.close();
    if (this.#factory === null) return this.#work.release();
    for (const pool of this.#draining) pool.end(1).catch(() => {});
    this.#draining.clear();
    // An unresponsive connection may never finish closing.
    const clients = [this.#work, ...this.#relayPools?.close() ?? []];
    await settlesWithin(Promise.allSettled(clients.map((client) => client.end(2))), POOL_CLOSE_TIMEOUT_MS);
  }

  /** Queues a statement that terminates a hung session. It is sent after the next success on a relay pool. */
  endLater(statement: Statement, parameters: readonly Parameter[]): void {
    this.#pendingTerminations.push([statement, parameters]);
  }

  /** Runs the queued terminations, and requeues those that fail. */
  #endHungSessions(): void {
    for (const ending of this.#pendingTerminations.splice(0)) {
      this.onRelayPool("end a hung session", ...ending).catch(() => this.#pendingTerminations.push(ending));
    }
  }

  /** With `timeoutMs`, a silent connection does not count as lost, because the request that was slow reports that. */
  async #inspectStandby(timeoutMs: number | undefined): Promise<StandbyState> {
    if (this.isSingle) return NO_STANDBY;
    const run: Run = (statement, parameters) =>
      timeoutMs === undefined
        ? this.onWorkPool("inspect the database", statement, parameters)
        : this.#work.run(statement, parameters, false, timeoutMs);
    return await inspectStandby(run, () => this.#workDriver ?? this.#source);
  }

  /** Whether our transactions occupy all of the pool's connections. */
  #isFull(pool: Client<Tx>): boolean {
    const { open } = this.#usageOf(pool);
    return open >= pool.max || open > 0 && pool instanceof LimitedClient && pool.isLimited;
  }

  /** Counts the work as a use of the pool, so that the pool is not closed under it after being replaced. */
  async #whileUsing<R>(pool: Client<Tx>, work: () => Promise<R>): Promise<R> {
    const use = this.#usageOf(pool);
    use.all++;
    try {
      return await work();
    } finally {
      use.all--;
      this.#closeIfDrained(pool);
    }
  }

  /** Closes a draining pool only when unused: `pg` never settles requests that are queued on a closed pool. */
  #closeIfDrained(pool: Client<Tx>): void {
    if (this.#draining.size === 0 || this.#usageOf(pool).all > 0 || !this.#draining.delete(pool)) return;
    pool.end(DRAIN_TIMEOUT_SECONDS).catch(() => {});
  }

  #usageOf(pool: Client<Tx>): PoolUsage {
    let use = this.#usage.get(pool);
    if (use === undefined) this.#usage.set(pool, use = { pending: new PendingTransactions(), open: 0, all: 0 });
    return use;
  }

  #createPool(
    options: { max: number; options?: string },
    runsUserStatements: boolean,
    mayPrepare = true,
  ): LimitedClient<Tx> {
    const factory = this.#factory!;
    const open = (loaded: Factory<Tx>): Client<Tx> =>
      this.#callFactory(loaded, options, runsUserStatements, mayPrepare);
    const client = factory instanceof UrlSource
      ? deferredClient(options.max, factory.address, () => factory.load().then(open))
      : open(factory);
    return this.#withinServerLimit(client, runsUserStatements);
  }

  #callFactory(
    factory: Factory<Tx>,
    options: { max: number; options?: string },
    runsUserStatements: boolean,
    mayPrepare: boolean,
  ): Client<Tx> {
    const made = factory({ ...options, onnotice: logNotice });
    rejectNeonHttp(made);
    if (isPglite(made)) {
      throw new TypeError("Cannot use a factory with PGlite, which has one connection: pass the database itself");
    }
    // A factory may return the same client each time, and the application's statements must still wait for their locks.
    // Its options identify it even inside a new wrapper.
    const limitsLockWaits = made?.options !== this.#workDriver?.options;
    configureClient(made, {
      startup: options.options,
      limitsLockWaits,
      prepare: mayPrepare && this.prepare,
      runsUserStatements,
    });
    const adapted = adaptClient<Tx>(made);
    if (adapted === null) {
      throw new TypeError(
        "Cannot use the client that the factory made: expected a postgres.js Sql, a pg Pool or a Bun SQL",
      );
    }
    const client = closingIdleConnections(adapted, made);
    if (this.#isCapped && client.max > options.max) {
      throw new TypeError(
        `Cannot keep to maxConnections: the factory made a pool of ${client.max} instead of ${options.max}; ` +
          `pass its options on to the driver`,
      );
    }
    if (!runsUserStatements) return client;
    this.#workDriver = made;
    this.#reusesStatementNames = client.reusesStatementNames === true;
    if (!client.reusesStatementNames) return client;
    // Behind a pooler, this driver could run the wrong prepared statement. Preparing can be turned off only for
    // connections that have yet to open, so the pool's first use waits for the check.
    const afterPoolerCheck = async (): Promise<Client<Tx>> => {
      if (await makesNewClients(factory, made)) await this.#relayPools!.detectPooler();
      return client;
    };
    return { ...deferredClient(client.max, client.address, afterPoolerCheck), end: client.end };
  }

  /**
   * If the server refuses a pool's only connection, the work pool retries for a while. A relay pool fails at once, so
   * that its statement can fall back to the work pool.
   */
  #withinServerLimit(client: Client<Tx>, isWorkPool: boolean): LimitedClient<Tx> {
    return new LimitedClient(client, isWorkPool ? this.deadlineMs / 4 : 0, (refusal) => this.#warnOfLimit(refusal));
  }

  #warnOfLimit(refusal: unknown): void {
    if (performance.now() - this.#warnedAt < LIMIT_WARNING_INTERVAL_MS) return;
    this.#warnedAt = performance.now();
    log.warn(
      "{address} has too many connections ({code}); waiting for one to become free. Raise its limit, or lower {setting}",
      {
        address: this.address,
        code: codeOf(refusal),
        setting: this.#factory === null ? "the pool's max" : "maxConnections",
      },
    );
  }

  #onPoolerDetected(rejection: unknown): void {
    const isBunPreparing = this.#reusesStatementNames && this.prepare !== false;
    const verb = isStartupOptionError(rejection) ? "rejects" : "ignores";
    const warning = `{address} ${verb} start-up options, so it is probably a pooler. Deliveries are safe, but claims ` +
      "are slower. For full speed, give the relay a direct connection";
    log.warn(isBunPreparing ? `${warning}. ${BUN_JSON_ADVICE}` : warning, { address: this.address });
    this.#prepare.onPoolerDetected(isPreparedElsewhere(rejection));
  }

  /**
   * Call when a pool has lost a connection, and so probably others too. A pool that the storage owns is replaced:
   * postgres.js 3 never settles a query sent between a socket's error and its close, and that slot's next connection
   * hangs. The old pool closes once its running work has ended.
   *
   * @param hadSession whether the lost connection had begun a transaction. If not, the server or pooler may just be at
   *   its connection limit, so queued transactions get time to use the old pool's connections before they move.
   */
  lost(pool: Client<Tx>, hadSession = false): void {
    const { pending } = this.#usageOf(pool);
    // A shared pool cannot be replaced, and each of its silent connections would cost another deadline.
    if (this.#factory === null) {
      this.#evicting ??= pool.evictSilent?.(Math.min(this.deadlineMs, PING_TIMEOUT_MS)).finally(() =>
        this.#evicting = undefined
      );
    }
    const now = performance.now();
    const isDue = now - this.#replacedAt >= MIN_POOL_AGE_MS || hadSession && this.#draining.size < MAX_DRAINING_POOLS;
    if (this.#factory === null || this.#isClosed || this.#work !== pool || !isDue) return pending.connectionLost();
    this.#replacedAt = now;
    this.#work = this.#createPool({ max: this.#sizes.work }, true);
    this.#draining.add(pool);
    pending.move(hadSession ? 0 : MIN_POOL_AGE_MS);
    this.#closeIfDrained(pool);
  }
}

interface TransactionOptions {
  /** The caller enforces the timeouts of BEGIN and COMMIT, because it can also terminate the session. */
  readonly isBoundedByCaller?: boolean;
  /** A statement that the driver may send together with BEGIN. Used only with `isBoundedByCaller`. */
  readonly first?: FirstStatement | undefined;
  /** The timeout of each of this library's statements in the transaction. Default: `longTimeoutMs`. */
  readonly statementMs?: number;
  /** Recognises errors from the work itself, such as another server's, which say nothing about this connection. */
  readonly isCallerError?: (error: unknown) => boolean;
  /** Whether COMMIT is queued behind another statement. */
  readonly isCommitWaiting?: () => boolean;
}

/** A factory may return the same client each time. Closing a temporary client would then close the work pool. */
async function makesNewClients<Tx>(factory: Factory<Tx>, made: unknown): Promise<boolean> {
  const another = factory({ max: 1, onnotice: logNotice });
  if (another === made) return false;
  await settlesWithin(another.end(), POOL_CLOSE_TIMEOUT_MS);
  return true;
}

function never(): boolean {
  return false;
}

/** This storage's current use of a pool. */
interface PoolUsage {
  readonly pending: PendingTransactions;
  /** Transactions that are open. */
  open: number;
  /** Statements and transactions, those that wait for a connection included. */
  all: number;
}

/** A session that runs each statement on the current work pool. */
export function sessionOf(connections: Connections<unknown>, what: string): Session {
  return { run: (statement, parameters) => connections.onWorkPool(what, statement, parameters) };
}

/** Logs a server notice, which postgres.js would otherwise print. Omits the text, which may quote stored data. */
function logNotice(notice: unknown): void {
  const { severity, code } = (notice ?? {}) as { readonly severity?: unknown; readonly code?: unknown };
  log.debug("server notice: {severity} {code}", { severity, code });
  warnIfWaitCancelled(notice);
}
