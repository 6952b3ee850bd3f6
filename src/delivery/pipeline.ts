import type { Core } from "../core.ts";
import type { TxScope } from "../firing/transaction.ts";
import type { ClaimedDelivery } from "../storage/records.ts";
import { captureContext } from "../util/async_context.ts";
import type { Instant } from "../util/instant.ts";
import { errorType, logger, LogThrottle } from "../util/log.ts";
import { Admission, type AdmissionOptions } from "./admission/admission.ts";
import type { TargetGate } from "./admission/target_gate.ts";
import { Attempt, Timing } from "./attempt.ts";
import { Completer, type DeliveryCounts } from "./completer/completer.ts";
import type { SettlementBatcherOptions } from "./completer/settlement_batcher.ts";
import { Executor } from "./executor/executor.ts";
import { groupForBatches } from "./executor/open_batches.ts";
import { type ClaimResult, Fetcher, type FetcherOptions } from "./fetcher/fetcher.ts";
import { Scheduler, type WaitLimits } from "./scheduler/scheduler.ts";

const log = logger(["delivery"]);

/** Options of {@linkcode DeliveryPipeline}. */
export interface DeliveryPipelineOptions
  extends Omit<FetcherOptions, "within">, Omit<AdmissionOptions, "serial">, SettlementBatcherOptions {
  /** A caller's transaction in which all deliveries are claimed, run and recorded, one at a time. */
  readonly within?: TxScope | undefined;
  /** Claims in due order across targets. Default: only with one slot. */
  readonly isStrict?: boolean;
  /** The time recorded with outcomes, for tests. Default: the outbox's clock. */
  readonly settleNow?: Instant | undefined;
  /** Called when more rows may be claimable: a retry was scheduled, a row released, or an ordering key freed. */
  readonly onClaimable?: () => void;
  /** Called with each claimed row that is released because it would exceed a limit. */
  readonly onOverLimit?: (row: ClaimedDelivery) => void;
}

/**
 * Connects the four components that a delivery passes through:
 *
 * 1. The fetcher claims due rows within their receivers' limits, and renews their leases.
 * 2. The scheduler queues them and starts each when `Admission` allows it, which also sizes the claims.
 * 3. The executor decodes the payload and runs the receiver.
 * 4. The completer decides the settlement, records it and reports it.
 *
 * The relay, `deliverPending`, `deliverOne`, eager delivery and tasks each get claims from `fetcher` and pass them to
 * `submit`. The methods below follow one delivery from there to its end.
 */
export class DeliveryPipeline implements Disposable {
  readonly admission: Admission;
  readonly fetcher: Fetcher;
  readonly scheduler: Scheduler;
  readonly executor: Executor;
  readonly completer: Completer;
  readonly #core: Core;
  readonly #options: DeliveryPipelineOptions;
  readonly #serial: boolean;
  readonly #logThrottle = new LogThrottle();
  /** The creator's async context. An attempt is often started by the end of another, whose context it must not inherit. */
  readonly #isolate = captureContext();

  constructor(core: Core, options: DeliveryPipelineOptions) {
    const within = options.within?.storageTx;
    const concurrency = within ? 1 : options.concurrency;
    // In serial mode a delivery keeps its slot until its outcome is recorded. A caller's transaction requires that, and
    // so does middleware that sets session state (a role, a tenant) and relies on `concurrency: 1`.
    const serial = within !== undefined || (core.aroundDelivery !== undefined && concurrency === 1);
    this.#core = core;
    this.#options = options;
    this.#serial = serial;
    const policy = { ...options, concurrency, serial };
    this.admission = new Admission(policy, {
      receivers: core.registry.receivers,
      now: () => core.clock.monotonic(),
      isPaused: (key, target) => this.fetcher.isPaused(key, target),
      batchRoom: (key) => this.executor.batches.roomOf(key),
    });
    this.fetcher = new Fetcher(core, { ...options, within }, {
      targets: this.#targetGate(options.isStrict ?? concurrency === 1),
      startable: (key) => this.admission.startable(this.admission.stateOf(key)),
      release: (rows) => {
        for (const row of rows) options.onOverLimit?.(row);
        return this.submit({ rows, sentAt: performance.now() }, { signal: AbortSignal.abort() });
      },
    });
    this.executor = new Executor(core, this.fetcher.leases, { within, runsTasks: options.runsTasks ?? false });
    this.completer = new Completer(core, options);
    this.scheduler = new Scheduler(core, policy, this.admission, this.fetcher, {
      batches: this.executor.batches,
      start: (attempt) => this.completer.hasFailed ? this.#finish(attempt) : this.#isolate(this.#execute, attempt),
      release: (attempt, delayMs) => this.#release(attempt, delayMs),
      wake: () => options.onClaimable?.(),
    });
    this.executor.batches.onClosed = (attempt) => this.#onBatchClosed(attempt);
  }

  /** Combines admission's rules for targets with their stored limits. */
  #targetGate(isStrict: boolean): TargetGate {
    const { admission } = this;
    return {
      isStrict,
      holdsAny: (key) => {
        const { receiver, targetBreaker } = admission.stateOf(key);
        return receiver?.policy.limits?.perTarget !== undefined || (targetBreaker?.suspended().length ?? 0) > 0;
      },
      waitMs: (key, target) =>
        this.fetcher.limiter?.targetWaitMs(key, target) || admission.waitMs(admission.stateOf(key), target),
      quotas: (key, [...candidates], limit) => {
        const deal = (capOf?: (target: string) => number): Map<string, number> =>
          admission.quotas(admission.stateOf(key), candidates, limit, capOf);
        return this.fetcher.limiter?.targetQuotas(key, deal) ?? Promise.resolve(deal());
      },
    };
  }

  /**
   * Submits a claim and waits until all outcomes are recorded.
   *
   * @throws the database's error if it rejected an outcome permanently
   */
  async deliver(claim: ClaimResult, { signal }: Pick<WaitLimits, "signal"> = {}): Promise<DeliveryCounts> {
    const { rejections, counts } = this.completer;
    await this.submit(claim, { signal: signal ? AbortSignal.any([signal, rejections.failed]) : rejections.failed });
    await this.scheduler.idle();
    if (rejections.firstRejection) throw rejections.firstRejection;
    return counts;
  }

  /**
   * Schedules claimed rows. Resolves once each has started or been released.
   *
   * @returns how many got a slot within the limits
   */
  submit({ rows, sentAt }: ClaimResult, limits: WaitLimits = {}): Promise<number> {
    const core = this.#core;
    const attempts = groupForBatches(rows.map((row) => new Attempt(core, row, this.#options.graceMs, this.#isolate)));
    if (core.observers.current) {
      for (const attempt of attempts) attempt.timing = new Timing(sentAt);
    }
    // A caller's transaction keeps its rows locked, so their leases need no renewal.
    if (!this.#options.within) this.fetcher.leases.add(attempts, sentAt);
    return this.scheduler.schedule(attempts, limits);
  }

  /** Runs an attempt to which the scheduler has given a slot. */
  readonly #execute = (attempt: Attempt): void => {
    if (attempt.receiver?.policy.giveUpAfterMs) attempt.pausedMs = this.fetcher.pauses.pausedMs(attempt.delivery);
    if (!attempt.batch) this.fetcher.limiter?.onStarted(attempt.delivery);
    if (!this.#serial && this.executor.tryFastPath(attempt, this.#completeFast)) return;
    // Completion is a callback because `aroundDelivery` middleware wraps it together with the handler.
    this.#finishAfter(attempt, this.executor.execute(attempt, () => this.#complete(attempt)));
  };

  /** A batch may have lingered, so its members are admitted again and timed from here. */
  #onBatchClosed(attempt: Attempt): void {
    const { delivery, batch, probes } = attempt;
    const state = this.admission.stateOf(delivery.receiverKey);
    if (batch!.slot) state.targets!.resume(batch!.slot);
    const hold = this.admission.refusalOf(state, delivery.target);
    if (hold === "paused" || (hold === "suspended" && !probes)) {
      attempt.interrupt({ kind: "released", reason: new Error(`The delivery was ${hold} before its batch started`) });
      void this.fetcher.limiter?.onReleased(delivery);
    } else {
      this.fetcher.limiter?.onStarted(delivery);
    }
  }

  /** Records the outcome of an attempt whose handler has ended. */
  async #complete(attempt: Attempt): Promise<void> {
    this.scheduler.onExecuted(attempt);
    // If the outcome cannot be recorded within the lease, another worker must be able to claim the row.
    this.fetcher.leases.delete(attempt);
    await this.completer.commit(attempt);
    if (!this.#serial) this.scheduler.freeSlot(attempt);
    await this.completer.record(attempt);
    await this.#report(attempt);
  }

  /** `#complete` without promises for a plain success: at full speed, collecting them is the relay's main cost. */
  readonly #completeFast = (attempt: Attempt): void => {
    if (attempt.outcome?.kind !== "succeeded" || attempt.context!.used) {
      return this.#finishAfter(attempt, this.#complete(attempt));
    }
    this.fetcher.leases.delete(attempt);
    this.scheduler.freeSlot(attempt);
    this.completer.recordSuccess(attempt, this.#reportFast);
  };

  readonly #reportFast = (attempt: Attempt): void => {
    if (attempt.probes || !attempt.wasRecorded) {
      return this.#finishAfter(
        attempt,
        this.#isolate(() => this.#report(attempt)),
      );
    }
    if (this.fetcher.onSettled(attempt)) this.#options.onClaimable?.();
    this.completer.count(attempt);
    this.#finish(attempt);
  };

  /** Passes the recorded outcome to the circuit breaker, the fetcher, metrics, logs and hooks. */
  async #report(attempt: Attempt): Promise<void> {
    const wasProbe = attempt.probes !== undefined;
    this.scheduler.onSettled(attempt);
    if (this.fetcher.onSettled(attempt) || wasProbe) this.#options.onClaimable?.();
    this.completer.count(attempt);
    await this.completer.report(attempt);
  }

  /** Releases the claim of an attempt that did not start. */
  async #release(attempt: Attempt, delayMs: number): Promise<void> {
    this.fetcher.leases.delete(attempt);
    await this.completer.release(attempt, delayMs);
    await this.fetcher.limiter?.onReleased(attempt.delivery);
    this.#finish(attempt);
    if (delayMs > 0) return;
    this.fetcher.onReleased(attempt.delivery);
    this.#options.onClaimable?.();
  }

  // No step should throw. If one does, the lease lapses and the other deliveries continue.
  #finishAfter(attempt: Attempt, steps: Promise<void>): void {
    void steps.catch((error) => {
      log[this.#logThrottle.level("abandoned", "error")]("delivery {delivery} was abandoned after {error}", {
        delivery: attempt.delivery.fence.id,
        error: errorType(error),
      });
    }).finally(() => this.#finish(attempt));
  }

  #finish(attempt: Attempt): void {
    this.fetcher.leases.delete(attempt);
    if (this.fetcher.limiter?.onFinished(attempt.delivery)) this.#options.onClaimable?.();
    this.scheduler.onFinished(attempt);
    attempt.dropReferences();
  }

  /** Releases rows that are leased to this worker but never arrived, because the reply to a claim was lost. */
  async releaseLostClaims(notYetSubmitted: readonly ClaimedDelivery[]): Promise<void> {
    const known = [...notYetSubmitted, ...this.scheduler.unfinished.map(({ delivery }) => delivery)];
    await this.#core.storage.releaseUnknown(this.#options.worker, known.map(({ fence }) => fence.id));
  }

  /** Stops lease renewal and timeouts. */
  [Symbol.dispose](): void {
    this.fetcher.leases.close();
    this.fetcher.limiter?.close();
    this.executor.close();
  }
}
