/**
 * The adapter for `pg` (node-postgres), and for Neon's pool, which has the same interface. The driver has no
 * transaction API, so this file checks connections out of the pool and sends BEGIN, COMMIT and savepoints itself.
 */
import { withDeadline } from "../../connection/deadline.ts";
import { isAborted, isPreparedElsewhere, mentionsReadOnly, Uncommitted } from "./errors.ts";
import { quoted, withLiterals } from "../identifiers.ts";
import { settlesWithin } from "./timers.ts";
import {
  type Begun,
  type Client,
  evictEach,
  type FirstStatement,
  type Joined,
  type Parameter,
  type Prepare,
  rollbackTo,
  type Row,
  type Statement,
  withoutSecret,
} from "./client.ts";
import { BACKEND_PID, preparedOn } from "./pg_prepared.ts";
import { PIN_TRANSACTION } from "./pinned_plans.ts";
import { checkPgClient, checkPgPool } from "./private_members.ts";
import { isStaleStatement } from "../../connection/driver_errors.ts";
import { withStartupOptions } from "./startup_options.ts";
import { isError } from "../../../util/realm.ts";
import { acceptSimulatedTransaction } from "../../../util/simulated_transactions.ts";

interface PgResult {
  readonly rows: readonly Row[];
  readonly command: string;
}

/** The subset of `pg`'s `ClientBase` that this library uses. */
export interface PgConnection {
  /** Runs a statement. */
  // deno-lint-ignore no-explicit-any
  query(config: any): any;
  /** Listens to the connection's events. */
  // deno-lint-ignore no-explicit-any
  on(event: any, listener: any): unknown;
}

/** A connection taken from a pool of `pg`. */
export interface PgPoolConnection extends PgConnection {
  /** Gives the connection back to the pool; with an error or true it is destroyed. */
  release(error?: Error | boolean): void;
}

/** The subset of `pg`'s `Pool` that this library uses. `Tx` is the result of `connect`. */
export interface PgPool<Tx> extends PgConnection {
  /** Takes a connection. */
  connect(): Promise<Tx>;
  /** The callback overload, declared so that `Tx` is inferred from the promise overload. */
  // deno-lint-ignore no-explicit-any
  connect(callback: (error: any, client: any, done: any) => void): void;
  /** Closes all connections. */
  end(): Promise<void>;
  /** How many connections are open. */
  readonly totalCount: number;
  /** The options that the pool was made with. */
  // deno-lint-ignore no-explicit-any
  readonly options: any;
}

/** A connection that belongs to no pool. */
interface PgOwnConnection extends PgConnection {
  connect(): Promise<unknown>;
  end(): Promise<void>;
}

/** The options of a pool that matter here. */
interface Options {
  readonly max?: number;
  readonly host?: string;
  readonly port?: string | number;
  readonly user?: string;
  readonly database?: string;
  readonly connectionString?: string;
  readonly query_timeout?: number;
  options?: string;
}

const BEGIN = "begin isolation level read committed";

const PING: Statement = { name: "owed_ping", text: "select 1 where false" };

/** How long a listener's connection may take to close. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Returns raw text, bypassing the user's type parsers. */
const TEXT = { getTypeParser: () => (text: string): string => text };

/** Whether a value is a `Pool`. */
export function isPgPool(value: unknown): value is PgPool<PgPoolConnection> {
  const pool = value as Partial<Record<string, unknown>> | null;
  return typeof value === "object" && pool !== null && typeof pool.connect === "function" &&
    typeof pool.query === "function" && typeof pool.totalCount === "number";
}

/** Whether a value is a `Client` or a `PoolClient`. */
export function isPgConnection(value: unknown): value is PgConnection {
  const client = value as Partial<Record<string, unknown>> | null;
  return typeof value === "object" && client !== null && typeof client.query === "function" &&
    typeof client.connect === "function" && typeof client.on === "function" && client.totalCount === undefined;
}

/** Whether the connection reports no open transaction. Always false before `pg` 8.18. */
export function isIdlePgConnection(client: PgConnection): boolean {
  return statusOf(client) === "I";
}

function statusOf(client: PgConnection): unknown {
  const { getTransactionStatus } = client as { getTransactionStatus?: () => unknown };
  return typeof getTransactionStatus === "function" ? getTransactionStatus.call(client) : undefined;
}

/** Adds start-up options to a pool that has not connected yet; its factory may not have passed them on. */
export function configurePg(pool: PgPool<never>, startup: string | undefined, limitsLockWaits?: boolean): void {
  if (startup === undefined) return;
  const options = pool.options as Options;
  options.options = withStartupOptions(options.options, startup, limitsLockWaits);
}

/** The last queued query of each of the driver's connections; `pg` deprecates queueing inside the client. */
const lastQueries: WeakMap<PgConnection, Promise<unknown>> = new WeakMap();

async function enqueue(on: PgConnection, send: () => Promise<PgResult>): Promise<PgResult> {
  if (isPgPool(on)) return await send();
  const before = lastQueries.get(on);
  const request: Promise<PgResult> = before === undefined ? Promise.resolve(send()) : before.then(send, send);
  lastQueries.set(on, request);
  try {
    return await request;
  } finally {
    if (lastQueries.get(on) === request) lastQueries.delete(on);
  }
}

async function run(
  on: PgConnection,
  statement: Statement,
  values: readonly Parameter[],
  prepare: Prepare,
  timeoutMs?: number,
): Promise<readonly Row[]> {
  const query = { text: statement.text, values, rowMode: "array", types: TEXT, query_timeout: timeoutMs };
  // Without parameters it may be several commands in one message, which cannot be prepared.
  const wanted = values.length > 0 && prepare;
  const prepared = preparedOn(on);
  if (prepared === undefined) {
    return (await enqueue(on, () => on.query(wanted ? { ...query, name: statement.name } : query))).rows;
  }
  const { rows } = await enqueue(on, async () => {
    const name = prepared.nameOf(statement, wanted);
    let result: PgResult;
    try {
      result = await on.query(name === undefined ? query : { ...query, name });
    } catch (error) {
      if (name === undefined) throw error;
      prepared.onError(error);
      if (!isNameReused(error)) throw error;
      prepared.stop();
      result = await on.query(query);
    }
    prepared.observe(statement, result.rows);
    return result;
  });
  return rows;
}

/** Whether the driver sent nothing, because a name had another text before. A tracer may add a comment to each. */
function isNameReused(error: unknown): boolean {
  return isError(error) && error.message.startsWith("Prepared statements must be unique");
}

/** Sends several commands in one message, and returns the last result. A wrapper may return no other. */
async function runScript(on: PgConnection, text: string, timeoutMs?: number): Promise<PgResult> {
  const query = { text, rowMode: "array", types: TEXT, query_timeout: timeoutMs };
  const results: PgResult | PgResult[] = await enqueue(on, () => on.query(query));
  return Array.isArray(results) ? results.at(-1) : results;
}

/** Whether a prepared statement was refused before it ran, and would work unprepared. */
function isUnusable(error: unknown): boolean {
  return isPreparedElsewhere(error) || isStaleStatement(error);
}

/**
 * See `Client.runPinned`. The commands of one message share a transaction, with which the settings end. The statement
 * has a name that is used only here, so each plan that the server makes for it is made under them.
 */
async function runPinned<Tx>(
  pool: PgPool<Tx>,
  statement: Statement,
  parameters: readonly Parameter[],
  timeoutMs: number | undefined,
): Promise<readonly Row[]> {
  if (!statement.mayInline) return await run(pool, statement, parameters, false, timeoutMs);
  const connection = await pool.connect() as PgPoolConnection;
  const use = guardCheckout(connection);
  const prepared = preparedOn(connection);
  let isSound = false;
  try {
    if (prepared?.isCheckDue) await run(connection, BACKEND_PID, [], false, timeoutMs);
    // In a transaction, such as a test's, the settings would outlast the message.
    const execution = isIdlePgConnection(connection) ? prepared?.executionOf(statement, parameters) : undefined;
    const result = execution === undefined
      ? undefined
      : await runScript(connection, `${PIN_TRANSACTION}; ${execution}`, timeoutMs).catch((error) => {
        if (!isUnusable(error)) throw error;
        prepared!.onError(error);
      });
    const rows = result?.rows ?? await run(connection, statement, parameters, false, timeoutMs);
    isSound = true;
    return rows;
  } finally {
    // Like `pool.query`, closes the connection of a failed statement.
    use.end(!isSound);
  }
}

async function execute(on: PgConnection, text: string): Promise<PgResult> {
  return await enqueue(on, () => on.query({ text }));
}

/** The current checkout of each connection of a storage's pool. */
const checkouts = new Map<object, { readonly pool: PgPool<unknown> }>();

/** The connections of the storages' pools that are checked out, and whose transaction is aborted. */
export function abortedPgConnections(): object[] {
  return [...checkouts.keys()].filter((connection) => statusOf(connection as PgConnection) === "E");
}

/** Whether requests are waiting for one of the pool's connections. */
export function hasQueue(pool: PgPool<unknown>): boolean {
  return ((pool as { waitingCount?: number }).waitingCount ?? 0) > 0 && isFull(pool);
}

/** Whether a new request would have to wait for a connection. */
export function isFull(pool: PgPool<unknown>): boolean {
  const { idleCount = 0, waitingCount = 0 } = pool as { idleCount?: number; waitingCount?: number };
  return pool.totalCount - idleCount + waitingCount >= Number((pool.options as Options).max ?? 10);
}

/** Whether a transaction is on a connection of this pool. Beneath an ORM, only a pool of one can tell. */
export function isConnectionOfPool(pool: PgPool<unknown>, { handle, throughOrm }: Joined<unknown>): boolean {
  if (!throughOrm) return checkouts.get(handle as object)?.pool === pool;
  if (Number((pool.options as Options).max) !== 1) return false;
  return [...checkouts].some(([held, checkout]) => checkout.pool === pool && !isIdlePgConnection(held as PgConnection));
}

/** Adapts an open `pg` transaction. */
export function joinPg<Tx>(handle: Tx, depth = 0): Joined<Tx> {
  const on = handle as PgConnection;
  const checkout = checkouts.get(on);
  return {
    handle,
    holdsFullPool: () => checkout !== undefined && checkouts.get(on) === checkout && isFull(checkout.pool),
    run: (statement, parameters, prepare) => run(on, statement, parameters, prepare),
    savepoint: (work) => savepoint(on, depth, () => work(joinPg(handle, depth + 1))),
  };
}

async function savepoint<R>(on: PgConnection, depth: number, work: () => Promise<R>): Promise<R> {
  const name = `owed_${depth}`;
  await execute(on, `savepoint ${name}`);
  try {
    const result = await work();
    // Fails if a statement in the savepoint failed.
    await execute(on, `release savepoint ${name}`);
    return result;
  } catch (error) {
    // A savepoint stays open after a rollback, so release it too.
    await execute(on, `${rollbackTo(name)}; release savepoint ${name}`).catch(() => {});
    throw error;
  }
}

/** One pool may serve many storages, as after hot reloads, and needs its listeners only once. */
const guardedPools = new WeakSet<object>();

/** Adapts a `pg` pool. */
export function adaptPg<Tx>(pool: PgPool<Tx>): Client<Tx> {
  if (!guardedPools.has(pool)) {
    guardedPools.add(pool);
    checkPgPool(pool);
    // Without a listener, the loss of an idle connection would end the process.
    pool.on("error", () => {});
    // A new connection has no error listener either until the pool hands it out.
    pool.on("connect", (connection: PgPoolConnection) => void connection.on("error", () => {}));
    pool.on("acquire", (connection: object) => {
      checkPgClient(connection);
      preparedOn(connection)?.belongsTo(pool);
      checkouts.set(connection, { pool });
    });
    pool.on("release", (_error: unknown, connection: object) => checkouts.delete(connection));
    pool.on("remove", (connection: object) => checkouts.delete(connection));
  }
  const options = pool.options as Options;
  // A timeout that the user has set stays in force.
  const ownTimeout = (timeoutMs: number | undefined) => options.query_timeout ? undefined : timeoutMs;
  return {
    max: Number(options.max ?? 10),
    address: addressOf(options),
    // The pool closes the connection of a failed query.
    run: (statement, parameters, prepare, timeoutMs) =>
      run(pool, statement, parameters, prepare, ownTimeout(timeoutMs)),
    runPinned: (statement, parameters, timeoutMs) => runPinned(pool, statement, parameters, ownTimeout(timeoutMs)),
    transaction: (work, timeoutMs, first) => begin(pool, work, timeoutMs, first),
    evictSilent: (timeoutMs) =>
      Promise.allSettled(
        Array.from({ length: (pool as { idleCount?: number }).idleCount ?? 0 }, () => evictOne(pool, PING, timeoutMs)),
      ),
    listen: (channel, onNotification, listening, signal) => listen(pool, channel, onNotification, listening, signal),
    evict: (test) => evictEach(pool.totalCount, () => evictOne(pool, test)),
    end: (cutAfterSeconds) => end(pool, cutAfterSeconds),
  };
}

/** Runs `test` on one of the pool's connections, and closes that connection if the test returns a row or fails. */
async function evictOne<Tx>(pool: PgPool<Tx>, test: Statement, timeoutMs?: number): Promise<boolean> {
  const connection = await pool.connect() as PgPoolConnection;
  const use = guardCheckout(connection);
  let evicts = true;
  try {
    evicts = (await run(connection, test, [], false, timeoutMs)).length > 0;
    return evicts;
  } finally {
    use.end(evicts);
  }
}

/** The protocol handler and the socket below a connection. */
interface WithSocket {
  readonly connection?: {
    readonly stream?: { destroy?(): unknown };
    on?(event: string, listener: (error: unknown) => void): unknown;
    off?(event: string, listener: (error: unknown) => void): unknown;
  };
}

/** Destroys the socket. An unresponsive connection never closes, and would keep the process alive. */
function cut(connection: unknown): void {
  (connection as WithSocket).connection?.stream?.destroy?.();
}

async function end<Tx>(pool: PgPool<Tx>, cutAfterSeconds: number | undefined): Promise<void> {
  const ended = pool.end();
  if (cutAfterSeconds !== undefined && !await settlesWithin(ended, cutAfterSeconds * 1000)) {
    for (const connection of (pool as unknown as { _clients?: readonly unknown[] })._clients ?? []) cut(connection);
  }
  await ended;
}

interface BeginResult {
  /** Whether a wrapper has replaced BEGIN with a savepoint, as libraries that roll back each test do. */
  readonly isSimulated: boolean;
  readonly firstRows?: readonly Row[] | undefined;
}

/**
 * Sends BEGIN, and in the same message a first statement. The server skips the rest of a message after an error, so the
 * statement cannot autocommit if BEGIN fails or is cancelled.
 */
async function sendBegin(on: PgConnection, first: FirstStatement | undefined): Promise<BeginResult> {
  const prepared = preparedOn(on);
  if (prepared?.isCheckDue) await run(on, BACKEND_PID, [], false);
  const [statement, parameters = [], prepare] = first ?? [];
  // Behind a pooler only the driver can prepare, in a message of its own. That saves more than the round trip costs.
  if (statement === undefined || prepare === true && !prepared?.isDirect) {
    return { isSimulated: (await execute(on, BEGIN))?.command === "SAVEPOINT" };
  }
  const execution = prepare === false ? undefined : prepared?.executionOf(statement, parameters);
  let result: PgResult;
  try {
    result = await runScript(on, `${BEGIN}; ${execution ?? withLiterals(statement.text, parameters)}`);
  } catch (error) {
    if (execution === undefined || !isUnusable(error)) throw error;
    prepared!.onError(error);
    await execute(on, "rollback");
    return await sendBegin(on, [statement, parameters, false]);
  }
  if (result.command === "SELECT") {
    prepared?.observe(statement, result.rows);
    return { isSimulated: false, firstRows: result.rows };
  }
  // A wrapper has replaced the whole message, because it starts with BEGIN.
  prepared?.stop();
  return { isSimulated: result.command === "SAVEPOINT" };
}

/** Resolves only if the server has committed, or has released the savepoint of a simulated transaction. */
async function sendCommit(on: PgConnection, isSimulated: boolean): Promise<void> {
  if (isSimulated) {
    // After a failed release, the library would apply our ROLLBACK to the test's own transaction.
    await execute(on, PING.text).catch((error) => Promise.reject(isAborted(error) ? new Uncommitted() : error));
  }
  const { command } = await execute(on, "commit");
  // Postgres answers the COMMIT of an aborted transaction with ROLLBACK, and no error.
  if (command === "ROLLBACK") throw new Uncommitted();
  if (command === "COMMIT") return;
  if (isSimulated && command === "RELEASE") return acceptSimulatedTransaction();
  throw new Error(
    `Cannot commit the transaction: a wrapper around pg replaced COMMIT, and the answer was ${command}. ` +
      "Give the storage a pool that commits; between tests, use resetOutbox",
  );
}

async function begin<Tx, R>(
  pool: PgPool<Tx>,
  work: (tx: Begun<Tx>) => Promise<R>,
  timeoutMs?: number,
  first?: FirstStatement,
): Promise<R> {
  const handle = await pool.connect();
  const connection = handle as PgPoolConnection;
  const use = guardCheckout(connection);
  const beginning = sendBegin(connection, first);
  const begun = await (timeoutMs === undefined ? beginning : withDeadline(beginning, timeoutMs)).catch((error) => {
    use.end(true);
    throw error;
  });
  try {
    const { isSimulated, firstRows } = begun;
    const result = await work({
      ...joinPg(handle),
      sendsAtOnce: false,
      release: null,
      cut: () => use.end(true),
      firstRows,
    });
    await sendCommit(connection, isSimulated);
    use.end(false);
    return result;
  } catch (error) {
    // Discard the connection if it cannot roll back, or is read-only. `Failover` closes only idle connections, and
    // under load this one might never be idle, because the pool reuses its latest connection first.
    await execute(connection, "rollback").then(() => use.end(mentionsReadOnly(error)), () => use.end(true));
    throw error;
  }
}

/** Handles a checked-out connection's errors, which would crash the process, and releases it once. */
function guardCheckout(connection: PgPoolConnection): { end(destroy: boolean): void } {
  let ended = false;
  let broken = false;
  const onError = (): void => {
    broken = true;
  };
  // `pg` never prepares a named statement again, so one that is stale would fail for the rest of the connection's life.
  const onServerError = (error: unknown): void => {
    broken ||= isStaleStatement(error);
  };
  const protocol = (connection as WithSocket).connection;
  connection.on("error", onError);
  protocol?.on?.("errorMessage", onServerError);
  return {
    end(destroy) {
      if (ended) return;
      ended = true;
      protocol?.off?.("errorMessage", onServerError);
      connection.release(destroy || broken);
      (connection as unknown as { off(event: string, listener: () => void): void }).off("error", onError);
    },
  };
}

async function listen<Tx>(
  pool: PgPool<Tx>,
  channel: string,
  onNotification: (payload: string) => void,
  listening: () => void,
  signal: AbortSignal,
): Promise<void> {
  // Use the pool's options, but not one of its slots.
  const { Client } = pool as unknown as { Client: new (options: unknown) => PgOwnConnection };
  const connection = new Client(pool.options);
  const over = Promise.withResolvers<void>();
  const end = (): void => over.resolve();
  connection.on("error", end);
  connection.on("end", end);
  connection.on("notification", (message: { channel: string; payload?: string }) => {
    if (message.channel === channel) onNotification(message.payload ?? "");
  });
  signal.addEventListener("abort", end);
  try {
    const subscribed = connection.connect().then(() => execute(connection, `listen ${quoted(channel)}`)).then(() =>
      true
    );
    subscribed.catch(() => {});
    if (!await Promise.race([subscribed, over.promise])) return;
    listening();
    await over.promise;
  } finally {
    signal.removeEventListener("abort", end);
    if (!await settlesWithin(connection.end(), CLOSE_TIMEOUT_MS)) cut(connection);
  }
}

function addressOf(options: Options): string {
  if (options.connectionString !== undefined) {
    try {
      const url = new URL(options.connectionString);
      if (url.pathname.includes("@")) return withoutSecret(url.pathname);
      return `postgres://${url.username ? `${url.username}@` : ""}${url.host}${url.pathname}`;
    } catch {
      // Not a URL: fall back to the individual options.
    }
  }
  const user = options.user ? `${options.user}@` : "";
  return `postgres://${user}${options.host ?? "localhost"}:${options.port ?? 5432}/${options.database ?? ""}`;
}
