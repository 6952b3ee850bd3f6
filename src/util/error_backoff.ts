import { errorType, logger, LogThrottle } from "./log.ts";
import { owedCommand } from "./command_line.ts";
import { describeDuration } from "./duration.ts";

const log = logger(["relay"]);
const MAX_DELAY_MS = 15_000;
// Most failures are brief, so retry soon even if the poll interval is long.
const MAX_FIRST_DELAY_MS = 1_000;

/**
 * Computes how long a relay's loop waits after a failed query, and logs the failure and the recovery. Delays double up
 * to 15 s, with at most one warning per second.
 */
export class ErrorBackoff {
  readonly #firstWaitMs: number;
  readonly #logThrottle = new LogThrottle();
  #waitMs = 0;
  #what = "";

  constructor(firstWaitMs: number) {
    this.#firstWaitMs = Math.min(firstWaitMs, MAX_FIRST_DELAY_MS);
  }

  /** Whether the last query failed. */
  get isFailing(): boolean {
    return this.#waitMs > 0;
  }

  /** Records a failure and returns the retry delay in milliseconds. A permanent one is logged as an error. */
  recordFailure(what: string, error: unknown, isPermanent = false): number {
    this.#waitMs = this.#waitMs === 0 ? this.#firstWaitMs : Math.min(this.#waitMs * 2, MAX_DELAY_MS);
    this.#what = what;
    const message = isPermanent
      ? "cannot {what} until the database is repaired ({error}); run {command} to see why. Trying again in {duration}"
      : "could not {what} ({error}); trying again in {duration}";
    log[this.#logThrottle.level(what, isPermanent ? "error" : "warn")](message, {
      what,
      error: errorType(error),
      wait: this.#waitMs,
      duration: describeDuration(this.#waitMs),
      ...isPermanent && { command: owedCommand("check") },
    });
    return this.#waitMs;
  }

  /** Records a success and returns whether it ended an outage. */
  recordSuccess(): boolean {
    const was = this.isFailing;
    this.#waitMs = 0;
    if (was) log.info("can {what} again", { what: this.#what });
    return was;
  }
}
