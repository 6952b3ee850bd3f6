/** Checks the database before a worker or a command starts, and waits for it on request. */
import { DatabaseUnreachable, MigrationsMissing } from "../../errors.ts";
import type { Clock } from "../../util/clock.ts";
import { ErrorBackoff } from "../../util/error_backoff.ts";
import { failureCauseOf, withFailureCause } from "../../util/failure_policy.ts";
import { errorType, logger } from "../../util/log.ts";
import { bypassThrottle } from "../../util/console_log.ts";
import type { Backend } from "../contract/backend.ts";
import type { DatabaseCheck } from "./database_check.ts";
import { isFatal, serverTimeoutOf } from "./driver_errors.ts";

const log = logger(["storage"]);

/** Client and server disagree about TLS or the login method. Drivers report that like any failure to connect. */
const SECURITY_MISMATCH =
  /certificate|CERT_|UnknownIssuer|SSL_NOT_SUPPORTED|NO_SSL_SUPPORT|CHANNEL_BINDING|AUTH_METHOD|PUBLIC_KEY_RETRIEVAL/;

/** A login names an invalid or forbidden setting or database: two SQLSTATE classes, and PgBouncer's text. */
const INVALID_SETTING = /^(22|42)\w{3} |unsupported startup parameter/;

/**
 * @throws {MigrationsMissing} when the schema is not up to date
 * @throws {Error} with the SQL that repairs the database, if it would give wrong results
 */
export async function requireUsableDatabase(
  { storage, databaseCheck }: { readonly storage: Backend; readonly databaseCheck: DatabaseCheck },
): Promise<void> {
  const missing = await storage.pendingMigrations();
  try {
    // Row-level security may be hiding the records of migrations, and migrating would not help then.
    await databaseCheck.require();
  } catch (error) {
    if (error instanceof DatabaseUnreachable) throw error;
    if (databaseCheck.fatal) throw withFailureCause(error as Error, "misconfigured");
    // A migration in progress can make the check itself fail.
    if (missing.length === 0) throw error;
  }
  if (missing.length > 0) throw new MigrationsMissing(storage, missing);
}

/**
 * Whether a deployment in progress explains the error: the database is not up yet, not migrated yet, or locked by a
 * migration. Anything else, such as a wrong password, needs a person, and waiting would hide it.
 */
export function isWorthWaitingFor(error: unknown): boolean {
  return isDatabaseDown(error) || error instanceof MigrationsMissing || serverTimeoutOf(error) !== undefined;
}

/** Whether the database is unavailable, and the connection's own settings are not known to be the reason. */
export function isDatabaseDown(error: unknown): boolean {
  const isUnreachable = error instanceof DatabaseUnreachable;
  const cause = failureCauseOf(error);
  if (!(isUnreachable || isFatal(error)) || cause === "credentialsRejected" || cause === "databaseMissing") {
    return false;
  }
  const driverError = isUnreachable ? error.cause ?? {} : error;
  const { code, errno, message, syscall } = driverError as Partial<Record<string, unknown>>;
  // A system call's message holds the host's name, which could be anything.
  if (syscall !== undefined) return true;
  // Bun.sql puts the SQLSTATE in `errno`.
  const text = `${typeof errno === "string" ? errno : code} ${message}`;
  return !SECURITY_MISMATCH.test(text) && !INVALID_SETTING.test(text);
}

/** Options of {@linkcode Startup}. */
export interface StartupOptions {
  /** Completes "could not ..." in the log. */
  readonly what: string;
  readonly clock: Clock;
  /** The first delay, if below a second. */
  readonly pollMs: number;
  /** Ends the wait. */
  readonly signal: AbortSignal;
  /** Whether to try again after this many attempts. */
  readonly shouldRetry: (error: unknown, attempts: number) => boolean;
}

/** Repeats a start with backoff until it succeeds, and logs why it waits. */
export class Startup {
  readonly #options: StartupOptions;
  readonly #backoff: ErrorBackoff;
  #error: unknown;
  #isComplete = false;

  constructor(options: StartupOptions) {
    this.#options = options;
    this.#backoff = new ErrorBackoff(options.pollMs);
  }

  /** Why it is waiting, for the readiness probe. */
  get error(): unknown {
    return this.#error;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Records that the start has succeeded. An attempt that goes on to work calls this, so that it is not repeated. */
  complete(): void {
    this.#isComplete = true;
    this.#error = undefined;
    this.#backoff.recordSuccess();
  }

  /** Returns the attempt's result, or undefined if the signal aborts between attempts. */
  async run<R>(attempt: () => Promise<R>): Promise<R | undefined> {
    const { clock, signal, shouldRetry } = this.#options;
    for (let attempts = 1;; attempts++) {
      try {
        const result = await attempt();
        if (!signal.aborted) this.complete();
        return result;
      } catch (error) {
        if (this.#isComplete || !shouldRetry(error, attempts)) throw error;
        await clock.sleep(this.#recordFailure(error), signal);
        if (signal.aborted) return undefined;
      }
    }
  }

  /** Returns the delay in milliseconds. */
  #recordFailure(error: unknown): number {
    // These messages are the library's own. They give the address and the remedy, and hold no secret.
    const isOwn = error instanceof DatabaseUnreachable || error instanceof MigrationsMissing;
    if (isOwn && String(error) !== String(this.#error)) {
      bypassThrottle(() => {
        log.warn("waiting for the database: {reason}", { reason: error.message, error: errorType(error) });
      });
    }
    this.#error = error;
    return this.#backoff.recordFailure(this.#options.what, error, !isWorthWaitingFor(error));
  }
}
