/** Classifies the errors of mysql2. */
import { DatabaseUnreachable } from "../../../errors.ts";
import type { FailureCause } from "../../../util/failure_policy.ts";
import { isError } from "../../../util/realm.ts";
import { NoAnswer } from "../../connection/deadline.ts";
import { type DatabaseFailure, leavesNoConnection, translateFailure, unavailable } from "../../connection/errors.ts";
import { SessionGone } from "../../connection/session_watch.ts";

export const DUPLICATE_KEY = 1062;
const TABLE_IS_FULL = 1114;
export const ACCESS_TO_TABLE_DENIED = 1142;
export const NO_SUCH_TABLE = 1146;
export const SCHEMA_IS_READ_ONLY = 3989;
export const DEADLOCK = 1213;
export const DUPLICATE_XID = 1440;
export const TRANSACTION_IN_PROGRESS = 1568;
export const ROLLED_BACK_BY_DEADLOCK = 1614;

/** Error numbers from the manual's "Server Error Message Reference". */
const CAUSES: readonly (readonly [FailureCause, readonly number[]])[] = [
  // Offline mode.
  ["unreachable", [3032]],
  // The server's limit, its limit per user, and this account's own.
  ["connectionLimit", [1040, 1203, 1226]],
  // The transaction, the server, InnoDB or the schema is read-only.
  ["readOnly", [1792, 1836, 1874, SCHEMA_IS_READ_ONLY]],
  // InnoDB reports a full disk as a full table.
  ["full", [1021, TABLE_IS_FULL, 3675]],
  // Shutdown, aborted connections, network errors, KILL.
  ["connectionLost", [1053, 1152, 1158, 1159, 1160, 1161, 1184, 1927, 3169]],
  // wait_timeout.
  ["sessionTimeout", [4031]],
  // innodb_lock_wait_timeout and max_execution_time.
  ["serverTimeout", [1205, 3024]],
  // One statement can exhaust memory on a healthy server.
  ["rejected", [1037, 1038, 1041]],
];

/** These mean an outage only while connecting. From a statement, an error such as "access denied" is its own fault. */
const CAUSES_WHEN_CONNECTING: typeof CAUSES = [
  // A bad handshake, a blocked host, no thread.
  ["unreachable", [1043, 1129, 1135]],
  // Access denied, an unknown host, an expired password, a locked account, TLS required.
  ["credentialsRejected", [1044, 1045, 1130, 1698, 1862, 3118, 3159, 3955]],
  ["databaseMissing", [1049]],
];

/** Errors whose cause is in the message, which names the option or the system's error number in every language. */
const CAUSES_BY_TEXT: readonly (readonly [FailureCause, readonly number[], RegExp])[] = [
  ["readOnly", [1290], /read.only/],
  ["full", [1026, 1030], /\b28\b/],
  // Proxies' errors are always in English. An application's SIGNAL may use the same numbers.
  // MySQL Router has no server.
  ["unreachable", [2003], /^Can't connect to/],
  // ProxySQL and RDS Proxy got no connection to a server.
  ["unreachable", [9001, 9002], /^Max connect (timeout|failure)/],
  ["unreachable", [9501], /^Timed-out waiting to acquire/],
  // A proxy lost its connection to the server, and the transaction with it.
  ["connectionLost", [2006, 2013], /^Lost connection to|server has gone away/i],
];

const NOT_CONNECTED = /^E(CONNREFUSED|NOTFOUND|AI_AGAIN|(NET|HOST)UNREACH|NOENT|TIMEDOUT)$|SSL|AUTH|PUBLIC_KEY/;
/** Access to the selected database is denied, or none is selected. */
const UNUSABLE_DATABASE: readonly unknown[] = [1044, 1046];
const POOL_FULL: readonly unknown[] = ["POOL_CONNLIMIT", "POOL_ENQUEUELIMIT"];

const connectErrors = new WeakSet<object>();

/** Marks an error as that of an attempt to connect with settings that have worked before, and returns it. */
export function whileReconnecting(error: object): object {
  connectErrors.add(error);
  return error;
}

/** The number of a server error, also of one that was translated. Socket errors have none, or a negative one. */
export function errnoOf(error: unknown): number | undefined {
  const source = error instanceof DatabaseUnreachable ? error.cause : error;
  const errno = (source as { readonly errno?: unknown } | null | undefined)?.errno;
  return typeof errno === "number" && errno >= 1000 ? errno : undefined;
}

/** Describes a driver's error, also one that was translated. Undefined if it is about the statement's text or data. */
export function failureOf(error: unknown): DatabaseFailure | undefined {
  if (error instanceof DatabaseUnreachable) return failureOf(error.cause);
  if (error instanceof SessionGone) return { cause: "sessionGone", code: "" };
  if (error instanceof NoAnswer) return { cause: "noReply", code: "" };
  const { fatal, code, message } = (error ?? {}) as Partial<Record<"fatal" | "code" | "message", unknown>>;
  const isReconnecting = connectErrors.has(error as object);
  // For an error that arrives between statements, mysql2 puts the number in `code`.
  const errno = errnoOf(error) ?? code;
  // One statement can fill its internal temporary table on a healthy server.
  if (errno === TABLE_IS_FULL && String(message).includes("#sql")) return { cause: "rejected", code: String(errno) };
  if (typeof errno === "number") {
    const causes = isReconnecting ? [...CAUSES_WHEN_CONNECTING, ...CAUSES] : CAUSES;
    const [cause] = causes.find(([, numbers]) => numbers.includes(errno)) ??
      CAUSES_BY_TEXT.find(([, numbers, text]) => numbers.includes(errno) && text.test(String(message))) ?? [];
    return cause && { cause, code: String(errno) };
  }
  if (fatal !== true || !isReconnecting && /SSL|AUTH|PUBLIC_KEY/.test(String(code))) return undefined;
  return { cause: NOT_CONNECTED.test(String(code)) ? "unreachable" : "connectionLost", code: String(code ?? "") };
}

/** Whether the connection could not be opened, or is gone. */
export function isConnectionLoss(error: unknown): boolean {
  const cause = failureOf(error)?.cause;
  // An account's hourly limit of statements has the same number as its limit of connections.
  return leavesNoConnection(cause) && cause !== "connectionLimit";
}

/** Whether a write was rejected as read-only. Also guesses from the causes and message of an application's error. */
export function isReadOnly(error: unknown, depth = 5): boolean {
  try {
    if (depth === 0 || !isError(error)) return false;
    return failureOf(error)?.cause === "readOnly" || /read-only option|READ ONLY transaction/.test(error.message) ||
      isReadOnly(error.cause, depth - 1);
  } catch {
    // An application's error may have getters that throw.
    return false;
  }
}

/**
 * Whether only a new connection would help. It may reach the new primary. It also starts in the storage's database:
 * MySQL refuses to delete through an alias while the selected one is gone, or is `information_schema`.
 */
export function needsNewConnection(error: unknown): boolean {
  return isConnectionLoss(error) || isReadOnly(error) || UNUSABLE_DATABASE.includes(errnoOf(error));
}

/** Translates failures of the database or pool, and returns other errors unchanged. `what` completes "Cannot ...". */
export function translateOutage(what: string, address: string, error: unknown): unknown {
  if (error instanceof DatabaseUnreachable) return error;
  const code = (error as { readonly code?: unknown } | null | undefined)?.code;
  if (!POOL_FULL.includes(code)) return translateFailure(what, address, error, failureOf(error));
  const message = `Cannot ${what}: the database at ${address} has no free connection in the pool (${code}); ` +
    `set waitForConnections to true and queueLimit to 0`;
  return unavailable("unreachable", message, address, error);
}
