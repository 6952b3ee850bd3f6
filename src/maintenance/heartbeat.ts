import type { Core } from "../core.ts";
import type { WorkerReport } from "../operations/monitor/workers.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import { SLOW_COMMIT_MS } from "../storage/connection/standby_watch.ts";
import { realSleep } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import { sharedTimers } from "../util/shared_timer.ts";
import { storesTestData } from "../util/test_mode.ts";
import { completesWithin } from "../util/timeout.ts";
import { heartbeatQueries } from "../storage/sql/queries/heartbeats.ts";

const log = logger(["relay"]);

const INTERVAL_MS = 5_000;
/** How long a lost worker's heartbeat is kept. */
const KEEP_MS = 3_600_000;
/** How long to wait after the database has rejected a heartbeat, which it logs as an error each time. */
const REJECTED_RETRY_MS = 300_000;
/** How long a shutdown waits for the heartbeat's removal. */
const REMOVE_TIMEOUT_MS = 1_000;

/**
 * Writes a relay's or consumer's status report to the `heartbeats` table every few seconds, so that operators can see
 * which workers are running and what holds them up. Disposal removes the row, so one that stops being updated shows a
 * lost worker. Failures are only logged.
 */
export class Heartbeat implements AsyncDisposable {
  readonly #source: Pick<Core, "storage" | "clock">;
  readonly #worker: string;
  readonly #report: () => WorkerReport | Promise<WorkerReport>;
  readonly #findError: () => unknown;
  readonly #stop = new AbortController();
  #writing: Promise<void> | undefined;
  #rejectedAt = -Infinity;

  /** @param findError returns the database error that keeps the worker from working, if any */
  constructor(
    source: Pick<Core, "storage" | "clock">,
    worker: string,
    report: () => WorkerReport | Promise<WorkerReport>,
    findError: () => unknown = () => undefined,
  ) {
    this.#findError = findError;
    this.#source = source;
    this.#worker = worker;
    this.#report = report;
  }

  /** Beats until disposed. Uses real time, so that advancing a test's clock sends no statements. */
  async run(): Promise<void> {
    while (true) {
      await realSleep(INTERVAL_MS, this.#stop.signal);
      if (this.#stop.signal.aborted) return;
      await this.beat();
    }
  }

  /** Takes a report, and stores it unless the database has recently rejected one. */
  async beat(): Promise<void> {
    const { storage, clock } = this.#source;
    try {
      const error = this.#findError();
      const databaseError = error === undefined ? undefined : errorType(error);
      // ASCII can be stored in every database encoding.
      const report = JSON.stringify({ ...await this.#report(), databaseError, isOfTest: storesTestData() || undefined })
        .replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
      if (this.#stop.signal.aborted || clock.monotonic() - this.#rejectedAt < REJECTED_RETRY_MS) return;
      const writing = this.#writing = storage.queries(heartbeatQueries).write(
        this.#worker,
        report,
        KEEP_MS,
        clock.now(),
      );
      // This may be the only write of an idle worker, and so its only sign of a missing standby.
      if (!await completesWithin(writing, SLOW_COMMIT_MS, sharedTimers)) void storage.standby.isWaiting();
      await writing;
    } catch (error) {
      // The worker's own loop reports outages.
      if (rejectionScope(error) === undefined) {
        return log.debug("could not write a heartbeat ({error})", { error: errorType(error) });
      }
      log[this.#rejectedAt === -Infinity ? "warn" : "debug"](
        "could not write a heartbeat ({error}), so operators cannot see this process; grant select, insert, update and " +
          "delete on the table heartbeats",
        { error: errorType(error) },
      );
      this.#rejectedAt = clock.monotonic();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    const removing = this.#writing?.finally(() => this.#source.storage.queries(heartbeatQueries).remove(this.#worker));
    if (removing) await completesWithin(removing.catch(() => {}), REMOVE_TIMEOUT_MS);
  }
}
