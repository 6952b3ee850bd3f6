/** Classifies the errors of mysql2. */
import { DatabaseUnreachable, OutcomeUnknown } from "../../../errors.ts";
import { CommitUnanswered, NoAnswer } from "../../shared/deadline.ts";
import { DatabaseUnavailable } from "../../shared/errors.ts";

export const DUPLICATE_KEY = 1062;
export const ACCESS_TO_TABLE_DENIED = 1142;
export const NO_SUCH_TABLE = 1146;
export const DEADLOCK = 1213;
export const ROLLED_BACK_BY_DEADLOCK = 1614;

/** The server is shutting down, or ended the session on request or because it was idle. */
const SESSION_ENDED: readonly unknown[] = [1053, 1927, 3169, 4031];
const READ_ONLY: readonly unknown[] = [1792, 1836];
/** A server option forbids the statement. The message names the option, in every language. */
const FORBIDDEN_BY_OPTION = 1290;
const TOO_MANY_CONNECTIONS: readonly unknown[] = [1040, 1203, 1226];
const POOL_FULL: readonly unknown[] = ["POOL_CONNLIMIT", "POOL_ENQUEUELIMIT"];

/** The number of a server error, also of one that was translated. Socket errors have none, or a negative one. */
export function errnoOf(error: unknown): number | undefined {
  const source = error instanceof DatabaseUnreachable ? error.cause : error;
  const errno = (source as { readonly errno?: unknown } | null | undefined)?.errno;
  return typeof errno === "number" && errno >= 1000 ? errno : undefined;
}

/** Whether the connection could not be opened, or is gone. A rejected login or certificate is not a loss. */
export function isConnectionLoss(error: unknown): boolean {
  const errno = errnoOf(error);
  if (errno !== undefined) return SESSION_ENDED.includes(errno);
  const { fatal, code } = (error ?? {}) as { readonly fatal?: unknown; readonly code?: unknown };
  return error instanceof NoAnswer || fatal === true && !/SSL|AUTH|PUBLIC_KEY/.test(String(code));
}

/** Whether the server rejected a write because it is read-only, as after a switchover. */
export function isReadOnly(error: unknown): boolean {
  const errno = errnoOf(error);
  return READ_ONLY.includes(errno) || errno === FORBIDDEN_BY_OPTION && /read.only/.test((error as Error).message);
}

/** Translates the errors that are outages. `what` completes "Cannot ...". */
export function translateOutage(what: string, address: string, error: unknown): unknown {
  if (error instanceof DatabaseUnreachable) return error;
  const code = (error as { readonly code?: unknown } | null | undefined)?.code;
  const unavailable = (state: string, remedy: string): Error =>
    new DatabaseUnavailable(
      `Cannot ${what}: the database at ${address} ${state} (${errnoOf(error) ?? code}); ${remedy}`,
      address,
      error,
    );
  if (isReadOnly(error)) return unavailable("is read-only", "connect to the primary, or retry after the switchover");
  if (TOO_MANY_CONNECTIONS.includes(errnoOf(error))) {
    return unavailable("has too many connections", "raise its limit, or lower maxConnections or the pool sizes");
  }
  if (POOL_FULL.includes(code)) {
    return unavailable("has no free connection in the pool", "set waitForConnections to true and queueLimit to 0");
  }
  if (error instanceof CommitUnanswered) return new OutcomeUnknown(what, address, error.cause ?? error);
  if (error instanceof NoAnswer) {
    return new DatabaseUnreachable(what, address, error, "no answer in time from the database");
  }
  return isConnectionLoss(error) ? new DatabaseUnreachable(what, address, error) : error;
}
