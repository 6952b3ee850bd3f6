import { realSleep } from "../../../util/clock.ts";
import { NoAnswer } from "../../shared/deadline.ts";
import { codeOf, Uncommitted } from "./errors.ts";
import { settlesWithin } from "../connection/timers.ts";
import { ConnectionState, watchCloses } from "./connection_state.ts";
import {
  type Begun,
  type Client,
  evictEach,
  type Joined,
  type Parameter,
  type Prepare,
  type Row,
  type Setup,
  type Statement,
  withoutSecret,
} from "./client.ts";
import { patchQueries, preventResend, protectTransaction } from "./postgresjs3_queries.ts";
import { checkTemplateClient } from "./private_members.ts";
import { UnsentQueries } from "./unsent_queries.ts";

/** A postgres.js query, which runs when awaited. */
export interface PostgresJsQuery extends PromiseLike<unknown> {
  /** Gives each row as an array of its columns. */
  values(): PromiseLike<unknown>;
}

/** The subset of postgres.js's `TransactionSql` that this library uses. */
export interface PostgresJsTransaction {
  /** Runs a statement that is given as text. */
  // deno-lint-ignore no-explicit-any
  unsafe(query: string, parameters?: any[], options?: { prepare?: boolean }): PostgresJsQuery;
  /** Runs work under a savepoint. */
  // deno-lint-ignore no-explicit-any
  savepoint(work: (sql: any) => any): Promise<any>;
}

/** The subset of postgres.js's `Sql` that this library uses. `Tx` is the argument of `begin`'s callback. */
export interface PostgresJsClient<Tx> {
  /** Runs work in a transaction. */
  // deno-lint-ignore no-explicit-any
  begin(options: string, work: (sql: Tx) => any): Promise<any>;
  /** Runs a statement that is given as text. */
  // deno-lint-ignore no-explicit-any
  unsafe(query: string, parameters?: any[], options?: { prepare?: boolean }): PostgresJsQuery;
  /** Subscribes to a notification channel. */
  // deno-lint-ignore no-explicit-any
  listen(channel: string, onNotification: (payload: string) => void, listening?: () => void): PromiseLike<any>;
  /** Closes all connections. */
  end(options?: { timeout?: number }): Promise<void>;
  /** The options that the client was made with. */
  // deno-lint-ignore no-explicit-any
  readonly options: any;
}

/** The parsed options of postgres.js that matter here. */
interface Options {
  readonly max?: number;
  readonly host?: readonly string[];
  readonly port?: readonly (string | number)[];
  readonly path?: string | false;
  readonly user?: string;
  readonly database?: string;
  readonly parameters?: Record<string, string>;
  connection?: Record<string, unknown>;
  backoff?: (retries: number) => number;
  prepare?: boolean;
  fetch_types?: boolean;
  target_session_attrs?: string | undefined;
  connect_timeout?: number | undefined;
}

/** Members used only with version 4: `stats` and `reserve` on a client, the others on a transaction. */
interface Version4 {
  readonly stats: { readonly connections: number };
  reserve(): Promise<Pick<PostgresJsTransaction, "unsafe"> & { release(): void }>;
  rollback(): unknown;
  prepare(name: string): unknown;
}

/** Maximum reconnect delay of factory-made clients. */
const MAX_BACKOFF_SECONDS = 2;

const CLOSE_TIMEOUT_MS = 1_000;

/** How long a client may take to subscribe again when its connection has ended. */
const RESUBSCRIBE_TIMEOUT_MS = 1_000;

/** The callback to run when a connection closes, keyed by the driver's client. */
const closeListeners = new WeakMap<object, () => void>();

/** Whether a value is a `TransactionSql`. */
export function isPostgresJsTransaction(value: unknown): value is PostgresJsTransaction {
  const sql = value as Partial<Record<string, unknown>> | null;
  return typeof value === "function" && typeof sql?.savepoint === "function" && typeof sql.unsafe === "function" &&
    (sql.begin === undefined || isOfVersion4(sql));
}

/** Whether a value is a `Sql`. */
export function isPostgresJsClient(value: unknown): value is PostgresJsClient<PostgresJsTransaction> {
  const sql = value as Partial<Record<string, unknown>> | null;
  return typeof value === "function" && typeof sql?.begin === "function" && typeof sql.unsafe === "function" &&
    typeof sql.listen === "function" && sql.release === undefined;
}

/**
 * Configures a factory-made client before it connects. Adds the start-up options, which the factory may have ignored,
 * and caps the reconnect delay.
 */
export function configurePostgresJs(
  sql: PostgresJsClient<never>,
  { startup, prepare, runsUserStatements }: Setup,
): void {
  const options = sql.options as Options;
  const { connect_timeout } = options;
  options.backoff = (retries) => {
    // Version 4 hides a refusal (53300) until `connect_timeout`, which it reads right after this call. The relay's
    // statements must fail at once, so that they can use another pool.
    if (!runsUserStatements && isOfVersion4(sql)) {
      options.connect_timeout = Number.MIN_VALUE;
      queueMicrotask(() => options.connect_timeout = connect_timeout);
    }
    // Called whenever a connection closes. For LISTEN connections this is the only signal.
    closeListeners.get(sql)?.();
    return Math.min(0.05 * 2 ** retries, MAX_BACKOFF_SECONDS) * (0.5 + Math.random() / 2);
  };
  // Covers the driver's own statements: a prepared SAVEPOINT also fails behind a pooler.
  if (prepare === false) options.prepare = false;
  // Version 3 fetches array types on each new connection, which our statements do not need. Version 4 ignores this.
  if (!runsUserStatements) options.fetch_types = false;
  if (startup === undefined) return;
  const given = options.connection?.["options"];
  if (typeof given === "string" && given.includes(startup)) return;
  options.connection = { ...options.connection, options: given === undefined ? startup : `${given} ${startup}` };
}

const PREPARED = { prepare: true };
const UNPREPARED = { prepare: false };
/**
 * Disables pipelining, which postgres.js does after a statement without parameters. A pooler in transaction mode
 * reassigns the session after each result, so a half-sent next statement would hang. Not needed inside a transaction.
 */
const UNPIPELINED = { prepare: false, onexecute: () => false };

async function run(
  sql: Pick<PostgresJsTransaction, "unsafe">,
  statement: Statement,
  parameters: readonly Parameter[],
  prepare: Prepare,
  unprepared: { prepare: boolean } = UNPREPARED,
  watch?: (query: PromiseLike<unknown>) => void,
): Promise<readonly Row[]> {
  // Prepared, postgres.js pipelines; unprepared, each statement with parameters costs a second trip to describe it.
  // It reads the parameters and the options, and keeps neither.
  const query = sql.unsafe(statement.text, parameters as Parameter[], prepare === false ? unprepared : PREPARED);
  watch?.(query.values());
  // `then` starts the query now; `await` would start it a microtask later. Version 4 could send a following SAVEPOINT
  // first, and rolling that back would release this statement's lock.
  return await query.values().then((rows) => rows as Row[]);
}

/** The equivalent of `UNPIPELINED` for version 4, which has no such option. */
async function runUnpipelined(
  sql: Version4,
  statement: Statement,
  parameters: readonly Parameter[],
): Promise<readonly Row[]> {
  const connection = await sql.reserve();
  try {
    return await run(connection, statement, parameters, false);
  } finally {
    connection.release();
  }
}

/** The name that both versions give the first savepoint of a transaction. */
const RELEASE: Statement = { name: "owed_release", text: "release savepoint s0" };

/** An open postgres.js transaction. Connection loss is tracked only if this library opened it. */
class PostgresJsJoined<Tx> implements Begun<Tx> {
  readonly handle: Tx;
  readonly sendsAtOnce = true;
  readonly release = () => this.run(RELEASE, [], false);
  /** The driver cannot close one connection, so this queues a rollback and does not wait for it. */
  readonly cut = () => this.#state.end(new NoAnswer());
  readonly #state: ConnectionState;
  readonly #unsent: UnsentQueries | undefined;

  constructor(handle: Tx, state: ConnectionState, unsent?: UnsentQueries) {
    this.#unsent = unsent;
    this.handle = handle;
    this.#state = state;
  }

  async run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]> {
    this.#state.check();
    try {
      const sql = this.handle as PostgresJsTransaction;
      const result = run(sql, statement, parameters, prepare, UNPREPARED, (query) => {
        // Version 4 resends statements only outside transactions.
        if (isOfVersion4(sql)) return;
        preventResend(query);
        this.#unsent?.watch(query);
      });
      return await Promise.race([result, this.#state.lost]);
    } catch (error) {
      // Version 4 rejects statements after the transaction ends; version 3 relies on the server-side mark.
      if (codeOf(error) !== "UNSAFE_TRANSACTION") throw error;
      throw new TypeError("Cannot use this transaction: the transaction has ended; await what is done in it");
    }
  }

  async savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
    const state = this.#state;
    state.check();
    const done: Promise<{ readonly value: R }> = (this.handle as PostgresJsTransaction).savepoint((inner: Tx) =>
      state.runUnlessLost(() => work(new PostgresJsJoined(withOptions(withoutEndMethods(inner), this.handle), state)))
    );
    const { value } = await Promise.race([done, state.lost]);
    return value;
  }
}

/** Whether a client or a transaction is one of version 4. */
function isOfVersion4(sql: unknown): sql is Version4 {
  return typeof (sql as { readonly batch?: unknown }).batch === "function";
}

/** Version 4 methods that end a transaction without committing, yet let `begin` resolve. */
const ENDINGS = ["rollback", "prepare"] as const;

/**
 * Disables those methods on a handle that we own. Otherwise rolled-back events would be treated as committed, and a
 * success could be recorded without its work.
 */
function withoutEndMethods<Tx>(handle: Tx): Tx {
  if (!isOfVersion4(handle)) return handle;
  for (const ending of ENDINGS) {
    handle[ending] = () => {
      throw new TypeError(
        `Cannot call ${ending}() on this transaction: the outbox ends it; to undo it, throw in its work`,
      );
    };
  }
  return handle;
}

/** Drizzle registers its type conversions in `options`, which the driver sets only on the root client. */
function withOptions<Tx>(handle: Tx, parent: unknown): Tx {
  (handle as { options?: unknown }).options ??= (parent as { options?: unknown }).options;
  return handle;
}

/** Adapts a postgres.js transaction that the caller opened. */
export function joinPostgresJs<Tx>(handle: Tx): Joined<Tx> {
  const sql = handle as PostgresJsTransaction;
  const unsent = isOfVersion4(handle) ? undefined : new UnsentQueries(() => sql.unsafe(""));
  return new PostgresJsJoined<Tx>(handle, new ConnectionState(), unsent);
}

/** Adapts a postgres.js client. */
export function adaptPostgresJs<Tx>(sql: PostgresJsClient<Tx>): Client<Tx> {
  const options = sql.options as Options;
  checkTemplateClient(sql);
  if (!isOfVersion4(sql)) {
    patchQueries(sql);
    watchCloses(sql.options);
  }
  return {
    max: Number(options.max ?? 10),
    address: addressOf(options),
    run: (statement, parameters, prepare) =>
      prepare === false && isOfVersion4(sql)
        ? runUnpipelined(sql, statement, parameters)
        : run(sql, statement, parameters, prepare, UNPIPELINED),
    transaction: (work) => begin(sql, work),
    listen: (channel, onNotification, listening, signal) => listen(sql, channel, onNotification, listening, signal),
    evict: (test) => isOfVersion4(sql) ? evictVersion4(sql, test) : evictVersion3(sql, test),
    end: (cutAfterSeconds) => {
      if (!isOfVersion4(sql)) endLateConnections(sql);
      return sql.end(cutAfterSeconds === undefined ? {} : { timeout: cutAfterSeconds });
    },
  };
}

/**
 * Version 3's `end()` tells each connection once. One that opens afterwards, for a queued statement or because its
 * reconnect timer was running, would stay open forever. The driver reads `options.parameters` whenever a session
 * starts, so each of those is told again, and closes when its work is done.
 */
function endLateConnections<Tx>(sql: PostgresJsClient<Tx>): void {
  const { parameters } = sql.options as Options;
  let scheduled: Promise<void> | undefined;
  const endAll = () => {
    scheduled = undefined;
    void (sql as { close?(): Promise<void> }).close?.();
  };
  const get = () => {
    scheduled ??= realSleep(0).then(endAll);
    return parameters;
  };
  Object.defineProperty(sql.options, "parameters", { get });
  const listener = listenerOf(sql);
  if (listener !== undefined) endLateConnections(listener);
}

/** Version 3 has a separate client for LISTEN. */
function listenerOf<Tx>(sql: PostgresJsClient<Tx>): PostgresJsClient<Tx> | undefined {
  return (sql.listen as { sql?: PostgresJsClient<Tx> }).sql;
}

/** Version 3's `close()` loses the pool's unopened slots, so this ends single connections, as `max_lifetime` does. */
async function evictVersion3<Tx>(sql: PostgresJsClient<Tx>, test: Statement): Promise<boolean> {
  let hasEvicted = false;
  // The pool rotates through its open connections. Concurrent tests would open all the others.
  for (let left = Number((sql.options as Options).max); left > 0; left--) {
    let connection: { end(): unknown } | undefined;
    const options = { prepare: false, onexecute: (used: typeof connection) => void (connection = used) };
    if ((await run(sql, test, [], false, options)).length === 0) continue;
    connection?.end();
    hasEvicted = true;
  }
  // The listener subscribes again when its connection closes.
  const listener = listenerOf(sql);
  return listener !== undefined && await evictVersion3(listener, test) || hasEvicted;
}

async function evictVersion4(sql: Version4, test: Statement): Promise<boolean> {
  return await evictEach(sql.stats.connections, async () => {
    const connection = await sql.reserve();
    try {
      const evicts = (await run(connection, test, [], false)).length > 0;
      // The pool closes a connection that is released inside a transaction.
      if (evicts) await connection.unsafe("begin");
      return evicts;
    } finally {
      connection.release();
    }
  });
}

async function begin<Tx, R>(sql: PostgresJsClient<Tx>, work: (tx: Begun<Tx>) => Promise<R>): Promise<R> {
  const connection = new ConnectionState();
  // What the work sees. `cut` ends only this one, so the driver still rolls back and a slow connection returns to its pool.
  const state = new ConnectionState();
  let isDone = false;
  try {
    const done = released(sql, (handle) =>
      connection.runUnlessLost(async () => {
        if (!isOfVersion4(handle)) protectTransaction(handle as PostgresJsTransaction);
        const tx = new PostgresJsJoined(withOptions(withoutEndMethods(handle), sql), state);
        const result = await Promise.race([state.lost, work(tx)]);
        isDone = true;
        return result;
      }));
    done.catch((error) => connection.end(error));
    return (await Promise.race([done, state.lost])).value;
  } catch (error) {
    state.end(error);
    // If the work itself threw this code, it is the caller's error.
    throw isDone && codeOf(error) === "TRANSACTION_ROLLED_BACK" ? new Uncommitted() : error;
  }
}

/**
 * Runs `begin` and then drops the callback. Version 3 retains its callback and everything that it captures, so it gets
 * a wrapper that captures nothing else.
 */
async function released<Tx, R>(sql: PostgresJsClient<Tx>, callback: (handle: Tx) => Promise<R>): Promise<R> {
  let calling: typeof callback | undefined = callback;
  try {
    return await sql.begin("isolation level read committed", (handle: Tx) => calling!(handle));
  } finally {
    calling = undefined;
  }
}

async function listen<Tx>(
  sql: PostgresJsClient<Tx>,
  channel: string,
  onNotification: (payload: string) => void,
  listening: () => void,
  signal: AbortSignal,
): Promise<void> {
  const aborted = new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
  // The driver resubscribes itself, but version 3 may silently fail the new LISTEN with the old connection's error.
  // Return in that case, so that the caller reconnects.
  const lost = Promise.withResolvers<void>();
  let times = 0;
  closeListeners.set(sql, () => {
    const before = times;
    void realSleep(RESUBSCRIBE_TIMEOUT_MS).then(() => times === before && lost.resolve());
  });
  const subscribed = () => (times++, listening());
  type Subscription = { unlisten(): Promise<unknown> };
  const subscribe = () => Promise.resolve(sql.listen(channel, onNotification, subscribed)) as Promise<Subscription>;
  const subscribing = isOfVersion4(sql) ? onPrimary(sql.options, subscribe) : subscribe();
  const unlisten = async () => void await (await subscribing).unlisten();
  await Promise.race([subscribing.then(() => aborted), aborted, lost.promise]);
  closeListeners.delete(sql);
  await settlesWithin(unlisten(), CLOSE_TIMEOUT_MS);
}

/**
 * Keeps version 4's LISTEN connection off standbys, which reject LISTEN. The driver would retry there forever, and that
 * connection cannot be closed. The client's first `listen` copies the options.
 */
function onPrimary<R>(options: Options, subscribe: () => Promise<R>): Promise<R> {
  const given = options.target_session_attrs;
  options.target_session_attrs ||= "primary";
  try {
    return subscribe().catch((cause) => {
      // This code is how the driver reports that no host had the requested role.
      if (given || codeOf(cause) !== "CONNECTION_DESTROYED") throw cause;
      throw Object.assign(new Error("Cannot LISTEN on a standby", { cause }), { code: "25006" });
    });
  } finally {
    options.target_session_attrs = given;
  }
}

function addressOf(options: Options): string {
  if (options.database?.includes("@")) return withoutSecret(options.database);
  const user = options.user ? `${options.user}@` : "";
  if (options.path) return `postgres://${user}${options.path}/${options.database ?? ""}`;
  const hosts = (options.host ?? []).map((host, index) => `${host}:${options.port?.[index] ?? 5432}`).join(",");
  return `postgres://${user}${hosts}/${options.database ?? ""}`;
}
