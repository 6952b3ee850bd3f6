import { trackInBackground } from "../util/background.ts";
import { type Clock, realTimers } from "../util/clock.ts";
import { completesWithin } from "../util/timeout.ts";

/** How long shutdown waits for running tasks. The database rolls back one that hangs. */
const STOP_TIMEOUT_MS = 5_000;

/** A task that is repeated beside deliveries. */
export interface UpkeepTask {
  /** A verb phrase such as "prune", which is logged as "could not prune". */
  readonly name: string;
  /** The least time between two starts, even after a failure, which may mean that the database is overloaded. */
  readonly everyMs: number;
  /** Whether the first run waits for an interval too, so that a restart loop does not repeat it. */
  readonly isDelayed?: boolean;
  /**
   * Does the work. A long task should stop when the signal aborts. A short one should ignore the signal, so that it
   * completes even in a relay that runs only briefly.
   */
  readonly run: (signal: AbortSignal) => Promise<unknown>;
}

/**
 * Schedules the periodic maintenance tasks of an outbox or consumer, such as pruning. It has no timer: its owner calls
 * `runDue` at a convenient moment, and each task runs if its interval has passed.
 */
export class Upkeep implements AsyncDisposable {
  readonly #clock: Clock;
  /** Monotonic time of each task's next run; Infinity while it is running. */
  readonly #dueAt: Map<UpkeepTask, number>;
  readonly #rounds = new Set<Promise<void>>();
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  readonly #onFailure: (name: string, error: unknown) => void;
  #isDisposed = false;

  constructor(
    tasks: readonly UpkeepTask[],
    clock: Clock,
    signal: AbortSignal,
    onFailure: (name: string, error: unknown) => void,
  ) {
    this.#clock = clock;
    this.#dueAt = new Map(tasks.map((task) => [task, task.isDelayed ? clock.monotonic() + task.everyMs : -Infinity]));
    this.#signal = AbortSignal.any([signal, this.#ended.signal]);
    this.#onFailure = onFailure;
  }

  /** Runs the due tasks in order. Skips any that is still running, so a slow one delays the others only once. */
  runDue(): Promise<void> {
    const round = this.#runRound();
    trackInBackground(this.#rounds, round);
    return round;
  }

  async #runRound(): Promise<void> {
    for (const [task, dueAt] of this.#dueAt) {
      const now = this.#clock.monotonic();
      if (now < dueAt || this.#isDisposed) continue;
      this.#dueAt.set(task, Infinity);
      try {
        await task.run(this.#signal);
      } catch (error) {
        this.#onFailure(task.name, error);
      }
      this.#dueAt.set(task, now + task.everyMs);
    }
  }

  /** Aborts the signal of the tasks, and waits briefly for them. None starts later, when the storage may be closed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    await completesWithin(Promise.all(this.#rounds), STOP_TIMEOUT_MS, realTimers);
    this.#isDisposed = true;
  }
}
