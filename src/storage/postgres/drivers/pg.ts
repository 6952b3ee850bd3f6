/** The adapter for a pool of `pg` (node-postgres), and for Neon's pool, which has the same interface. */
import { readVariable } from "../../../util/environment.ts";
import { quoted } from "../identifiers.ts";
import { type Client, evictEach, type Parameter, type Row, type Statement, withoutSecret } from "./client.ts";
import { guardCheckout, trackCheckouts } from "./pg_checkouts.ts";
import { BACKEND_PID, preparedOn } from "./pg_prepared.ts";
import { execute, isUnusable, PING, run, runScript } from "./pg_queries.ts";
import {
  isIdlePgConnection,
  type PgConnection,
  type PgOptions,
  type PgPool,
  type PgPoolConnection,
  type WithSocket,
} from "./pg_shapes.ts";
import { begin } from "./pg_transactions.ts";
import { PIN_TRANSACTION } from "./pinned_plans.ts";
import { checkPgClient, checkPgPool } from "./private_members.ts";
import { withStartupOptions } from "./startup_options.ts";
import { settlesWithin } from "./timers.ts";

/** A connection that belongs to no pool. */
interface PgOwnConnection extends PgConnection {
  connect(): Promise<unknown>;
  end(): Promise<void>;
}

/** How long a listener's connection may take to close. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Adds start-up options to a pool that has not connected yet; its factory may not have passed them on. */
export function configurePg(pool: PgPool<never>, startup: string | undefined, limitsLockWaits?: boolean): void {
  if (startup === undefined) return;
  const options = pool.options as PgOptions;
  options.options = withStartupOptions(options.options, startup, limitsLockWaits);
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
    });
    trackCheckouts(pool);
  }
  const options = pool.options as PgOptions;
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

function addressOf(options: PgOptions): string {
  if (options.connectionString !== undefined) {
    try {
      const url = new URL(options.connectionString);
      if (url.pathname.includes("@")) return withoutSecret(url.pathname);
      return `postgres://${url.username ? `${url.username}@` : ""}${url.host}${url.pathname}`;
    } catch {
      // Not a URL: fall back to the individual options.
    }
  }
  // Like `pg`, takes each missing option from its variable.
  const user = options.user || readVariable("PGUSER");
  const host = options.host || readVariable("PGHOST") || "localhost";
  const port = options.port || readVariable("PGPORT") || 5432;
  const database = options.database || readVariable("PGDATABASE") || "";
  return `postgres://${user ? `${user}@` : ""}${host}:${port}/${database}`;
}
