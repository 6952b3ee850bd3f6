import type { Core } from "../../core.ts";
import { ReceiverTimeout } from "../../errors.ts";
import { rejectSelfDeadlock } from "../../firing/ambient.ts";
import type { StorageTransaction } from "../../storage/storage.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Attempt } from "../attempt.ts";
import type { LeaseRenewer } from "../lease_renewer.ts";
import { AttemptTimeouts } from "./attempt_timeouts.ts";
import { DurableContext } from "./context.ts";
import { decode } from "./decode.ts";
import { enqueueTask } from "./enqueue_task.ts";
import { runMiddleware } from "./middleware.ts";
import { OpenBatches } from "./open_batches.ts";
import { runHandler } from "./run_handler.ts";

/** Options of {@linkcode Executor}. */
export interface ExecutorOptions {
  /** A caller's transaction in which receivers' transactions become savepoints. */
  readonly within: StorageTransaction | undefined;
  /** Runs receivers with `site: "task"` instead of enqueuing them. */
  readonly runsTasks: boolean;
}

/** Gives an attempt its outcome: checks the lease, decodes the payload, and runs middleware and handler under a timeout. */
export class Executor {
  readonly #timeouts = new AttemptTimeouts();
  readonly batches: OpenBatches = new OpenBatches(this.#timeouts);
  readonly #core: Core;
  readonly #leases: LeaseRenewer;
  readonly #options: ExecutorOptions;

  constructor(core: Core, leases: LeaseRenewer, options: ExecutorOptions) {
    this.#core = core;
    this.#leases = leases;
    this.#options = options;
  }

  /** Runs the attempt, then calls `complete` once, inside the middleware if the attempt reached it. */
  async execute(attempt: Attempt, complete: () => Promise<void>): Promise<void> {
    const core = this.#core;
    const { within, runsTasks } = this.#options;
    const runAndComplete = async (): Promise<void> => {
      // Skips the handler if the attempt already has an outcome or was interrupted.
      await new Promise<void>((ended) => runHandler(attempt, ended));
      this.#end(attempt);
      await complete();
    };

    if (!this.#leases.isLive(attempt, performance.now())) await this.#leases.ensureLive(attempt);
    // An attempt is interrupted only once, so nothing would end the wait for a hung validator.
    const decoding = attempt.interruption ? "done" : this.#decode(attempt);
    if (decoding !== "done") await this.#awaitDecoding(attempt, decoding);
    if (attempt.outcome || attempt.interruption) return await runAndComplete();

    if (attempt.receiver!.policy.site === "task" && !runsTasks) {
      await enqueueTask(core, attempt, this.#leases, within !== undefined);
      return await runAndComplete();
    }

    this.#begin(attempt, performance.now());
    if (!core.aroundDelivery) return await runAndComplete();
    await runMiddleware(core.aroundDelivery, attempt, runAndComplete, () => {
      if (!within) rejectSelfDeadlock(core, "go on to the receiver inside a transaction of aroundDelivery");
    });
  }

  /**
   * Runs the attempt without creating promises, if nothing has to be awaited before the handler.
   *
   * @returns false if the attempt needs `execute`
   */
  tryFastPath(attempt: Attempt, complete: (attempt: Attempt) => void): boolean {
    const now = performance.now();
    if (this.#core.aroundDelivery || !this.#leases.isLive(attempt, now)) return false;
    if (attempt.receiver === undefined || attempt.receiver.policy.site === "task") return false;
    if (attempt.interruption || this.#decode(attempt) !== "done" || attempt.outcome) return false;
    this.#begin(attempt, now);
    runHandler(attempt, () => {
      this.#end(attempt);
      complete(attempt);
    });
    return true;
  }

  /** Stops the timeout timer. */
  close(): void {
    this.#timeouts.close();
  }

  // Cached, because the fast path may already have started an asynchronous validator.
  #decode(attempt: Attempt): Promise<void> | "done" {
    return attempt.decoding ??= decode(this.#core, attempt) ?? "done";
  }

  /** An asynchronous validator can hang, so it is subject to the receiver's timeout. */
  async #awaitDecoding(attempt: Attempt, decoding: Promise<void>): Promise<void> {
    const { timeoutMs, delivery: { receiverKey } } = attempt;
    const interrupted = new Promise<void>((resolve) => attempt.onInterrupt = () => resolve());
    if (!await completesWithin(Promise.race([decoding, interrupted]), timeoutMs)) {
      attempt.outcome ??= { kind: "failed", error: new ReceiverTimeout(receiverKey, timeoutMs!) };
    }
    attempt.onInterrupt = undefined;
  }

  #begin(attempt: Attempt, now: number): void {
    attempt.context = new DurableContext(this.#core, attempt, this.#options.within);
    this.#timeouts.add(attempt, now);
    attempt.startedAt = now;
  }

  #end(attempt: Attempt): void {
    this.#timeouts.delete(attempt);
    if (attempt.timing) attempt.timing.endedAt = performance.now();
  }
}
