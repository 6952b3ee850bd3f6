import type { Tx } from "../declaration/context.ts";
import { type Duration, optional } from "../util/duration.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import { type InstantLike, instantOf } from "../util/instant.ts";
import type { Core, Outbox } from "../core.ts";
import type { DeliveryCounts } from "./completer/completer.ts";
import { type LaneSelection, receiversOf, requireLane, servesOrphans } from "./lanes.ts";
import { DeliveryPipeline, type DeliveryPipelineOptions } from "./pipeline.ts";
import { Suspensions } from "./breaker/suspensions.ts";
import { type DeliveryTarget, inTarget } from "../firing/target.ts";
import { workerName } from "../util/worker_name.ts";
import type { ClaimResult } from "./fetcher/fetcher.ts";
import { assignOrderKeys } from "./fetcher/missing_order_keys.ts";
import { clampedConcurrency } from "./concurrency.ts";
import { deliveryStateOf } from "./state.ts";
import { realTimers } from "../util/clock.ts";
import { completesWithin, untilAborted } from "../util/timeout.ts";

const OPTIONS = ["limit", "batchSize", "concurrency", "deadline", "signal", "workerId", "lane", "now"];
const SEARCH_WAIT_MS = 2_000;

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
 * Delivers until nothing is due, including deliveries that become due during the call. Use it instead of a relay in
 * scheduled jobs and tests. Rows of unlisted receivers are orphaned only once this process has been calling it
 * regularly for `orphanAfter`; until then it cannot know which other processes are alive.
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
  rejectUnknownOptions(options, OPTIONS, "deliver what is pending");
  const { limit, batchSize, signal } = options;
  if (limit !== undefined && batchSize !== undefined) {
    throw new TypeError(
      "Cannot deliver what is pending: limit is one claim, so it takes no batchSize; give one of them",
    );
  }
  if (limit !== undefined) requireInteger(limit, 0, 10_000, "the option limit");
  if (batchSize !== undefined) requireInteger(batchSize, 1, 1000, "the option batchSize");
  const now = options.now === undefined ? undefined : instantOf(options.now, "the option now");
  const { core } = target;
  const deadlineMs = optional(options.deadline, "the option deadline");
  using deadline = deadlineMs === undefined ? undefined : startDeadline(core, deadlineMs, signal);
  const stop = deadline?.signal ?? signal;
  const counts = await deliverDue(target, {
    worker: workerName(options.workerId),
    limit: limit ?? batchSize ?? core.settings.batchSize,
    once: limit !== undefined,
    concurrency: options.concurrency ?? 1,
    orphanAfterMs: core.settings.orphanAfterMs,
    lane: options.lane ?? null,
    claimNow: now,
    settleNow: now,
    stop,
    fitsDeadline: deadline?.fits,
  });
  if (!target.within && !stop?.aborted) await searchForMissedEvents(core, counts, stop);
  return counts;
}

/** Waits briefly for the search, because the process may end with the pass. A slow one goes on in the background. */
async function searchForMissedEvents(core: Core, counts: DeliveryCounts, stop: AbortSignal | undefined): Promise<void> {
  const searching = core.searchAfterPass(Object.keys(counts).length > 0);
  if (searching === undefined) return;
  await completesWithin(stop ? untilAborted(searching, stop) : searching, SEARCH_WAIT_MS, realTimers);
}

/** Validated options of {@linkcode deliverDue}. */
export interface DueRequest extends DeliveryPipelineOptions {
  readonly limit: number;
  /** Stops after one claim; but see `claimAfterCircuitOpened`. */
  readonly once: boolean;
  /** How long a row may wait for a process that can run it. */
  readonly orphanAfterMs: number;
  readonly lane: LaneSelection;
  readonly stop: AbortSignal | undefined;
  /** Called with each claim before it is delivered. */
  readonly onClaimed?: (claim: ClaimResult) => void;
}

/** Claims and delivers until nothing is due. This is the loop behind `deliverPending` and `drainOutbox`. */
export async function deliverDue({ core, within }: DeliveryTarget, request: DueRequest): Promise<DeliveryCounts> {
  requireInteger(request.concurrency, 1, 1000, "the option concurrency");
  const { lane, limit, once, stop } = request;
  requireLane(core, lane);
  // The check needs a connection, and the caller's transaction may hold the only one.
  if (!within && !stop?.aborted) await core.databaseCheck.requireOnce();
  using pipeline = new DeliveryPipeline(core, {
    ...request,
    within,
    concurrency: clampedConcurrency(core.storage, request.concurrency),
    receivers: request.receivers ?? receiversOf(core, lane),
    exhaustive: true,
    // A single claim must take as many rows as the caller asked for, oldest first.
    ...once && { maxBytes: Infinity, claimsInDueOrder: true },
    // The call cannot wait for a suspension to end, so a deferring lane stays suspended until it returns.
    suspensions: new Suspensions(() => 0),
    isSinglePass: true,
  });
  const { fetcher, completer } = pipeline;
  // Lets a long-lived process that calls this regularly detect orphans; see `Fetcher.fetchOrphans`.
  if (!within && request.orphanAfterMs > 0) core.startUpkeep();
  if (!within) await assignOrderKeys(core);
  if (!stop?.aborted) await pipeline.pauses.reload();
  let emptyClaims = 0;
  while (!stop?.aborted && !completer.hasFailed) {
    const holdsSuspects = pipeline.admission.suspectTurns.isHolding;
    const { plan, ...due } = await pipeline.claim(limit);
    let claim: ClaimResult = due;
    // A test that delivers inside its own transaction must not orphan other receivers' rows.
    if (claim.rows.length === 0 && !once && !within && servesOrphans(lane)) claim = await fetcher.fetchOrphans(limit);
    request.onClaimed?.(claim);
    // Waits for the outcomes, so that the next claim sees retries that are due immediately.
    await pipeline.deliver(claim, { signal: stop });
    if (once) {
      await claimAfterCircuitOpened(pipeline, claim.rows.length, stop);
      break;
    }
    if (claim.rows.length > 0 || holdsSuspects) emptyClaims = 0;
    // A claim can miss a row that another worker releases at the same moment.
    else if (
      within || ++emptyClaims > 1 || (await fetcher.nextDue(plan.flatMap(({ receivers }) => receivers)) ?? 1) > 0
    ) break;
  }
  return completer.counts;
}

/**
 * When a `circuitBreaker` opens, its receiver's claimed rows are released so that the next claim can choose a probe. A
 * call with a single claim would never make that probe, so it goes on until it has run as many rows as it `claimed`.
 */
async function claimAfterCircuitOpened(pipeline: DeliveryPipeline, claimed: number, stop?: AbortSignal): Promise<void> {
  const { served, outageDetector: { openedReceivers } } = pipeline.admission;
  while (openedReceivers.size > 0 && !stop?.aborted && !pipeline.completer.hasFailed) {
    const left = claimed - served.reduce((sum, { ended }) => sum + ended, 0);
    if (left <= 0) return;
    const claim = await pipeline.claim(left, false, openedReceivers);
    if (claim.rows.length === 0) return;
    await pipeline.deliver(claim, { signal: stop });
  }
}

interface Deadline extends Disposable {
  /** Aborts at the deadline, or with the caller's signal. */
  readonly signal: AbortSignal;
  /** Whether the receiver's recent run times suggest that another attempt would end before the deadline. */
  fits(receiverKey: string): boolean;
}

function startDeadline(core: Core, ms: number, signal: AbortSignal | undefined): Deadline {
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
