import type { Core, OutboxSetup } from "../core.ts";
import type { TxScope } from "../firing/transaction.ts";
import type { ClaimedDelivery } from "../storage/contract/records.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";
import type { ClaimOnlyRequest } from "../storage/contract/backend.ts";
import type { Instant } from "../util/instant.ts";
import { WriteOutage } from "../util/write_outage.ts";
import { Admission, type AdmissionOptions } from "./admission/admission.ts";
import { admissibleRows, type Hold, planClaims, type PlannedClaim, releaseReasonOf } from "./admission/policy.ts";
import { Rotation } from "./admission/receiver_state.ts";
import type { Attempt } from "./attempt/attempt.ts";
import { AttemptRunner, type AttemptScheduler } from "./attempt_runner.ts";
import type { Completer, DeliveryCounts } from "./completer/completer.ts";
import type { SettlementBatcherOptions } from "./completer/settlement_batcher.ts";
import { type ClaimResult, Fetcher, type FetcherOptions } from "./fetcher/fetcher.ts";
import { HandOver } from "./fetcher/hand_over.ts";
import { CancellationCheck } from "./attempt/cancellation_check.ts";
import { LeaseRenewer } from "./attempt/lease_renewer.ts";
import { QueuedTaskLeases } from "./attempt/queued_task.ts";
import { Limiter } from "./limits/limiter.ts";
import { localSlotsOf } from "./limits/local_slots.ts";
import { PauseCache } from "./pauses/pause_cache.ts";
import { Scheduler, type WaitLimits } from "./scheduler/scheduler.ts";
import { CircuitBreaker } from "./breaker/circuit_breaker.ts";
import { deliveryStateOf } from "./state.ts";
import { RequestWatch } from "../storage/connection/own_requests.ts";
import { realSleep } from "../util/clock.ts";
import { RENEWAL_HEAD_START_MS } from "../storage/connection/deadline.ts";

/** Options of {@linkcode DeliveryPipeline}. */
export interface DeliveryPipelineOptions
  extends
    FetcherOptions,
    Omit<AdmissionOptions, "serial" | "claimsInDueOrder">,
    Omit<SettlementBatcherOptions, "outage"> {
  /** A caller's transaction in which all deliveries are claimed, run and recorded, one at a time. */
  readonly within?: TxScope | undefined;
  /** Claims a receiver's oldest rows first, instead of letting its targets take turns. Default: only with one slot. */
  readonly claimsInDueOrder?: boolean;
  /**
   * Keeps part of a receiver's concurrency limits for its idle targets. Default: true if `reservedSlots` is positive,
   * unless `claimsInDueOrder` applies.
   */
  readonly reservesForTargets?: boolean;
  /** Runs receivers with `site: "task"` in this process instead of enqueuing them. */
  readonly runsTasks?: boolean;
  /** The time that decides what is due, for tests. Default: the outbox's clock. */
  readonly claimNow?: Instant | undefined;
  /** The time recorded with outcomes, for tests. Default: the outbox's clock. */
  readonly settleNow?: Instant | undefined;
  /** Called when more rows may be claimable: a retry was scheduled, a row released, or an ordering key freed. */
  readonly onClaimable?: () => void;
  /** While `isOn`, a success may claim the next row of its ordering key, which waits for a slot within these limits. */
  readonly handOver?: WaitLimits & { isOn(): boolean };
}

/** A claim whose rows are within their limits. */
export interface AdmittedClaim extends ClaimResult {
  /** The receivers that have now reached a limit. */
  readonly atLimit: readonly string[];
  /** The receivers for which a claimed row exceeded a limit, and was released. */
  readonly overLimit: readonly string[];
}

/**
 * Connects the components that a delivery passes through:
 *
 * 1. The policy plans claims from what `admission` knows.
 * 2. The fetcher runs them, and the limiter counts their rows against the stored limits.
 * 3. The scheduler queues the rows, and starts them in the order that the policy chooses.
 * 4. The runner calls the receiver, records the outcome and reports it.
 *
 * The relay, `deliverPending`, `deliverOne`, eager delivery and tasks each get a claim and pass it to `submit`.
 */
export class DeliveryPipeline implements Disposable {
  readonly admission: Admission;
  readonly pauses: PauseCache;
  readonly fetcher: Fetcher;
  /** Undefined if no receiver has limits. */
  readonly limiter: Limiter | undefined;
  readonly scheduler: Scheduler;
  readonly breaker: CircuitBreaker;
  readonly runner: AttemptRunner;
  readonly completer: Completer;
  readonly handOver: HandOver;
  /** Outcomes and renewals that are failing. Nothing starts meanwhile. */
  readonly outage: WriteOutage;
  /** Transactions that cannot be opened, and overdue claims. Other deliveries still start: one row may be the cause. */
  readonly openingOutage: WriteOutage;
  readonly #core: OutboxSetup & Pick<Core, "observers">;
  readonly #options: DeliveryPipelineOptions;
  readonly #leases: LeaseRenewer;
  readonly #queuedTasks: QueuedTaskLeases;
  readonly #claims: RequestWatch;
  /** Monotonic time at which the oldest claim was sent that no successful one has followed. */
  #claimingSince: number | undefined;

  constructor(core: Core, options: DeliveryPipelineOptions) {
    const { clock, storage, registry, fairLanes } = core;
    const { runsTasks = false, reservedSlots = 0, onClaimable = () => {} } = options;
    const shared = deliveryStateOf(core);
    const within = options.within?.storageTx;
    const concurrency = within ? 1 : options.concurrency;
    // In serial mode a delivery keeps its slot until its outcome is recorded. A caller's transaction requires that, and
    // so does middleware that sets session state (a role, a tenant) and relies on `concurrency: 1`.
    const serial = within !== undefined || (core.aroundDelivery !== undefined && concurrency === 1);
    const resolved = {
      ...options,
      concurrency,
      serial,
      claimsInDueOrder: options.claimsInDueOrder ?? concurrency === 1,
    };
    const now = (): Instant | undefined => options.claimNow ?? clock.now();
    this.#core = core;
    this.#options = options;
    const openingOutage = this.openingOutage = new WriteOutage(options.awaitRepairUntil);
    const outage = this.outage = new WriteOutage(options.awaitRepairUntil);
    this.#claims = new RequestWatch(storage, openingOutage, "claim deliveries");
    const renewing = new RequestWatch(storage, outage, "renew leases");
    const leases = this.#leases = new LeaseRenewer(
      (all, onBusy) => renewing.follow(storage.renew(all, clock.now(), onBusy)),
      outage,
    );
    // A transaction may see outdated pauses, which must not reach other pipelines.
    const pauses = this.pauses = within ? new PauseCache(core, within) : shared.pauses;
    this.#queuedTasks = new QueuedTaskLeases(core, within || runsTasks ? [] : options.receivers ?? [], pauses, now);
    const admission = this.admission = new Admission(resolved, {
      receivers: { get: registry.find },
      fairLanes,
      // A pipeline that claims only by id, as eager delivery does, must not use up receivers' turns in a relay.
      rotation: options.receivers ? shared.rotation : new Rotation(),
      now: () => clock.monotonic(),
      isPaused: (key, target) => pauses.remainingMs(key, now(), target) > 0,
      hasPausedTarget: (key) => pauses.hasPausedTarget(key),
      batchRoom: (key) => this.runner.batches.roomOf(key),
    });
    const limiter = this.limiter = !registry.hasLimits ? undefined : new Limiter(core, {
      within,
      now,
      runsTasks,
      ignoresRate: options.ignoreBackoff ?? false,
      reservesForTargets: options.reservesForTargets ?? (reservedSlots > 0 && !resolved.claimsInDueOrder),
      localSlots: localSlotsOf(core),
      onClaimable,
    });
    const { keyCursor, orderingKeys, ambiguousFailures, recentDeliveries } = shared;
    this.fetcher = new Fetcher(core, {
      ...options,
      admission,
      limiter,
      pauses,
      keyCursor,
      recentDeliveries,
      within,
      now,
    });
    this.breaker = new CircuitBreaker(core, admission, ambiguousFailures, recentDeliveries, onClaimable);
    const scheduler = this.#attemptScheduler(onClaimable);
    const cancellations = new CancellationCheck(
      (fences) => storage.claimStates(fences, within),
      () => this.scheduler.unfinished,
    );
    const forRunner = { leases, cancellations, pauses, limiter, outage, openingOutage, scheduler, state: shared };
    const runner = this.runner = new AttemptRunner(core, resolved, forRunner);
    this.completer = runner.completer;
    this.scheduler = new Scheduler(core, { admission, pauses, orderingKeys, limiter, runner, onClaimable });
    this.handOver = new HandOver(core, {
      worker: options.worker,
      isAllowed: (attempt) => options.handOver!.isOn() && this.scheduler.mayHandOver(attempt),
      submit: (claim) => void this.submit(claim, options.handOver),
    });
  }

  /** Passes the runner's reports on to the components that decide what starts next. */
  #attemptScheduler(onClaimable: () => void): AttemptScheduler {
    const { admission, fetcher, limiter, breaker } = this;
    const updateCircuits = (attempt: Attempt): void => {
      if (!breaker.onRecorded(attempt)) return;
      this.scheduler.notify();
      onClaimable();
    };
    return {
      readmit: ({ delivery, batch, probes }) => {
        const state = admission.stateOf(delivery.receiverKey);
        if (batch?.slot) state.targets!.startTiming(batch.slot);
        return releaseReasonOf(admission, state, delivery.target, probes);
      },
      onExecuted: (attempt) => {
        breaker.onExecuted(attempt);
        this.scheduler.onExecuted(attempt);
      },
      freeSlot: (attempt) => this.scheduler.freeSlot(attempt),
      handOver: (attempt) => this.#options.handOver && this.handOver.pass(attempt),
      onRecorded: (attempt) => {
        if (this.#options.isSinglePass) breaker.limitOutages(attempt);
        updateCircuits(attempt);
        deliveryStateOf(this.#core).settledAttempts++;
        if (fetcher.onRecorded(attempt)) onClaimable();
      },
      onReleased: ({ delivery }) => {
        fetcher.onReleased(delivery);
        onClaimable();
      },
      onFinished: (attempt) => {
        if (limiter?.onFinished(attempt.delivery)) onClaimable();
        updateCircuits(attempt);
        this.scheduler.onFinished(attempt);
      },
    };
  }

  /**
   * Plans and claims up to `size` due rows.
   *
   * @param claimsAhead see `planClaims`
   * @param only limits the claim to these receivers
   */
  async claim(
    size: number,
    claimsAhead: boolean = false,
    only?: ReadonlySet<string>,
  ): Promise<AdmittedClaim & { readonly plan: readonly PlannedClaim[] }> {
    const { admission } = this;
    const now = performance.now();
    if (now - (this.#claimingSince ??= now) >= this.#core.settings.leaseMs / 3) await this.#yieldToLeaseHolders();
    const refreshing = this.pauses.refreshForClaim();
    if (refreshing) await this.#claims.follow(refreshing);
    const extending = this.#queuedTasks.extendForClaim();
    if (extending) await this.#claims.follow(extending);
    if (this.pauses.hasSeenUnrouted) admission.serve(ROUTER_KEY);
    const limit = Math.min(size, admission.claimLimitAfterLapse);
    const plan = planClaims(admission, limit, claimsAhead, only);
    const fetched = await this.#claims.follow(this.fetcher.fetch(plan, limit));
    this.#claimingSince = undefined;
    const claim = await this.#admit(fetched);
    const backlogged = admission.slots.backlogged.size;
    admission.onClaimed(fetched.asked, claim.rows);
    if (admission.slots.backlogged.size < backlogged) this.scheduler.onSlotAvailable();
    return { ...claim, plan };
  }

  /**
   * Whatever has kept this relay from claiming has probably kept the others from renewing. A claim that got through
   * first would take their lapsed rows and repeat the work. So wait until the database takes writes, and let them
   * renew.
   */
  async #yieldToLeaseHolders(): Promise<void> {
    await this.#claims.follow(deliveryStateOf(this.#core).writeProbe.run());
    await realSleep(RENEWAL_HEAD_START_MS, this.outage.stop);
  }

  /** Claims specific deliveries, or those of specific events, under the same pauses and limits. */
  async claimOnly(keys: readonly string[], only: ClaimOnlyRequest["only"]): Promise<AdmittedClaim> {
    return await this.#admit(await this.fetcher.fetchOnly(keys, only));
  }

  /** Counts claimed rows against their receivers' limits, and releases those that do not fit. */
  async #admit({ rows: claimed, sentAt }: ClaimResult): Promise<AdmittedClaim> {
    const { admission, limiter } = this;
    if (!limiter) return { rows: claimed, sentAt, atLimit: [], overLimit: [] };
    const { rows, surplus, atLimit } = await limiter.admit(
      claimed,
      (key) => admissibleRows(admission, admission.stateOf(key)),
    ).catch(async (error) => {
      await this.fetcher.tryRelease(claimed);
      throw error;
    });
    if (surplus.length > 0) await this.release({ rows: surplus, sentAt });
    return { rows, sentAt, atLimit, overLimit: surplus.map(({ receiverKey }) => receiverKey) };
  }

  /**
   * Submits a claim and waits until all outcomes are recorded.
   *
   * @throws the database's error if it rejected an outcome permanently
   */
  async deliver(claim: ClaimResult, { signal }: Pick<WaitLimits, "signal"> = {}): Promise<DeliveryCounts> {
    const { batcher, counts } = this.completer;
    await this.submit(claim, { signal: signal ? AbortSignal.any([signal, batcher.failed]) : batcher.failed });
    await this.idle();
    if (batcher.firstRejection) throw batcher.firstRejection;
    return counts;
  }

  /**
   * Schedules claimed rows. Resolves once each has started or been released.
   *
   * @returns how many got a slot within the limits
   */
  submit({ rows, sentAt }: ClaimResult, limits: WaitLimits = {}): Promise<number> {
    return this.scheduler.schedule(this.runner.accept(rows, sentAt), limits);
  }

  /** Gives up a claim without starting any of its rows. */
  async release(claim: ClaimResult): Promise<void> {
    await this.submit(claim, { signal: AbortSignal.abort() });
  }

  /** Resolves when every attempt has finished, and the stored limits have been corrected. */
  async idle(): Promise<void> {
    await this.scheduler.idle();
    await this.limiter?.flushed;
  }

  /** The targets that are suspended or at a limit. */
  *heldTargets(): Iterable<{ readonly receiverKey: string; readonly target: string; readonly hold: Hold }> {
    for (const held of this.breaker.targets()) yield { ...held, hold: "suspended" };
    yield* this.limiter?.heldTargets() ?? [];
  }

  /** Releases rows that are leased to this worker but never arrived, because the reply to a claim was lost. */
  releaseLostClaims(notYetSubmitted: readonly ClaimedDelivery[]): Promise<void> {
    return this.handOver.releasing(() => {
      const known = [...notYetSubmitted, ...this.scheduler.unfinished.map(({ delivery }) => delivery)];
      return this.#core.storage.releaseUnknown(this.#options.worker, known.map(({ fence }) => fence.id));
    });
  }

  /** Stops lease renewal and timeouts. */
  [Symbol.dispose](): void {
    this.#leases.close();
    this.limiter?.close();
    this.runner.close();
  }
}
