import { setImmediate } from "node:timers";
import type { Core } from "../core.ts";
import { ClaimCursors } from "../delivery/fetcher/claim_cursors.ts";
import type { Capacity, ClaimResult } from "../delivery/fetcher/fetcher.ts";
import { MissedRowScanner } from "../delivery/fetcher/missed_row_scanner.ts";
import { dependsOnSettlement } from "../delivery/fetcher/ordered_claims.ts";
import { receiversOf } from "../delivery/lanes.ts";
import { DeliveryPipeline } from "../delivery/pipeline.ts";
import { SLOT_WAIT_TIMEOUT_MS } from "../delivery/admission/admission.ts";
import { CircuitBreaker } from "../delivery/admission/circuit_breaker.ts";
import { summarizeByReceiver } from "../delivery/scheduler/scheduler.ts";
import { defaultReservedSlots } from "../delivery/admission/slot_pool.ts";
import { clampedConcurrency } from "../delivery/concurrency.ts";
import { Pruner } from "../maintenance/pruner.ts";
import { rejectionScope } from "../storage/shared/errors.ts";
import { ErrorBackoff } from "../util/error_backoff.ts";
import type { LoopHeartbeat } from "../util/liveness.ts";
import { errorType, logger } from "../util/log.ts";
import { Alarm } from "./alarm.ts";
import { ClaimSizer } from "./claim_sizer.ts";
import type { ResolvedRunRelayOptions } from "./options.ts";
import { PollBackoff } from "./poll_backoff.ts";
import { StallMonitor } from "./stall_monitor.ts";
import { completesWithin } from "../util/timeout.ts";
import { deliveryStateOf } from "../delivery/state.ts";

const log = logger(["relay"]);

/** How long a claim's rows may wait for slots before the loop goes on to claim for other receivers. */
const SLOW_CLAIM_MS = 50;
/** How long the loop waits for an ordering key to be settled before it claims anyway. */
const SETTLEMENT_WAIT_MS = 20;
/** How long all receivers may be too busy for more rows before the relay logs a warning. */
const SATURATION_WARNING_MS = 30_000;
/** How long a claim waits for the database check, whose pool the application may have filled. */
const CHECK_TIMEOUT_MS = 2_000;

/** The relay's main loop: claims rows while the pipeline has capacity, and sleeps when nothing is due. */
export class ClaimLoop {
  readonly pipeline: DeliveryPipeline;
  readonly monitor: StallMonitor;
  readonly #core: Core;
  readonly #options: ResolvedRunRelayOptions;
  readonly #heartbeat: LoopHeartbeat;
  readonly #receivers: readonly string[];
  readonly #alarm: Alarm;
  readonly #sizer: ClaimSizer;
  readonly #cursors: ClaimCursors;
  readonly #pollBackoff: PollBackoff;
  readonly #errorBackoff: ErrorBackoff;
  /** Whether the loop may claim for some receivers or targets while rows of others wait for slots. */
  readonly #mayOverlap: boolean;
  /** Claims whose rows are still waiting although the loop has moved on. */
  #waitingClaims = 0;
  #wasLastClaimSlow = false;
  /** The limit of the previous claim, if it was full. */
  #previousLimit = Infinity;
  /** The next claim, sent while the previous one is being delivered. */
  #prefetched: Promise<ClaimResult> | undefined;

  constructor(core: Core, options: ResolvedRunRelayOptions, heartbeat: LoopHeartbeat) {
    const { pollMs } = core.settings;
    this.#core = core;
    this.#options = options;
    this.#heartbeat = heartbeat;
    this.#receivers = receiversOf(core, options.lane);
    this.#alarm = new Alarm(core.clock);
    this.#sizer = new ClaimSizer(options.batchSize, options.maxBatchSize);
    this.#cursors = new ClaimCursors(pollMs);
    this.#pollBackoff = new PollBackoff(pollMs);
    this.#errorBackoff = new ErrorBackoff(pollMs);
    const concurrency = clampedConcurrency(core.storage, options.concurrency);
    const hasTargets = this.#receivers.some((key) => core.registry.receivers.get(key)!.policy.targets);
    // Overlap would break the order that `concurrency: 1` promises, and use up `passes` on empty claims.
    this.#mayOverlap = concurrency > 1 && (this.#receivers.length > 1 || hasTargets) && options.passes === Infinity;
    this.pipeline = new DeliveryPipeline(core, {
      worker: options.worker,
      concurrency,
      reservedSlots: core.settings.reservedSlots ?? defaultReservedSlots(concurrency),
      receivers: this.#receivers,
      cursors: this.#cursors,
      breaker: new CircuitBreaker(() => core.clock.monotonic()),
      isFair: this.#mayOverlap,
      awaitRepairUntil: options.signal,
      onClaimable: () => this.wake(),
    });
    this.monitor = new StallMonitor(core, this.pipeline, {
      receivers: this.#receivers,
      signal: options.signal,
      stalled: heartbeat.stalled,
    });
  }

  /** Ends the current or next sleep. */
  wake(): void {
    this.#alarm.ring();
  }

  /** Handles a notification from the database: rows were written, or a pause was changed. */
  onNotified(): void {
    deliveryStateOf(this.#core).pauses.onNotified();
    this.wake();
  }

  /** Runs until the relay's signal aborts. Database errors are logged and retried. */
  async run(): Promise<void> {
    const { signal, passes } = this.#options;
    const pruner = new Pruner(this.#core, signal);
    const missedRows = new MissedRowScanner(this.#core, this.#cursors, signal, () => this.wake());
    try {
      for (let pass = 1; pass <= passes && !signal.aborted; pass++) {
        if (this.#prefetched === undefined && this.#isSaturated) await this.#waitForCapacity();
        if (signal.aborted) break;
        if (this.#alarm.rang) this.#pollBackoff.reset();
        this.#alarm.reset();
        this.#heartbeat.tick();
        missedRows.scanIfDue(this.#receivers);
        this.pipeline.scheduler.deferrals.checkIfDue();
        try {
          if (this.#errorBackoff.ongoing) await this.#recheckDatabase();
          const capacity = this.#capacity();
          const claim = await this.#claim(capacity);
          await this.#submit(claim, capacity, pass < passes && !this.#blockedBy);
          if (claim.rows.length === 0) {
            pruner.onIdle();
            await this.#sleepUntilDue(capacity);
          } else if (dependsOnSettlement(this.#core, claim.rows, capacity.limit)) {
            pruner.onIdle();
            await this.#sleep(SETTLEMENT_WAIT_MS);
          }
        } catch (error) {
          // A claim that failed because of its size would fail every time.
          this.#sizer.reset();
          const isPermanent = rejectionScope(error) !== undefined || this.#blockedBy !== undefined;
          this.#heartbeat.permanentError = isPermanent ? errorType(error) : undefined;
          await this.#sleep(this.#errorBackoff.failed("claim", error, isPermanent));
        }
      }
      this.#heartbeat.rest();
    } finally {
      await this.#releasePrefetched();
      await pruner.end();
    }
  }

  #capacity(): Capacity {
    return this.pipeline.admission.capacity(this.#sizer.size);
  }

  get #isSaturated(): boolean {
    return this.pipeline.admission.isSaturated(this.#sizer.size);
  }

  /** Why nothing may be claimed until an operator repairs the database. */
  get #blockedBy(): unknown {
    const { fatal } = deliveryStateOf(this.#core).databaseCheck;
    // Deliveries whose outcomes cannot be recorded would run again after every lease.
    return fatal ? new Error(fatal.what) : this.pipeline.completer.rejections.blockedBy;
  }

  /** An outage may have been a move to a logical replica, whose sequences would reorder keys. */
  async #recheckDatabase(): Promise<void> {
    const { registry } = this.#core;
    const { databaseCheck } = deliveryStateOf(this.#core);
    if (registry.orderedKeys.length === 0 && !databaseCheck.fatal) return;
    await completesWithin(databaseCheck.refresh(), CHECK_TIMEOUT_MS);
  }

  async #claim(capacity: Capacity): Promise<ClaimResult> {
    const { fetcher } = this.pipeline;
    if (this.#blockedBy && !this.#prefetched) throw this.#blockedBy;
    const claiming = this.#prefetched?.then((claim) => fetcher.completePrefetch(claim, capacity)) ??
      fetcher.fetch(capacity);
    this.#prefetched = undefined;
    const { clock } = this.#core;
    const began = this.#waitingClaims === 0 ? clock.monotonic() : undefined;
    const claim = await claiming;
    if (began !== undefined) this.#sizer.onStarved(clock.monotonic() - began);
    this.#core.liveness.succeeded();
    this.#heartbeat.permanentError = undefined;
    try {
      if (this.#errorBackoff.over()) await this.pipeline.releaseLostClaims(claim.rows);
    } catch (error) {
      for (const row of claim.rows) fetcher.limiter?.onFinished(row);
      throw error;
    }
    return claim;
  }

  async #submit(claim: ClaimResult, capacity: Capacity, mayPrefetch: boolean): Promise<void> {
    const { signal } = this.#options;
    const { scheduler } = this.pipeline;
    if (claim.rows.length > 0) this.#pollBackoff.reset();
    scheduler.onClaimed(capacity, claim.rows);
    const hasSuspect = claim.rows.some((row) => scheduler.isSuspect(row));
    // A suspect waits until nothing else runs, however long that takes.
    if (hasSuspect) this.#heartbeat.tick(Infinity);
    // A prefetched claim was sized in the previous pass.
    const isFull = claim.rows.length >= Math.min(capacity.limit, this.#previousLimit) &&
      capacity.limit === this.#sizer.size;
    this.#previousLimit = isFull ? capacity.limit : Infinity;
    this.#sizer.onClaimed(claim.rows, scheduler, this.#core.clock.monotonic());
    if (mayPrefetch && isFull && !this.#wasLastClaimSlow && claim.rows.every(({ lapses }) => lapses === 0)) {
      await this.#prefetch(capacity);
    }
    const submitted = this.pipeline.submit(claim, { signal, slotWaitTimeoutMs: SLOT_WAIT_TIMEOUT_MS });
    if (this.#mayOverlap && !hasSuspect && claim.rows.length > 0) return await this.#waitBriefly(submitted);
    // Prefetched rows must not overtake those that were just released.
    if (await submitted < claim.rows.length) await this.#releasePrefetched();
  }

  /** Waits for a claim's rows to start, unless that would keep other receivers from being claimed. */
  async #waitBriefly(submitted: Promise<number>): Promise<void> {
    const isOnlyClaim = this.#waitingClaims++ === 0;
    const started = submitted.then(() => void this.#waitingClaims--);
    this.#wasLastClaimSlow = !isOnlyClaim || !await completesWithin(started, SLOW_CLAIM_MS);
  }

  async #prefetch(capacity: Capacity): Promise<void> {
    this.#prefetched = this.pipeline.fetcher.prefetch(capacity);
    // The next pass handles the error.
    this.#prefetched.catch(() => {});
    // Drivers buffer short statements until the event loop turns, which synchronous handlers would delay until the
    // whole batch has run.
    for (let i = 0; i < 2; i++) await new Promise<void>((resolve) => setImmediate(resolve));
  }

  async #releasePrefetched(): Promise<void> {
    const claiming = this.#prefetched;
    this.#prefetched = undefined;
    try {
      if (claiming) await this.pipeline.submit(await claiming, { signal: AbortSignal.abort() });
    } catch (error) {
      log.warn("could not release the prefetched claim ({error}); its leases will lapse", { error: errorType(error) });
    }
  }

  async #waitForCapacity(): Promise<void> {
    const { scheduler, executor } = this.pipeline;
    const { signal } = this.#options;
    const waited = new AbortController();
    this.#heartbeat.tick(Infinity);
    void this.#core.clock.sleep(SATURATION_WARNING_MS, waited.signal).then(() => {
      if (waited.signal.aborted || signal.aborted) return;
      log.warn(
        "no delivery could start for {seconds} seconds; running: {receivers}. Give these a shorter timeout, or their own " +
          "lane and relay",
        { seconds: SATURATION_WARNING_MS / 1000, receivers: summarizeByReceiver(scheduler.running) },
      );
    });
    executor.batches.close();
    await scheduler.waitUntil(() => !this.#isSaturated, signal);
    waited.abort();
  }

  /** Sleeps until a row is due, or a receiver that the last claim left out can take rows again. */
  async #sleepUntilDue(capacity: Capacity): Promise<void> {
    if (this.#alarm.rang) return;
    const dueMs = await this.pipeline.fetcher.nextDue(capacity);
    const ms = Math.min(
      this.#pollBackoff.sleepMs(dueMs),
      this.pipeline.admission.nextResumeMs,
      this.#cursors.nextFullScanMs(this.#core.clock.monotonic()) ?? Infinity,
    );
    const queried = new Set(keysIn(capacity));
    if (queried.size === this.#receivers.length) return await this.#sleep(ms);

    const awake = new AbortController();
    const omitted = this.#receivers.filter((key) => !queried.has(key));
    const hasGrown = (): boolean => this.pipeline.admission.wouldClaim(omitted, this.#sizer.size);
    void this.pipeline.scheduler.waitUntil(hasGrown, awake.signal).then(() => awake.signal.aborted || this.wake());
    await this.#sleep(ms);
    awake.abort();
  }

  #sleep(ms: number): Promise<void> {
    this.#heartbeat.tick(ms);
    return this.#alarm.sleep(ms, this.#options.signal);
  }
}

function keysIn({ receivers, separate }: Capacity): string[] {
  return [...receivers, ...separate.flatMap((group) => group.receivers)];
}
