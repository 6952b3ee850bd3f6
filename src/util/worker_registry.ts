/** Remembers the relays and consumers that ended with an error, for the health probes, until they are replaced. */
import type { Clock } from "./clock.ts";
import { errorType } from "./log.ts";

/** A relay or consumer, as the probes know it. */
export interface RegisteredWorker {
  /** Such as `consumer "billing"`. */
  readonly name: string;
  /** What it serves, such as its lanes. It is replaced once other workers have taken on all of these. */
  readonly duties: readonly string[];
  /** Whether it got past its startup checks. */
  hasStarted(): boolean;
  /** Whether it was its subscription to a broker that failed. */
  hasBrokerFailed?(): boolean;
}

/** A worker that ended with an error. */
export interface WorkerFailure {
  readonly description: string;
  readonly hadStarted: boolean;
  readonly isBrokerFailure: boolean;
  /** Whether an outage may explain it, so that the application gets time for a restart. */
  readonly awaitsRestart: boolean;
  /** In monotonic time. */
  readonly endedAt: number;
}

/** The running and failed workers of one outbox. */
export class WorkerRegistry {
  readonly #running = new Set<RegisteredWorker>();
  readonly #failuresByDuty = new Map<string, WorkerFailure>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a worker, which replaces failed ones at once. An error after `stop` has aborted is not a failure. */
  async run<R>(worker: RegisteredWorker, stop: AbortSignal | undefined, work: () => Promise<R>): Promise<R> {
    if (stop?.aborted) return await work();
    for (const duty of worker.duties) this.#failuresByDuty.delete(duty);
    this.#running.add(worker);
    try {
      return await work();
    } catch (error) {
      if (!stop?.aborted) this.recordFailure(worker, error);
      throw error;
    } finally {
      this.#running.delete(worker);
    }
  }

  /** Keeps only the error's class, cause and code, because its message may hold a password. */
  recordFailure(worker: RegisteredWorker, error: unknown): void {
    const hadStarted = worker.hasStarted();
    const isBrokerFailure = worker.hasBrokerFailed?.() ?? false;
    const isInvalidOption = error instanceof TypeError || error instanceof RangeError;
    const failure: WorkerFailure = {
      description: `${worker.name} ended with ${errorType(error)}`,
      hadStarted,
      isBrokerFailure,
      // A worker that has started waits out its database's outages.
      awaitsRestart: isBrokerFailure || (!hadStarted && !isInvalidOption),
      endedAt: this.#clock.monotonic(),
    };
    for (const duty of worker.duties) this.#failuresByDuty.set(duty, failure);
  }

  /** Forgets the workers that failed, as between tests. */
  forgetFailures(): void {
    this.#failuresByDuty.clear();
  }

  /** The workers that have not ended, including those that are starting or stopping. */
  get running(): ReadonlySet<RegisteredWorker> {
    return this.#running;
  }

  /** The workers that need replacing. A failed start costs nothing while an earlier worker does its work. */
  get failures(): WorkerFailure[] {
    const served = new Set([...this.#running].flatMap(({ duties }) => duties));
    const unreplaced = [...this.#failuresByDuty].filter(([duty, { hadStarted }]) => hadStarted || !served.has(duty));
    return [...new Set(unreplaced.map(([, failure]) => failure))];
  }
}
