import { errorType, logger, LogThrottle } from "./log.ts";
import { failureCauseOf } from "./failure_policy.ts";

const log = logger(["storage"]);
const FIRST_WAIT_MS = 100;
const LONGEST_WAIT_MS = 5000;

/** How {@linkcode WriteOutage.retry} repeats a write. */
export interface WriteRetry {
  /** Completes "could not ..." in the log. */
  readonly what: string;
  readonly shouldRetry: (error: unknown) => boolean;
  readonly sleep: (ms: number, signal: AbortSignal | undefined) => Promise<void>;
}

/**
 * Tracks whether the database is failing the writes of one relay or consumer. Each writer, such as the lease renewer,
 * calls `report` after a failure and `clear` when it has caught up. The outage lasts until all have cleared it.
 *
 * The readiness probe fails during that time. If outcomes or renewals are failing, the worker also awaits `over` before
 * it starts anything, or it could claim its own lapsed rows and repeat their work.
 */
export class WriteOutage {
  /** Aborts when the worker is asked to stop. Undefined for a single call, such as `deliverPending`. */
  readonly stop: AbortSignal | undefined;
  /**
   * The requests that are overdue, but have not failed; see `RequestWatch`. They show in `error`, but not in `over`.
   */
  readonly blocked: Map<object, unknown> = new Map();
  /** The latest error of each writer that is failing. */
  readonly #errors = new Map<object, unknown>();
  readonly #logThrottle = new LogThrottle();
  #over: PromiseWithResolvers<void> | undefined;

  constructor(stop?: AbortSignal) {
    this.stop = stop;
  }

  /** Whether work waits for the database: only in a relay or consumer, and only until it is asked to stop. */
  get waits(): boolean {
    return this.stop?.aborted === false;
  }

  /** Why a write is failing, or undefined if none is. */
  get error(): unknown {
    const failure = this.#errors.values().next().value;
    // A missing reply says less than an overdue request does.
    const isVague = failure === undefined || failureCauseOf(failure) === "noReply";
    return isVague ? this.blocked.values().next().value ?? failure : failure;
  }

  /** Resolves once no write is failing or the worker stops. Undefined if there is nothing to wait for. */
  get over(): Promise<void> | undefined {
    return this.#over?.promise;
  }

  /** Records that a write failed, and will be sent again. */
  report(writer: object, error: unknown): void {
    this.#errors.set(writer, error);
    if (this.#over || !this.waits) return;
    this.#over = Promise.withResolvers();
    this.stop!.addEventListener("abort", this.#endWait);
  }

  /** Records that a writer has caught up or given up. */
  clear(writer: object): void {
    if (this.#errors.delete(writer) && this.#errors.size === 0) this.#endWait();
  }

  readonly #endWait = (): void => {
    this.stop?.removeEventListener("abort", this.#endWait);
    this.#over?.resolve();
    this.#over = undefined;
  };

  /** Repeats, with backoff, a write that has failed with `error`. */
  async retry<R>(write: () => Promise<R>, error: unknown, { what, shouldRetry, sleep }: WriteRetry): Promise<R> {
    try {
      for (let failures = 0; shouldRetry(error); failures++) {
        this.report(write, error);
        log[this.#logThrottle.level(what, "warn")]("could not {what} ({error}); trying again", {
          what,
          error: errorType(error),
        });
        await sleep(retryDelayMs(failures), this.waits ? this.stop : undefined);
        try {
          return await write();
        } catch (next) {
          error = next;
        }
      }
      throw error;
    } finally {
      this.clear(write);
    }
  }
}

/** The delay before a write is sent again, given how often it has failed before. */
export function retryDelayMs(failures: number): number {
  return Math.min(FIRST_WAIT_MS * 2 ** failures, LONGEST_WAIT_MS);
}
