/** The parts of mysql2 that this backend uses. It works on the callback API, which the promise API wraps. */
import { errorMonitor } from "node:events";
import { checkMembers } from "../../../util/lost_guards.ts";
import { errnoOf } from "./errors.ts";

type Callback = (error: unknown, result?: unknown) => void;
type ResultCallback = (error: unknown, ...results: unknown[]) => void;

/** A callback connection. It runs statements in the order of the calls. */
export interface DriverConnection {
  query(...args: unknown[]): unknown;
  execute(...args: unknown[]): unknown;
  promise(): unknown;
  on(event: string | symbol, listener: (error: unknown) => void): unknown;
  off(event: string, listener: (error: unknown) => void): unknown;
  destroy(): void;
  release?(): void;
  readonly threadId: number;
  readonly config: { readonly pool?: DriverPool; readonly database?: string };
  readonly stream?: { emit(event: "error", error: Error): unknown; destroy(): void };
}

/** A callback pool. */
export interface DriverPool {
  getConnection(callback: (error: unknown, connection: DriverConnection) => void): void;
  end(callback: Callback): void;
  on?(event: "connection", listener: (connection: DriverConnection) => void): unknown;
  once?(event: "acquire", listener: () => void): unknown;
  listenerCount?(event: string): number;
  readonly config: {
    readonly connectionLimit: number;
    readonly connectionConfig: {
      readonly host?: string;
      readonly port?: number;
      readonly socketPath?: string;
      readonly database?: string;
      readonly pool?: DriverPool;
    };
  };
}

/** The server's reply to a statement without rows. */
export interface OkPacket {
  readonly affectedRows: number;
  readonly serverStatus: number;
}

/** Bits of `serverStatus`. */
const STATUS_IN_TRANSACTION = 1;
const STATUS_AUTOCOMMIT = 2;

/** Returns the callback pool of a mysql2 pool. */
export function driverPoolOf(value: unknown): DriverPool | undefined {
  const given = value as (Partial<DriverPool> & { readonly pool?: Partial<DriverPool> }) | null | undefined;
  const pool = given?.pool ?? given;
  return typeof pool?.getConnection === "function" && pool.config?.connectionConfig ? pool as DriverPool : undefined;
}

/** The pool that mysql2 made, if this is a proxy or another object that delegates to it. */
export function innerPoolOf(pool: DriverPool): DriverPool {
  return pool.config.connectionConfig.pool ?? pool;
}

/**
 * Whether the application has replaced `getConnection`. mysql2 is not imported, so there is no original to compare it
 * with. The original is recognised by a private field that its source mentions.
 */
export function isWrapped(pool: DriverPool): boolean {
  return !String(pool.getConnection).includes("_freeConnections");
}

/** Whether this is a promise pool whose `getConnection` has been replaced. The callback pool bypasses that wrapper. */
export function hasPromiseWrapper(value: unknown): boolean {
  const { pool, getConnection } = value as { readonly pool?: unknown; readonly getConnection?: unknown };
  return pool !== undefined && typeof getConnection === "function" && !String(getConnection).includes("this.Promise");
}

/** How many connections are idle. mysql2 has no public counters. */
export function idleCount(pool: DriverPool): number {
  return Reflect.get(pool, "_freeConnections")?.length ?? 0;
}

/** Whether a request for a connection would have to wait. */
export function isPoolFull(pool: DriverPool): boolean {
  return idleCount(pool) === 0 && Reflect.get(pool, "_allConnections")?.length === pool.config.connectionLimit;
}

/** Takes an idle connection at once, or else a new or released one. */
export function getConnection(pool: DriverPool): Promise<DriverConnection> {
  return new Promise((resolve, reject) => {
    pool.getConnection((error, connection) => {
      if (error) return reject(error);
      checkPrivateMembers(pool, connection);
      resolve(connection);
    });
  });
}

const checkedPools = new WeakSet<DriverPool>();

/**
 * Reports private members of mysql2 that this file relies on, and that the installed version lacks. Runs on a pool's
 * first connection, unless a wrapper hides the driver's objects.
 */
function checkPrivateMembers(pool: DriverPool, connection: DriverConnection): void {
  if (checkedPools.has(pool) || !("_pool" in connection)) return;
  checkedPools.add(pool);
  const inner = connection.config.pool;
  checkMembers("mysql2", "a full pool, or idle connections that are dead, can go unnoticed", {
    "Pool._freeConnections": inner === undefined || "_freeConnections" in inner,
    "Pool._allConnections": inner === undefined || "_allConnections" in inner,
    "Connection.config.pool": inner !== undefined,
  });
  checkMembers("mysql2", "statements on a silent connection can hang", {
    "Connection.stream": typeof connection.stream?.destroy === "function",
  });
  const driver = connection.constructor as { createQuery?(...args: unknown[]): object };
  const unsent = driver.createQuery?.("do 0", [], () => {}, {});
  checkMembers("mysql2", "a transaction can commit after a statement from createQuery has failed", {
    "Query.onResult": unsent === undefined || "onResult" in unsent,
  });
}

/** Returns the callback connection of a mysql2 connection. */
export function driverConnectionOf(value: unknown): DriverConnection | undefined {
  const given = value as { readonly connection?: unknown } | null | undefined;
  const connection = (given?.connection ?? given) as Partial<Record<string, unknown>> | null | undefined;
  const isConnection = ["query", "execute", "promise", "rollback"].every((name) =>
    typeof connection?.[name] === "function"
  );
  return isConnection ? connection as unknown as DriverConnection : undefined;
}

const asText = (field: { string(encoding: string): string | null }): string | null => field.string("utf8");

/**
 * Queues a statement synchronously, overriding the pool's options that would change its text or rows.
 *
 * @param toleratedErrno an error number for which the result is null
 * @param onEnd is called before the outcome of any later statement is reported
 */
export function sendStatement(
  connection: DriverConnection,
  text: string,
  toleratedErrno?: number,
  onEnd?: (error: unknown) => void,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const options = { sql: text, rowsAsArray: true, nestTables: false, namedPlaceholders: false, typeCast: asText };
    connection.query(options, (error: unknown, result: unknown) => {
      if (toleratedErrno !== undefined && errnoOf(error) === toleratedErrno) return resolve(null);
      onEnd?.(error);
      if (!error) return resolve(result);
      // The driver attaches the statement, which contains payloads and would reach logs.
      delete (error as { sql?: string }).sql;
      reject(error);
    });
  });
}

/** Whether a reply carries the session's status. Those with rows do not. */
export function hasStatus(result: unknown): boolean {
  return (result as Partial<OkPacket> | undefined)?.serverStatus !== undefined;
}

/** Whether a reply says that no transaction is open. Replies with rows say nothing. */
export function isOutsideTransaction(result: unknown): boolean {
  const status = (result as Partial<OkPacket> | undefined)?.serverStatus;
  return status !== undefined && (status & STATUS_IN_TRANSACTION) === 0;
}

/** Whether a reply says that autocommit is on. */
export function isAutocommitting(result: unknown): boolean {
  const status = (result as Partial<OkPacket> | undefined)?.serverStatus ?? 0;
  return (status & STATUS_AUTOCOMMIT) !== 0;
}

/** The SQL in the arguments of `query` or `execute`. */
export function statementTextOf([statement]: readonly unknown[]): string {
  return String((statement as { readonly sql?: unknown } | undefined)?.sql ?? statement);
}

/**
 * Calls `query` or `execute` with the application's arguments, and reports the outcome before the application sees it.
 */
export function callObserved(
  call: (...args: unknown[]) => unknown,
  args: readonly unknown[],
  onEnd: Callback,
): unknown {
  let hasEnded = false;
  // A statement that timed out can report again.
  const end = (error: unknown, result?: unknown): void => {
    if (!hasEnded) onEnd(error, result);
    hasEnded = true;
  };
  const observing = (callback: ResultCallback): ResultCallback => (error, ...results) => {
    end(error, results[0]);
    callback(error, ...results);
  };
  const index = args.findLastIndex((argument) => typeof argument === "function");
  if (index >= 0) return call(...args.with(index, observing(args[index] as ResultCallback)));
  // The result of `createQuery` carries its own callback.
  const query = args[0] as { onResult?: ResultCallback } | undefined;
  if (typeof query?.onResult === "function" && "on" in query) {
    query.onResult = observing(query.onResult);
    return call(...args);
  }
  // Without a callback, the command is an event emitter or a stream's source.
  const command = call(...args) as Pick<DriverConnection, "on">;
  command.on(errorMonitor, end);
  command.on("end", () => end(null));
  return command;
}

/** Closes the socket and fails the waiting statements. `destroy` alone would leave them waiting for the server. */
export function cutConnection(connection: DriverConnection): void {
  connection.on("error", () => {});
  // Emitted directly, because destroying a socket that has just ended would report nothing.
  connection.stream?.emit("error", new Error("The outbox closed this connection"));
  connection.stream?.destroy();
  connection.destroy();
}
