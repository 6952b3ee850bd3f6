/**
 * Wraps the connection of one of the outbox's transactions so that an ORM can use it like one from its pool. The ORM's
 * own `BEGIN`, `COMMIT`, `ROLLBACK` and `release()` do nothing, because the outbox owns the transaction.
 */
import { EventEmitter } from "node:events";
import { hasMethods, LENT_CLIENT } from "../firing/join_orm.ts";
import { boundaryIn, type DatabaseKind } from "../storage/connection/boundaries.ts";
import type { LentConnection } from "./adapter.ts";

/** Given a statement that begins or ends a transaction, whether to report success without running it. */
type Skips = (statement: string, dialect: DatabaseKind) => boolean;

interface PgHandle {
  query(...args: unknown[]): Promise<unknown>;
}

/** A mysql2 callback connection. */
interface MysqlHandle {
  readonly threadId?: number;
  readonly config?: unknown;
  query(...args: unknown[]): unknown;
  execute(...args: unknown[]): unknown;
}

/** The storage handles the connection's errors and releases it. */
const ignore = (): void => {};
const IGNORED = { release: ignore, on: ignore, once: ignore, off: ignore, removeListener: ignore };

/** Wraps the client of one of the outbox's transactions; undefined for drivers other than `pg` and mysql2. */
export function lentConnection(client: unknown, skips: Skips): LentConnection | undefined {
  if (hasMethods<{ connection: MysqlHandle }>(client, "execute", "beginTransaction", "unprepare")) {
    return lentMysql(client, skips);
  }
  return hasMethods<PgHandle>(client, "query", "on") ? lentPg(client, skips) : undefined;
}

function lentPg(client: PgHandle, skips: Skips): LentConnection {
  const run = (args: unknown[]): Promise<unknown> => {
    const text = String((args[0] as { text?: unknown } | undefined)?.text ?? args[0]);
    const command = boundaryIn(text)?.toUpperCase();
    if (command === undefined || !skips(text, "postgres")) return client.query(...args);
    return Promise.resolve({ command, rowCount: null, rows: [], fields: [] });
  };
  const query = (...args: unknown[]): unknown => {
    const callback = args.at(-1);
    if (typeof callback !== "function") return run(args);
    // Always use the promise form, because the storage detects a failed statement by its rejected promise.
    run(args.slice(0, -1)).then((result) => callback(null, result), (error) => callback(error));
  };
  const lent = { ...IGNORED, query, [LENT_CLIENT]: client };
  return lent;
}

function lentMysql({ connection }: { connection: MysqlHandle }, skips: Skips): LentConnection {
  const withCallback = (method: "query" | "execute") => (...args: unknown[]): unknown => {
    const callback = args.at(-1);
    const text = String((args[0] as { sql?: unknown } | undefined)?.sql ?? args[0]);
    const isSkipped = boundaryIn(text, "mysql") !== undefined && skips(text, "mysql");
    if (!isSkipped || typeof callback !== "function") return connection[method](...args);
    queueMicrotask(() => callback(null, { affectedRows: 0, insertId: 0, warningStatus: 0 }));
    // mysql2 returns its command, an emitter, which Sequelize configures.
    return new EventEmitter();
  };
  const withPromise = (method: "query" | "execute") => (...args: unknown[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      withCallback(method)(...args, (error: unknown, ...result: unknown[]) => error ? reject(error) : resolve(result));
    });
  // The storage joins through `connection`, Drizzle streams through it, and ORMs cancel queries by `threadId`.
  const common = { ...IGNORED, connection, threadId: connection.threadId, config: connection.config };
  const promise = () => ({ ...common, query: withPromise("query"), execute: withPromise("execute") });
  const lent = { ...common, query: withCallback("query"), execute: withCallback("execute"), promise };
  return lent;
}
