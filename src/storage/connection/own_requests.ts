/**
 * Blames a failure by where it happened. Connecting, beginning a transaction, claiming and recording an outcome are
 * owed's own requests. No handler's statement runs in them, so their failures are outages, listed or not.
 */
import { DatabaseUnreachable } from "../../errors.ts";
import { describeDuration } from "../../util/duration.ts";
import { owedCommand } from "../../util/command_line.ts";
import { beforeSending, type FailureCause } from "../../util/failure_policy.ts";
import { errorType, logger } from "../../util/log.ts";
import { isInstance } from "../../util/realm.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../util/shared_timer.ts";
import type { WriteOutage } from "../../util/write_outage.ts";
import { LockConflict } from "../contract/inbox.ts";
import type { Backend } from "../contract/backend.ts";
import { isFatal, serverTimeoutOf } from "./driver_errors.ts";
import { databaseError, mayBeOutage, rejectionScope } from "./errors.ts";

const log = logger(["storage"]);

/** Far longer than a healthy request, and shorter than the wait after which a relay reports an unexplained stall. */
const BLOCKED_AFTER_MS = 15_000;

type Database = Pick<Backend, "address" | "capabilities" | "standby">;

/**
 * Turns a failure to open a transaction into an outage. Two errors stay as they are, because waiting cannot fix them:
 * a misuse of the API, and a constraint or trigger that rejects this delivery's row.
 */
export function openingError(storage: Database, error: unknown): unknown {
  const scope = rejectionScope(error);
  if (mayBeOutage(error) || scope === "row" || isInstance(error, TypeError)) return error;
  const cause = serverTimeoutOf(error) ?? beforeSending(scope === "statement" ? "rejected" : "unknown");
  return outageError(storage, "open a transaction", cause, error);
}

/** Turns the server's timeout of one of owed's own statements into an outage, and returns any other error as it is. */
export function timeoutAsOutage(storage: Database, what: string, error: unknown): unknown {
  const cause = serverTimeoutOf(error);
  if (cause === undefined || mayBeOutage(error) || error instanceof LockConflict) return error;
  return outageError(storage, what, cause, error);
}

function outageError({ address }: Database, what: string, cause: FailureCause, error?: unknown): Error {
  return databaseError(what, address, error instanceof DatabaseUnreachable ? error.cause : error, { cause, code: "" });
}

/**
 * Reports one kind of a worker's requests when the database has answered none of them for a while. A statement can wait
 * for a lock or a standby for many minutes, and until it fails nothing else would show why work has stopped.
 */
export class RequestWatch {
  readonly #storage: Database;
  readonly #outage: WriteOutage;
  readonly #what: string;
  #pending = 0;
  #timer: SharedTimer | undefined;

  /** @param what completes "Cannot ..." */
  constructor(storage: Database, outage: WriteOutage, what: string) {
    this.#storage = storage;
    this.#outage = outage;
    this.#what = what;
  }

  /** Settles like the request. In a relay or consumer, the server's timeout or refusal becomes an outage. */
  follow<R>(request: Promise<R>): Promise<R> {
    // With a single writer, it is normal to wait for a handler's transaction, and the storage reports a lock itself.
    return this.#outage.stop && !this.#storage.capabilities.singleWriter ? this.#follow(request) : request;
  }

  async #follow<R>(request: Promise<R>): Promise<R> {
    if (this.#pending++ === 0) this.#restart();
    try {
      return await request;
    } catch (error) {
      if (isFatal(error) && !rejectionScope(error)) throw outageError(this.#storage, this.#what, "unreachable", error);
      throw timeoutAsOutage(this.#storage, this.#what, error);
    } finally {
      this.#pending--;
      this.#outage.blocked.delete(this);
      this.#restart();
    }
  }

  #restart(): void {
    if (this.#timer) cancelTimer(this.#timer);
    this.#timer = this.#pending > 0 ? startTimer(BLOCKED_AFTER_MS, this.#onOverdue) : undefined;
  }

  readonly #onOverdue = (): void => void this.#report();

  async #report(): Promise<void> {
    const overdue = outageError(this.#storage, this.#what, "blocked");
    const { blocked } = this.#outage;
    blocked.set(this, overdue);
    const isStandbyMissing = await this.#storage.standby.isWaiting();
    const error = isStandbyMissing ? outageError(this.#storage, this.#what, "standbyMissing") : overdue;
    // The request may have ended in the meantime.
    if (blocked.get(this) === overdue) blocked.set(this, error);
    // The storage has logged what to do about a standby. It cannot ask the server if waiting commits fill its pool.
    const advice = isStandbyMissing ? "" : "; run {command} to find a locked table or a missing standby";
    log.warn(`still waiting to {what} after {duration} ({error})${advice}`, {
      what: this.#what,
      seconds: BLOCKED_AFTER_MS / 1000,
      duration: describeDuration(BLOCKED_AFTER_MS),
      error: errorType(error),
      command: owedCommand("check"),
    });
  }
}
