import type { Core } from "../core.ts";
import { rejectSelfDeadlock } from "../firing/ambient.ts";
import type { VersionSkew } from "../retry/version_skew.ts";
import type { ClaimedDelivery } from "../storage/contract/records.ts";
import { captureContext } from "../util/async_context.ts";
import { realTimers } from "../util/clock.ts";
import { errorType, logger, LogThrottle } from "../util/log.ts";
import { completesWithin } from "../util/timeout.ts";
import type { WriteOutage } from "../util/write_outage.ts";
import { Attempt } from "./attempt/attempt.ts";
import type { CancellationCheck } from "./attempt/cancellation_check.ts";
import { commit } from "./completer/commit.ts";
import { Completer, type CompleterOptions } from "./completer/completer.ts";
import { overlappingCommits } from "./concurrency.ts";
import { AttemptTimeouts } from "./executor/attempt_timeouts.ts";
import { callHandler } from "./executor/call_handler.ts";
import { DurableContext } from "./executor/context.ts";
import { decode } from "./executor/decode.ts";
import { stopCycle } from "./executor/durable_cycles.ts";
import { enqueueTask } from "./executor/enqueue_task.ts";
import { runMiddleware } from "./executor/middleware.ts";
import { groupForBatches, OpenBatches } from "./executor/open_batches.ts";
import type { ReceiverTransactionOptions } from "./executor/receiver_transaction.ts";
import { soloDeliveriesOf } from "./executor/shared_errors.ts";
import type { LeaseRenewer } from "./attempt/lease_renewer.ts";
import type { Limiter } from "./limits/limiter.ts";
import type { PauseCache } from "./pauses/pause_cache.ts";
import type { Runner } from "./scheduler/scheduler.ts";
import type { DeliveryState } from "./state.ts";
import { RequestWatch } from "../storage/connection/own_requests.ts";

const log = logger(["delivery"]);

/** What the runner asks of and tells the component that started an attempt. */
export interface AttemptScheduler {
  /**
   * Checks again whether an attempt may start, after it has waited for an outage to end or a batch to fill. Returns the
   * reason if it may not, such as "paused".
   */
  readmit(attempt: Attempt): string | undefined;
  /** The attempt has an outcome, which is not recorded yet. */
  onExecuted(attempt: Attempt): void;
  freeSlot(attempt: Attempt): void;
  /** May claim the next row of the attempt's ordering key, and record the attempt's success with it. */
  handOver(attempt: Attempt): Promise<void> | undefined;
  /** The outcome was recorded, or cannot be. */
  onRecorded(attempt: Attempt): void;
  /** The row of an attempt that did not start is claimable again. */
  onReleased(attempt: Attempt): void;
  /** Called for every attempt, including one that skipped the calls above. */
  onFinished(attempt: Attempt): void;
}

/** The collaborators of {@linkcode AttemptRunner}. */
export interface AttemptRunnerDependencies {
  readonly leases: LeaseRenewer;
  readonly cancellations: CancellationCheck;
  readonly pauses: PauseCache;
  readonly limiter: Limiter | undefined;
  readonly scheduler: AttemptScheduler;
  /** Outcomes and renewals that are failing. Nothing starts meanwhile. */
  readonly outage: WriteOutage;
  /** Transactions that cannot be opened. */
  readonly openingOutage: WriteOutage;
  readonly state: DeliveryState;
}

/** Options of {@linkcode AttemptRunner}; see `DeliveryPipelineOptions`. */
export interface AttemptRunnerOptions extends Omit<CompleterOptions, "outage" | "mayHoldSuccesses"> {
  /** Keeps each attempt's slot until its outcome is recorded. */
  readonly serial: boolean;
  readonly concurrency: number;
  readonly runsTasks?: boolean;
  readonly orphanAfterMs?: number;
  readonly runsUntilStopped?: boolean;
  readonly isSinglePass?: boolean;
}

/**
 * Takes each attempt from its start to its recorded outcome; `#run` and `#callAndRecord` list the steps. The first step
 * to end the attempt decides its outcome, and those that would have led to the handler are then skipped.
 *
 * A step is awaited only if it returns a promise. That keeps a fast drain cheap, and lets a handler that throws at once
 * suspend its receiver before the next attempt starts.
 */
export class AttemptRunner implements Runner {
  readonly completer: Completer;
  readonly batches: OpenBatches;
  readonly #core: Core;
  readonly #options: AttemptRunnerOptions;
  readonly #leases: LeaseRenewer;
  readonly #cancellations: CancellationCheck;
  readonly #pauses: PauseCache;
  readonly #limiter: Limiter | undefined;
  readonly #scheduler: AttemptScheduler;
  readonly #outage: WriteOutage;
  readonly #versionSkew: VersionSkew;
  readonly #transactions: ReceiverTransactionOptions;
  readonly #timeouts = new AttemptTimeouts();
  readonly #logThrottle = new LogThrottle();
  /** How many more transactions may commit without holding their slots. */
  #spareCommits: number;
  /**
   * The creator's async context. An attempt is often started by the end of another, whose context it must not inherit.
   */
  readonly #isolate = captureContext();

  constructor(core: Core, options: AttemptRunnerOptions, dependencies: AttemptRunnerDependencies) {
    const { outage, openingOutage, state: { versionSkew, longTransactions } } = dependencies;
    this.#core = core;
    this.#options = options;
    this.#leases = dependencies.leases;
    this.#cancellations = dependencies.cancellations;
    this.#pauses = dependencies.pauses;
    this.#limiter = dependencies.limiter;
    this.#scheduler = dependencies.scheduler;
    this.#outage = outage;
    this.#versionSkew = versionSkew;
    // A short-lived caller would pay more for the extra connections than it gains.
    this.#spareCommits = options.runsUntilStopped ? overlappingCommits(core.storage, options.concurrency) : 0;
    this.#transactions = {
      within: options.within?.storageTx,
      openingOutage,
      openings: new RequestWatch(core.storage, openingOutage, "open a receiver's transaction"),
      writeProbe: dependencies.state.writeProbe,
      timeouts: this.#timeouts,
      longTransactions,
    };
    this.batches = new OpenBatches(
      this.#timeouts,
      this.#cancellations,
      soloDeliveriesOf(core),
      (members, maxWaitMs) => this.#onBatchClosed(members, maxWaitMs),
    );
    // Middleware waits for the write, and may hold a lock or a connection meanwhile.
    const mayHoldSuccesses = options.runsUntilStopped === true && !options.serial && !core.aroundDelivery;
    this.completer = new Completer(core, { ...options, outage, mayHoldSuccesses });
  }

  /** Returns an attempt for each claimed row, and renews its lease. Each must be passed to `start` or `release`. */
  accept(rows: readonly ClaimedDelivery[], claimedAt: number): readonly Attempt[] {
    const { orphanAfterMs, runsUntilStopped } = this.#options;
    // Fake timers replace `performance.now`, so `claimedAt` may be on another clock.
    const checkedAt = realTimers.now() - (performance.now() - claimedAt);
    const options = { claimedAt, checkedAt, orphanAfterMs, runsUntilStopped, isolate: this.#isolate };
    const attempts = groupForBatches(rows.map((row) => new Attempt(this.#core, row, options)));
    // A caller's transaction keeps its rows locked, so their leases need no renewal.
    if (!this.#options.within) this.#leases.add(attempts, claimedAt);
    return attempts;
  }

  /** Runs an attempt to which the scheduler has given a slot. */
  start(attempt: Attempt): void {
    if (this.completer.hasFailed) this.#finish(attempt);
    else if (this.#outage.over) void this.#startAfterOutage(attempt);
    else void this.#isolate(this.#run, attempt);
  }

  /** Gives up the claim of an attempt that did not start. The row is claimable again after `delayMs`. */
  async release(attempt: Attempt, delayMs: number): Promise<void> {
    await this.completer.release(attempt, delayMs);
    this.#leases.delete(attempt);
    await this.#limiter?.onReleased(attempt.delivery);
    this.#finish(attempt);
    if (delayMs === 0) this.#scheduler.onReleased(attempt);
  }

  /** Stops the timeouts. */
  close(): void {
    this.#timeouts.close();
  }

  readonly #run = async (attempt: Attempt): Promise<void> => {
    try {
      this.#countStart(attempt);
      const renewing = this.#leases.ensureLive(attempt);
      if (renewing) await renewing;
      const isInTransaction = this.#options.within !== undefined;
      const decoding = attempt.outcome ? undefined : decode(this.#core, attempt, this.#versionSkew, isInTransaction);
      if (decoding) await decoding;
      // A pass ends at a cycle instead, and leaves it owed.
      const mayStop = !attempt.outcome && !isInTransaction && !this.#options.isSinglePass;
      const stopping = mayStop ? stopCycle(this.#core, attempt) : undefined;
      if (stopping) await stopping;
      for (let checking; (checking = this.#cancellations.check(attempt));) await checking;
      if (!attempt.outcome && this.#isForTaskQueue(attempt)) await this.#enqueue(attempt);
      if (!attempt.outcome) this.#begin(attempt);
      await this.#inMiddleware(attempt);
    } catch (error) {
      // No step should throw. If one does, the lease lapses and the other deliveries continue.
      log[this.#logThrottle.level("abandoned", "error")]("delivery {delivery} was abandoned after {error}", {
        delivery: attempt.fence.id,
        error: errorType(error),
      });
    } finally {
      this.#finish(attempt);
    }
  };

  /** The steps that `aroundDelivery` middleware wraps. */
  async #callAndRecord(attempt: Attempt): Promise<void> {
    if (!attempt.outcome) callHandler(attempt);
    if (!attempt.outcome) await attempt.ended;
    this.#timeouts.delete(attempt);
    this.#scheduler.onExecuted(attempt);
    const committing = commit(this.#core, attempt, this.#transactions.writeProbe);
    if (committing) await (this.#mayFreeSlotEarly(attempt) ? this.#withoutSlot(attempt, committing) : committing);
    if (!this.#options.serial) this.#scheduler.freeSlot(attempt);
    const handingOver = this.#scheduler.handOver(attempt);
    if (handingOver) await handingOver;
    if (attempt.settlement) attempt.answer ??= await this.completer.record(attempt);
    this.#leases.delete(attempt);
    this.#scheduler.onRecorded(attempt);
    if (attempt.outcome?.kind === "sharedError") this.#scheduler.onReleased(attempt);
    const reporting = this.completer.report(attempt);
    if (reporting) await reporting;
  }

  /**
   * Whether the next handler may start while this one's success commits, as it does while any other outcome is written.
   * A receiver's limits cover its commits, and a batch's or target's slot is judged by the commit's result.
   */
  #mayFreeSlotEarly({ outcome, transaction, receiver, batch, slot }: Attempt): boolean {
    return this.#spareCommits > 0 && outcome?.kind === "succeeded" && transaction?.isOpening === false &&
      !receiver?.policy.limits && !batch && !slot;
  }

  #withoutSlot(attempt: Attempt, committing: Promise<void>): Promise<void> {
    this.#spareCommits--;
    this.#scheduler.freeSlot(attempt);
    return committing.finally(() => this.#spareCommits++);
  }

  /** The relay may be stopped, or the receiver paused or suspended, while the attempt waits. */
  async #startAfterOutage(attempt: Attempt): Promise<void> {
    await this.#outage.over;
    if (this.#outage.waits) await this.#pauses.refreshForStart();
    if (!this.#outage.waits || this.#scheduler.readmit(attempt)) await this.release(attempt, 0);
    else this.start(attempt);
  }

  /** Notes the paused time that `giveUpAfter` excludes, and tells the rate limits that the attempt starts now. */
  #countStart(attempt: Attempt): void {
    if (attempt.receiver?.policy.giveUpAfterMs) attempt.pausedMs = this.#pauses.pausedMs(attempt.delivery);
    if (!attempt.batch) this.#limiter?.onStarted(attempt.delivery);
  }

  /**
   * A batch may have waited for more members. Releases those that were paused or suspended in that time, and counts the
   * others against their rate limits from now.
   */
  async #onBatchClosed(members: ReadonlySet<Attempt>, maxWaitMs: number): Promise<void> {
    const refreshing = members.size > 0 && this.#pauses.refreshForStart();
    if (refreshing) await completesWithin(refreshing, maxWaitMs);
    for (const attempt of members) this.#readmitMember(attempt);
  }

  #readmitMember(attempt: Attempt): void {
    const { delivery } = attempt;
    const hold = this.#scheduler.readmit(attempt);
    if (hold === "paused" || hold === "suspended") {
      attempt.interrupt({ kind: "released", reason: new Error(`The delivery was ${hold} before its batch started`) });
      void this.#limiter?.onReleased(delivery);
    } else {
      this.#limiter?.onStarted(delivery);
    }
  }

  #isForTaskQueue({ receiver }: Attempt): boolean {
    return receiver!.policy.site === "task" && !this.#options.runsTasks;
  }

  /**
   * Sends the delivery to the task queue. The result overwrites any outcome that was set in the meantime: when a task
   * worker takes the row over, the claim looks lost here, although the enqueue succeeded.
   */
  async #enqueue(attempt: Attempt): Promise<void> {
    attempt.outcome = await enqueueTask(this.#core, attempt, this.#leases, this.#options.within !== undefined);
  }

  #begin(attempt: Attempt): void {
    attempt.context = new DurableContext(this.#core, attempt, this.#transactions);
    attempt.startedAt = performance.now();
    this.#timeouts.add(attempt, attempt.startedAt);
  }

  #inMiddleware(attempt: Attempt): Promise<void> {
    const core = this.#core;
    if (!core.aroundDelivery || attempt.outcome) return this.#callAndRecord(attempt);
    return runMiddleware(core.aroundDelivery, attempt, () => this.#callAndRecord(attempt), () => {
      if (!this.#options.within) {
        rejectSelfDeadlock(core.storage, "go on to the receiver inside a transaction of aroundDelivery");
      }
    });
  }

  #finish(attempt: Attempt): void {
    this.#leases.delete(attempt);
    this.#scheduler.onFinished(attempt);
    attempt.dropReferences();
  }
}
