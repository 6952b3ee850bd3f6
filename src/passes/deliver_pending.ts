import type { Tx } from "../declaration/context.ts";
import { type Duration, optional } from "../util/duration.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import { type Instant, type InstantLike, instantOf } from "../util/instant.ts";
import type { Core, Outbox, OutboxSetup } from "../core.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { type LaneSelection, receiversOf, requireLane, servesLane, servesOrphans } from "../delivery/lanes.ts";
import { DEFAULT_LANE } from "../declaration/lanes.ts";
import { DeliveryPipeline, type DeliveryPipelineOptions } from "../delivery/pipeline.ts";
import { Suspensions } from "../delivery/breaker/suspensions.ts";
import { type DeliveryTarget, inTarget } from "../firing/target.ts";
import { workerName } from "../util/worker_name.ts";
import type { PlannedClaim } from "../delivery/admission/policy.ts";
import type { ClaimResult } from "../delivery/fetcher/fetcher.ts";
import { assignOrderKeys } from "../delivery/fetcher/missing_order_keys.ts";
import { orphanReopenerOf } from "../delivery/orphan_reopener.ts";
import { clampedConcurrency } from "../delivery/concurrency.ts";
import { findCycle } from "../delivery/executor/durable_cycles.ts";
import { ChainCounts } from "../firing/chain_counts.ts";
import { deliveryStateOf } from "../delivery/state.ts";
import { realTimers } from "../util/clock.ts";
import { logger } from "../util/log.ts";
import { completesWithin, untilAborted } from "../util/timeout.ts";
import { startUpkeep } from "../maintenance/tasks.ts";
import { missedEventWatchOf } from "../maintenance/missed_events.ts";
import { trackWrite } from "../util/background.ts";
import type { ResolvedSettings } from "../declaration/settings.ts";

const log = logger(["delivery"]);

const OPTIONS = ["limit", "batchSize", "concurrency", "deadline", "signal", "workerId", "lane", "now"];
/** How long a call waits for background work that the process may not live to finish. */
const BACKGROUND_WAIT_MS = 2_000;
/** How many messages of each consumer are retried between two claims of deliveries. */
const MESSAGES_PER_ROUND = 10;

/** Options of {@linkcode deliverPending}. */
export interface DeliverPendingOptions {
  /**
   * Makes a single claim of at most this many rows, 0 to 10000. Only rows that a `circuitBreaker` gives back are
   * replaced. Default: claims until nothing is due.
   */
  readonly limit?: number;
  /** Rows per claim; cannot be combined with `limit`. Default: the outbox's setting. */
  readonly batchSize?: number;
  /** Maximum concurrent deliveries. Default 1, which runs them in due order. */
  readonly concurrency?: number;
  /**
   * Stops starting deliveries after this time, and skips receivers whose recent run times in this process would exceed
   * it. Running deliveries finish; other claims are released.
   */
  readonly deadline?: Duration;
  /** Stops starting deliveries when aborted. Running deliveries finish; other claims are released. */
  readonly signal?: AbortSignal;
  /** The worker name stored with claims. Default: host and process id. */
  readonly workerId?: string;
  /** The lanes to serve. Default null: all lanes. A deferral suspends its lane until the call returns. */
  readonly lane?: string | readonly string[] | null;
  /** The time used for claims and outcomes, for tests. Default: the database's clock. */
  readonly now?: InstantLike;
}

/**
 * Claims the deliveries that are due, runs their receivers, and repeats until nothing is due. That includes deliveries
 * that become due during the call. Use it instead of a relay in scheduled jobs and tests.
 *
 * It also retries the due messages of the outbox's consumers, one at a time. The result does not count them.
 *
 * It does not wait for a failed delivery's backoff, so the retry is usually left to a later call. So is
 * the rest of a cycle of receivers, after 1,000 steps.
 *
 * In a transaction, delivering to a receiver with `globalConcurrency` or `rateLimit` keeps other processes from
 * starting its deliveries until the transaction ends.
 *
 * A delivery whose receiver no process lists stays owed at first, because a new process cannot know which others are
 * alive. It is marked as orphaned once this process has been calling `deliverPending` regularly for `orphanAfter`,
 * and is owed again once a process that lists the receiver delivers.
 *
 * @param into an outbox or one of its transactions. In a transaction, deliveries run one at a time under savepoints, so
 * a test can roll them all back
 * @returns counts by resulting status; empty if nothing was due
 * @throws {RangeError | TypeError} for an option out of range, or limit together with batchSize
 * @throws {MigrationsMissing} if the schema is too old to record outcomes; no receiver has run
 * @throws {Error} with the SQL that repairs it, if row-level security hides work or a lagging sequence breaks order
 * @throws the database's error if a claim fails, or if a missing privilege, constraint or trigger rejects an outcome
 *
 * @example In a test
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, deliverPending, event, fire, receiver } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const seen: number[] = [];
 * const watch = receiver(OrderPlaced, "watch", (order) => void seen.push(order.orderId));
 *
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [watch] });
 * await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
 * console.log(await deliverPending(outbox), seen); // { succeeded: 1 } [ 1 ]
 * ```
 */
export function deliverPending(into: Outbox | Tx, options: DeliverPendingOptions = {}): Promise<DeliveryCounts> {
  return inTarget(into, "deliver what is pending", (target) => deliver(target, options));
}

async function deliver(target: DeliveryTarget, options: DeliverPendingOptions): Promise<DeliveryCounts> {
  const { now, deadlineMs } = validateOptions(options);
  using deadline = deadlineMs === undefined ? undefined : startDeadline(target.core, deadlineMs, options.signal);
  const request = requestOf(target.core.settings, options, now, deadline);
  const counts = await deliverDue(target, request);
  await searchForMissedEvents(target, counts, request.stop);
  return counts;
}

/** Claims and delivers until nothing is due, for `deliverPending` and `drainOutbox`. */
export async function deliverDue(target: DeliveryTarget, request: DueRequest): Promise<DeliveryCounts> {
  requireInteger(request.concurrency, 1, 1000, "the option concurrency");
  requireLane(target.core.registry, request.lane);
  // The check needs a connection, and the caller's transaction may hold the only one.
  if (!target.within && !request.stop?.aborted) await target.core.databaseCheck.requireOnce();
  using pipeline = createPipeline(target, request);
  return await new DeliveryPass(target, request, pipeline).run();
}

/** One call of `deliverDue`. `run` lists the steps, and each rare case has a method of its own. */
class DeliveryPass {
  readonly #target: DeliveryTarget;
  readonly #request: DueRequest;
  readonly #pipeline: DeliveryPipeline;
  /** How many claims in a row have found nothing. */
  #emptyClaims = 0;
  /** Whether the consumers may have due messages. */
  #hasMoreMessages: boolean;
  #attemptedMessages: Set<string> | undefined;

  constructor(target: DeliveryTarget, request: DueRequest, pipeline: DeliveryPipeline) {
    this.#target = target;
    this.#request = request;
    this.#pipeline = pipeline;
    this.#hasMoreMessages = request.retriesMessages && !target.within && servesLane(request.lane, DEFAULT_LANE);
  }

  async run(): Promise<DeliveryCounts> {
    const { core, within } = this.#target;
    using chains = core.settings.stopCycles ? new ChainCounts(core) : undefined;
    await this.#prepare();
    while (!this.#isStopped) {
      await this.#retryMessages();
      const claim = await this.#claim();
      await this.#deliver(claim);
      const cycle = chains && await findCycle(core, chains, claim.rows, within?.storageTx);
      if (cycle !== undefined) {
        this.#request.onCycle(cycle);
        break;
      }
      if (this.#request.once) {
        await this.#claimAfterCircuitOpened(claim);
        break;
      }
      if (!this.#hasMoreMessages && await this.#isNothingDue(claim) && !await this.#hasReopenedSince(claim)) break;
    }
    return this.#pipeline.completer.counts;
  }

  /** Whether the deadline has passed, the caller has aborted, or the caller's transaction has failed. */
  get #isStopped(): boolean {
    return this.#request.stop?.aborted || this.#pipeline.completer.hasFailed;
  }

  /** Comes before each claim, so that the pass delivers what their handlers fire, and neither kind starves the other. */
  async #retryMessages(): Promise<void> {
    if (!this.#hasMoreMessages) return;
    const { limit, once, stop: signal, claimNow: now } = this.#request;
    const attempted = now === undefined ? undefined : this.#attemptedMessages ??= new Set();
    const options = { limit: once ? limit : Math.min(limit, MESSAGES_PER_ROUND), signal, now, attempted };
    this.#hasMoreMessages = options.limit > 0 && await this.#target.core.consumers.retryDue(options) >= options.limit;
  }

  async #claim(): Promise<PassClaim> {
    const skippedSuspects = this.#pipeline.admission.suspectTurns.isHolding;
    const reopenedBefore = orphanReopenerOf(this.#target.core).count;
    const due = await this.#pipeline.claim(this.#request.limit);
    const { rows, sentAt } = due.rows.length === 0 && this.#mayOrphan ? await this.#claimOrphans() : due;
    return { rows, sentAt, plan: due.plan, skippedSuspects, reopenedBefore };
  }

  /** Waits until the outcomes are recorded, so that the next claim sees retries that are due immediately. */
  async #deliver(claim: ClaimResult): Promise<void> {
    await this.#pipeline.deliver(claim, { signal: this.#request.stop });
  }

  /**
   * An empty claim does not prove that nothing is due, because it can miss a row that another worker releases at the
   * same moment. So the database is asked, and if a row is due, there is one more claim.
   */
  async #isNothingDue({ rows, plan, skippedSuspects }: PassClaim): Promise<boolean> {
    if (rows.length > 0 || skippedSuspects) {
      this.#emptyClaims = 0;
      return false;
    }
    if (this.#target.within || ++this.#emptyClaims > 1) return true;
    const waitMs = await this.#pipeline.fetcher.nextDue(plan.flatMap(({ receivers }) => receivers));
    return waitMs === null || waitMs > 0;
  }

  /** The announcement runs beside the first claims, so they can miss the orphans that it finds. */
  async #hasReopenedSince({ reopenedBefore }: PassClaim): Promise<boolean> {
    if (this.#target.within) return false;
    const reopener = orphanReopenerOf(this.#target.core);
    const { running } = reopener;
    if (running !== undefined) await waitBriefly(running, this.#request.stop);
    return reopener.count > reopenedBefore;
  }

  /** Does what a relay does in its background loops, because the application may have no relay. */
  async #prepare(): Promise<void> {
    const { core, within } = this.#target;
    const { stop } = this.#request;
    if (!within) await this.#announceAndReopen();
    // Deliveries that were fired before their receiver became ordered cannot be claimed until they have an ordering key.
    if (!within) await assignOrderKeys(core);
    // An operator may have paused or resumed a receiver since the last call.
    if (!stop?.aborted) await this.#pipeline.pauses.reload();
  }

  /** Runs in the background where it can. `#claimOrphans` depends on regular announcements. */
  async #announceAndReopen(): Promise<void> {
    const { core } = this.#target;
    const { orphanAfterMs, stop } = this.#request;
    // A drain announces nothing, so that the next drain may orphan at once.
    if (orphanAfterMs <= 0) return await orphanReopenerOf(core).reopen(core.registry.durableKeys);
    startUpkeep(core);
    const reopening = orphanReopenerOf(core).beforeClaim();
    if (reopening !== undefined) await (stop ? untilAborted(reopening, stop) : reopening);
  }

  /** A test that delivers inside its own transaction must not orphan other receivers' rows. */
  get #mayOrphan(): boolean {
    return !this.#request.once && !this.#target.within && servesOrphans(this.#request.lane);
  }

  /**
   * An orphan is a delivery whose receiver no process has listed for `orphanAfter`, as after the receiver was removed.
   * It would stay owed forever, so it is claimed when nothing else is due, and the pipeline marks it as orphaned.
   */
  #claimOrphans(): Promise<ClaimResult> {
    return this.#pipeline.fetcher.fetchOrphans(this.#request.limit);
  }

  /**
   * When a `circuitBreaker` opens, its receiver's claimed rows are released so that the next claim can choose a probe.
   * A call with a single claim would never make that probe, so it goes on until it has run as many rows as it claimed.
   */
  async #claimAfterCircuitOpened({ rows: claimed }: ClaimResult): Promise<void> {
    const pipeline = this.#pipeline;
    const { served, outageDetector: { openedReceivers } } = pipeline.admission;
    while (openedReceivers.size > 0 && !this.#isStopped) {
      const left = claimed.length - served.reduce((sum, { ended }) => sum + ended, 0);
      if (left <= 0) return;
      const claim = await pipeline.claim(left, false, openedReceivers);
      if (claim.rows.length === 0) return;
      await pipeline.deliver(claim, { signal: this.#request.stop });
    }
  }
}

/** A claim's rows, and what tells whether more may be due. */
interface PassClaim extends ClaimResult {
  /** The queries that the claim was to run, with their receivers. */
  readonly plan: readonly PlannedClaim[];
  /**
   * Whether the claim left out crash suspects: rows whose lease has lapsed repeatedly, and which may be what crashes
   * their process. They run alone, so other work goes first, but they are still due.
   */
  readonly skippedSuspects: boolean;
  /** How many orphans this process had reopened when the claim began. */
  readonly reopenedBefore: number;
}

/** Validated options of {@linkcode deliverDue}. */
export interface DueRequest extends DeliveryPipelineOptions {
  readonly limit: number;
  /** Stops after one claim; but see `#claimAfterCircuitOpened`. */
  readonly once: boolean;
  /** Whether it also retries the parked messages of the outbox's consumers. */
  readonly retriesMessages: boolean;
  /** How long a row may wait for a process that can run it. */
  readonly orphanAfterMs: number;
  readonly lane: LaneSelection;
  readonly stop: AbortSignal | undefined;
  /** Called with the description of a cycle of receivers that ends the pass. Its deliveries stay owed. */
  readonly onCycle: (cycle: string) => void;
}

function createPipeline({ core, within }: DeliveryTarget, request: DueRequest): DeliveryPipeline {
  return new DeliveryPipeline(core, {
    ...request,
    within,
    concurrency: clampedConcurrency(core.storage, request.concurrency),
    receivers: request.receivers ?? receiversOf(core.registry, request.lane),
    exhaustive: true,
    // A single claim must take as many rows as the caller asked for, oldest first.
    ...request.once && { maxBytes: Infinity, claimsInDueOrder: true },
    // The call cannot wait for a suspension to end, so a deferring lane stays suspended until it returns.
    suspensions: new Suspensions(() => 0),
    isSinglePass: true,
  });
}

/**
 * A missed event has no delivery for a receiver that should have it, as when an older release fired it during a deploy.
 * The search for them logs a warning. The process may end with this call, so the call waits briefly for the search; a
 * slow one goes on in the background.
 */
async function searchForMissedEvents(
  { core, within }: DeliveryTarget,
  counts: DeliveryCounts,
  stop: AbortSignal | undefined,
): Promise<void> {
  if (within || stop?.aborted) return;
  const searching = missedEventWatchOf(core).afterPass(Object.keys(counts).length > 0, core.closing);
  if (searching === undefined) return;
  trackWrite(core, searching);
  await waitBriefly(searching, stop);
}

async function waitBriefly(work: Promise<unknown>, stop: AbortSignal | undefined): Promise<void> {
  await completesWithin(stop ? untilAborted(work, stop) : work, BACKGROUND_WAIT_MS, realTimers);
}

/** Throws for an invalid option, and returns the two that need converting. `deliverDue` checks the rest. */
function validateOptions(options: DeliverPendingOptions): { now: Instant | undefined; deadlineMs: number | undefined } {
  rejectUnknownOptions(options, OPTIONS, "deliver what is pending");
  const { limit, batchSize } = options;
  if (limit !== undefined && batchSize !== undefined) {
    throw new TypeError(
      "Cannot deliver what is pending: limit is one claim, so it takes no batchSize; give one of them",
    );
  }
  if (limit !== undefined) requireInteger(limit, 0, 10_000, "the option limit");
  if (batchSize !== undefined) requireInteger(batchSize, 1, 1000, "the option batchSize");
  return {
    now: options.now === undefined ? undefined : instantOf(options.now, "the option now"),
    deadlineMs: optional(options.deadline, "the option deadline"),
  };
}

/** Applies the defaults. */
function requestOf(
  settings: ResolvedSettings,
  options: DeliverPendingOptions,
  now: Instant | undefined,
  deadline: Deadline | undefined,
): DueRequest {
  return {
    worker: workerName(options.workerId),
    limit: options.limit ?? options.batchSize ?? settings.batchSize,
    once: options.limit !== undefined,
    retriesMessages: true,
    concurrency: options.concurrency ?? 1,
    orphanAfterMs: settings.orphanAfterMs,
    lane: options.lane ?? null,
    claimNow: now,
    settleNow: now,
    stop: deadline?.signal ?? options.signal,
    fitsDeadline: deadline?.fits,
    onCycle: (cycle) =>
      log.warn("deliverPending left the due deliveries to its next call, because of {cycle}", { cycle }),
  };
}

interface Deadline extends Disposable {
  /** Aborts at the deadline, or with the caller's signal. */
  readonly signal: AbortSignal;
  /** Whether the receiver's recent run times suggest that another attempt would end before the deadline. */
  fits(receiverKey: string): boolean;
}

function startDeadline(
  core: OutboxSetup & Pick<Core, "observers">,
  ms: number,
  signal: AbortSignal | undefined,
): Deadline {
  const durations = deliveryStateOf(core).trackDurations();
  const controller = new AbortController();
  const endsAt = performance.now() + ms;
  const timer = setTimeout(() => controller.abort(), ms);
  return {
    signal: signal ? AbortSignal.any([signal, controller.signal]) : controller.signal,
    fits: (key) => durations.expectedMs(key) <= endsAt - performance.now(),
    [Symbol.dispose]: () => clearTimeout(timer),
  };
}
