/** The adapter for postgres.js. What differs between its major versions is in `version4.ts` and `version3/`. */
import { type Client, type Setup, withoutSecret } from "../client.ts";
import { checkTemplateClient } from "../private_members.ts";
import { listen, reportReconnect } from "./listen.ts";
import { rejectIfLate } from "./query_timeout.ts";
import { PREPARED, run } from "./run.ts";
import { begin } from "./transaction.ts";
import type { ParsedOptions, PostgresJsClient, PostgresJsTransaction } from "./types.ts";
import { isVersion4, versionOf } from "./versions.ts";
import { withStartupOptions } from "../startup_options.ts";

/** Maximum reconnect delay of factory-made clients. */
const MAX_BACKOFF_SECONDS = 2;

/** Whether a value is a `TransactionSql`. */
export function isPostgresJsTransaction(value: unknown): value is PostgresJsTransaction {
  const sql = value as Partial<Record<string, unknown>> | null;
  return typeof value === "function" && typeof sql?.savepoint === "function" && typeof sql.unsafe === "function" &&
    (sql.begin === undefined || isVersion4(sql));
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
export function configurePostgresJs(sql: PostgresJsClient<never>, setup: Setup): void {
  const { startup, prepare } = setup;
  const options = sql.options as ParsedOptions;
  options.backoff = (retries) => {
    // The driver replaces `onclose` for its LISTEN connection, but still asks this function how long to wait.
    reportReconnect(sql);
    return Math.min(0.05 * 2 ** retries, MAX_BACKOFF_SECONDS) * (0.5 + Math.random() / 2);
  };
  // Covers the driver's own statements: a prepared SAVEPOINT also fails behind a pooler.
  if (prepare === false) options.prepare = false;
  if (startup !== undefined) addStartupOptions(options, startup, setup.limitsLockWaits);
  versionOf(sql).configure(options, setup);
}

function addStartupOptions(options: ParsedOptions, startup: string, limitsLockWaits?: boolean): void {
  const given = options.connection?.["options"];
  options.connection = { ...options.connection, options: withStartupOptions(given, startup, limitsLockWaits) };
}

/** Adapts a postgres.js client. */
export function adaptPostgresJs<Tx>(sql: PostgresJsClient<Tx>): Client<Tx> {
  const options = sql.options as ParsedOptions;
  const version = versionOf(sql);
  checkTemplateClient(sql);
  version.patchClient?.(sql);
  const client: Client<Tx> = {
    max: Number(options.max ?? 10),
    address: addressOf(options),
    run: (statement, parameters, prepare) =>
      prepare === false
        ? version.runUnpipelined(sql, statement, parameters)
        : run(sql, statement, parameters, PREPARED).then(rejectIfLate(sql, options)),
    transaction: (work) => begin(sql, work),
    listen: (channel, onNotification, listening, signal) => listen(sql, channel, onNotification, listening, signal),
    evict: (test) => version.evict(sql, test),
    end(cutAfterSeconds) {
      version.beforeEnd?.(sql);
      return sql.end(cutAfterSeconds === undefined ? {} : { timeout: cutAfterSeconds });
    },
  };
  return version.wrapClient?.(client, options) ?? client;
}

function addressOf(options: ParsedOptions): string {
  if (options.database?.includes("@")) return withoutSecret(options.database);
  const user = options.user ? `${options.user}@` : "";
  if (options.path) return `postgres://${user}${options.path}/${options.database ?? ""}`;
  const hosts = (options.host ?? []).map((host, index) => `${host}:${options.port?.[index] ?? 5432}`).join(",");
  return `postgres://${user}${hosts}/${options.database ?? ""}`;
}
