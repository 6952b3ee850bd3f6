/** The adapter for Bun's built-in SQL client. It resembles postgres.js, but its queries, errors and options differ. */
import { isPromise } from "../../../util/realm.ts";
import { codeOf, isAborted, Uncommitted } from "./errors.ts";
import { replanned } from "../replanned.ts";
import { settlesWithin } from "./timers.ts";
import {
  type Begun,
  type Client,
  evictEach,
  type Joined,
  type Parameter,
  type Row,
  type Setup,
  type Statement,
  withoutSecret,
} from "./client.ts";
import { checkTemplateClient } from "./private_members.ts";
import { withStartupOptions } from "./startup_options.ts";

/** The part of Bun's `SQL` that this library uses. `Tx` is inferred as Bun's `TransactionSQL`. */
export interface BunSqlClient<Tx> {
  /** Runs work in a transaction. */
  begin(options: string, work: (sql: Tx) => unknown): Promise<unknown>;
  /** Runs a statement given as text. */
  unsafe(query: string, parameters?: unknown[]): { values(): { execute(): Promise<unknown> } };
  /** Takes a connection out of the pool. */
  reserve(): Promise<unknown>;
  /** Subscribes to a notification channel. */
  listen(
    channel: string,
    onNotify: (payload: string) => void,
    onListen?: () => void,
  ): Promise<{ unlisten(): Promise<void> }>;
  /** Closes all connections, waiting at most `timeout` seconds for running queries. */
  end(options?: { timeout?: number }): Promise<void>;
  /** The client's parsed options. */
  readonly options: object;
}

type Queryable = Pick<BunSqlClient<unknown>, "unsafe">;

interface Transaction extends Queryable {
  (...args: unknown[]): unknown;
  file(...args: unknown[]): unknown;
  savepoint(...args: unknown[]): Promise<unknown>;
}

interface Reservation extends Pick<BunSqlClient<Transaction>, "begin" | "end" | "unsafe"> {
  release(): unknown;
}

/** Bun reads these each time it opens a connection. */
interface Options {
  readonly adapter?: string;
  readonly max?: number;
  readonly hostname?: string;
  readonly port?: number | string;
  readonly path?: string;
  readonly username?: string;
  readonly database?: string;
  prepare?: boolean;
  /** Startup parameters in wire format: each name and each value ends with NUL. */
  query?: string;
}

const UNLISTEN_TIMEOUT_MS = 1_000;
const INSPECT = Symbol.for("nodejs.util.inspect.custom");

/** Whether a value is any handle of Bun.sql: a pool, a reserved connection or a transaction. */
export function isBunSql(value: unknown): value is BunSqlClient<unknown> {
  return typeof value === "function" && "unsafe" in value && "beginDistributed" in value;
}

/** Applies startup options and the prepare setting to the connections that a factory's client has yet to open. */
export function configureBunSql(sql: BunSqlClient<unknown>, { startup, limitsLockWaits, prepare }: Setup): void {
  const options = sql.options as Options;
  if (prepare === false) options.prepare = false;
  if (startup === undefined) return;
  const pairs = [...(options.query ?? "").matchAll(/([^\0]+)\0([^\0]*)\0/g)];
  const parameters = new Map(pairs.map(([, name, value]) => [name, value]));
  parameters.set("options", withStartupOptions(parameters.get("options"), startup, limitsLockWaits));
  options.query = [...parameters].map(([name, value]) => `${name}\0${value}\0`).join("");
}

/**
 * Adapts a pool.
 *
 * @throws {TypeError} when it is not a Postgres pool, or Bun is too old.
 */
export function adaptBunSql<Tx>(sql: BunSqlClient<Tx>): Client<Tx> {
  requireSupported(sql);
  if ("savepoint" in sql || "release" in sql) {
    throw new TypeError(
      "Cannot make a Postgres storage from a Bun.sql transaction or reserved connection: pass the SQL client itself",
    );
  }
  checkTemplateClient(sql);
  const options = sql.options as Options;
  const max = Number(options.max ?? 10);
  return {
    max,
    address: addressOf(options),
    reusesStatementNames: options.prepare !== false,
    run: (statement, parameters, prepare) => run(sql, planned(sql, statement, prepare), parameters),
    transaction: (work) => begin(sql, work),
    listen: (channel, onNotify, onListen, signal) => listen(sql, channel, onNotify, onListen, signal),
    evict: (test) => evictEach(max, () => evictOne(sql, test)),
    end: (timeout) => sql.end(timeout === undefined ? {} : { timeout }),
  };
}

/**
 * Adapts a transaction that the application opened.
 *
 * @throws {TypeError} when it is not a Postgres transaction, or Bun is too old.
 */
export function joinBunSql<Tx>(sql: BunSqlClient<unknown>): Joined<Tx> {
  requireSupported(sql);
  if (!("savepoint" in sql)) {
    throw new TypeError(
      "Cannot join this Bun.sql client: it is not a transaction; pass what `begin` gives its callback",
    );
  }
  return adapt(sql as unknown as Transaction, sql as Tx);
}

function requireSupported(sql: BunSqlClient<unknown>): void {
  const { adapter = "postgres" } = sql.options as Options;
  if (adapter !== "postgres") {
    throw new TypeError(`Cannot use a Bun.sql client for ${adapter} as Postgres: give it a postgres:// URL`);
  }
  if (typeof sql.listen !== "function") {
    throw new TypeError("Cannot use this version of Bun.sql: upgrade to Bun 1.4.5 or later, or use postgres.js or pg");
  }
}

/**
 * Bun cannot leave a single statement unprepared. A statement that must not reuse a cached plan is therefore rewritten
 * so that the server plans it each time.
 */
function planned(sql: object, statement: Statement, prepare: boolean | null): Statement {
  if (prepare !== false || (sql as { options?: Options }).options?.prepare === false) return statement;
  return { ...statement, text: replanned(statement.text) };
}

async function run(sql: Queryable, { text }: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]> {
  try {
    // `execute` queues the statement now. With `await` alone, a following SAVEPOINT or COMMIT could overtake it.
    return await sql.unsafe(text, parameters as Parameter[]).values().execute() as Row[];
  } catch (error) {
    if (codeOf(error) !== "ERR_POSTGRES_INVALID_TRANSACTION_STATE") throw error;
    throw new TypeError("Cannot use this transaction: the transaction has ended; await what is done in it");
  }
}

function adapt<Tx>(sql: Transaction, handle: Tx = instrument(sql) as Tx): Joined<Tx> {
  return {
    handle,
    run: (statement, parameters, prepare) => run(sql, planned(sql, statement, prepare), parameters),
    async savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
      // Results bypass Bun, which would copy an array and await its members.
      let result!: R;
      await sql.savepoint(async (inner: Transaction) => void (result = await work(adapt(inner))));
      return result;
    },
  };
}

async function begin<Tx, R>(pool: BunSqlClient<Tx>, work: (tx: Begun<Tx>) => Promise<R>): Promise<R> {
  // Only a reserved connection can be closed on its own when it hangs.
  const connection = await pool.reserve() as Reservation;
  const cut = (): void => void connection.end().catch(() => {});
  let done: { readonly result: R } | undefined;
  try {
    await connection.begin("isolation level read committed", async (sql) => {
      const tx = { ...adapt<Tx>(sql), sendsAtOnce: true, release: null, cut, confirm: () => confirm(sql) };
      done = { result: await work(tx) };
    });
    return done!.result;
  } catch (error) {
    throw done !== undefined && codeOf(error) === "ERR_POSTGRES_COMMIT_ROLLED_BACK" ? new Uncommitted() : error;
  } finally {
    connection.release();
  }
}

async function evictOne(pool: BunSqlClient<unknown>, test: Statement): Promise<boolean> {
  const connection = await pool.reserve() as Reservation;
  try {
    const evicts = (await run(connection, test, [])).length > 0;
    if (evicts) await connection.end();
    return evicts;
  } finally {
    connection.release();
  }
}

/** Bun 1.4.5 reports a COMMIT that the server turned into ROLLBACK; this check covers releases that may not. */
function confirm(sql: Queryable): Promise<void> {
  const confirmed = run(sql, { name: "owed_confirm", text: "select 1" }, []).then(() => {}, (error) => {
    throw isAborted(error) ? new Uncommitted() : error;
  });
  confirmed.catch(() => {});
  return confirmed;
}

/** The handle given to application code: its queries can be tracked, and it cannot end the transaction. */
function instrument(sql: Transaction): Transaction {
  const instrumentCallback = (argument: unknown): unknown =>
    typeof argument === "function" ? (inner: Transaction) => argument(instrument(inner)) : argument;
  const overrides: Record<PropertyKey, unknown> = {
    unsafe: (text: string, parameters?: unknown[]) => trackable(sql.unsafe(text, parameters), [text]),
    file: (...args: unknown[]) => trackable(sql.file(...args), []),
    savepoint: (...args: unknown[]) => sql.savepoint(...args.map(instrumentCallback)),
    close: refuseClose,
    end: refuseClose,
    [Symbol.asyncDispose]: refuseClose,
  };
  return new Proxy(sql, {
    apply: (_sql, _this, args) => trackable(sql(...args), args[0]?.raw === undefined ? [] : args[0]),
    get: (_sql, property) => Reflect.get(Object.hasOwn(overrides, property) ? overrides : sql, property),
  });
}

function refuseClose(): never {
  throw new TypeError("Cannot close this transaction: the outbox ends it; throw an error to roll it back");
}

/**
 * Adds the `strings` and `executed` of a postgres.js query, from which a forgotten `await` is detected before COMMIT.
 */
function trackable(query: unknown, strings: readonly string[]): unknown {
  // A handle that is joined again is instrumented again.
  if (!isPromise(query) || "executed" in query) return query;
  return Object.defineProperties(query, { strings: { value: strings }, executed: { get: hasStarted } });
}

/** `active` is false while a query's file is being read; only the query's description shows that it has started. */
function hasStarted(this: { readonly active: boolean; [INSPECT]?(): string }): boolean {
  return this.active || /\bexecuted\b/.test(this[INSPECT]?.() ?? "");
}

/** Bun listens on a dedicated connection, reconnects by itself, and calls `onListen` after each subscription. */
async function listen(
  sql: BunSqlClient<unknown>,
  channel: string,
  onNotify: (payload: string) => void,
  onListen: () => void,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
  const subscribing = sql.listen(channel, onNotify, onListen);
  await Promise.race([subscribing.then(() => aborted), aborted]);
  await settlesWithin(subscribing.then((subscription) => subscription.unlisten()), UNLISTEN_TIMEOUT_MS);
}

function addressOf({ username, hostname, port, path, database = "" }: Options): string {
  if (database.includes("@")) return withoutSecret(database);
  return `postgres://${username ? `${username}@` : ""}${path || `${hostname}:${port}`}/${database}`;
}
