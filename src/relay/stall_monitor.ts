import type { Core } from "../core.ts";
import { type Attempt, timeoutOf } from "../delivery/attempt.ts";
import { orderedOf } from "../delivery/fetcher/ordered_claims.ts";
import { reachedLimits } from "../delivery/limits/reached_limits.ts";
import { isActive } from "../delivery/pauses/periods.ts";
import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import { readPauses } from "../operations/pause.ts";
import type { ReceiverWait, RelayReport, WaitReason } from "../operations/workers.ts";
import { errorType, logger } from "../util/log.ts";
import { completesWithin } from "../util/timeout.ts";
import { hostName } from "../util/worker_name.ts";
import { VERSION } from "../version.ts";

const log = logger(["relay"]);

/** An unexplained wait is a stall after this long, or three polls if that is longer. */
const STALLED_AFTER_MS = 30_000;
/** A slower sample goes into a later report, so that the relay does not appear lost. */
const SAMPLE_TIMEOUT_MS = 5_000;
/** The maximum JSON length of each list in a report. */
const MAX_LIST_LENGTH = 16_000;

/** Options of {@linkcode StallMonitor}. */
export interface StallMonitorOptions {
  readonly receivers: readonly string[];
  readonly concurrency: number;
  /** The relay's stop signal. A draining relay is not stalled. */
  readonly signal: AbortSignal;
  /** Kept equal to the stalled receivers, for metrics. */
  readonly stalled: Set<string>;
}

/** A receiver's oldest waiting delivery. Times are monotonic. */
interface Watch {
  readonly id: string;
  readonly since: number;
  unexplainedSince: number;
  lastSuccess?: bigint | undefined;
}

/**
 * Finds receivers whose due deliveries do not start. So that it also catches a scheduler bug, it reads due rows from the
 * database without the fetcher's cursors, and accepts a lack of slots only if running attempts account for it.
 */
export class StallMonitor {
  readonly #core: Core;
  readonly #pipeline: DeliveryPipeline;
  readonly #options: StallMonitorOptions;
  readonly #lastStarts = new Map<string, number>();
  #watches = new Map<string, Watch>();
  #waits: readonly ReceiverWait[] = [];
  #sampling: Promise<void> | undefined;

  constructor(core: Core, pipeline: DeliveryPipeline, options: StallMonitorOptions) {
    this.#core = core;
    this.#pipeline = pipeline;
    this.#options = options;
  }

  /** Takes a sample, and describes the relay. */
  async report(): Promise<RelayReport> {
    this.#sampling ??= this.#sample().then((waits) => this.#publish(waits), (error) => {
      // The claim loop reports outages, and their duration does not count towards a stall.
      this.#watches.clear();
      log.debug("could not check for stalls ({error})", { error: errorType(error) });
    }).finally(() => this.#sampling = undefined);
    await completesWithin(this.#sampling, SAMPLE_TIMEOUT_MS);

    const { identity, registry } = this.#core;
    const { scheduler } = this.#pipeline;
    const { receivers, concurrency } = this.#options;
    let isPartial = false;
    const bounded = <T>(items: Iterable<T>): T[] => {
      let length = 0;
      const kept = [...new Set(items)].filter((item) => (length += JSON.stringify(item).length) <= MAX_LIST_LENGTH);
      isPartial ||= length > MAX_LIST_LENGTH;
      return kept;
    };
    return {
      kind: "relay",
      host: hostName(),
      ...identity,
      version: VERSION,
      slots: concurrency,
      busySlots: sharedSlotsOf(scheduler.running),
      lanes: bounded(receivers.map((key) => registry.receivers.get(key)!.policy.lane)),
      receivers: bounded(receivers),
      running: bounded(scheduler.running.map(({ delivery }) => delivery.receiverKey)),
      waits: bounded(this.#waits),
      heldTargets: bounded(scheduler.heldTargets()),
      isPartial,
    };
  }

  /** Costs at most one query, unless a delivery has waited since the previous sample. */
  async #sample(): Promise<ReceiverWait[]> {
    const { storage, clock } = this.#core;
    const { receivers, signal } = this.#options;
    const idle = signal.aborted ? [] : receivers.filter((key) => !this.#hasStarted(key));
    const due = await storage.firstDue(idle, clock.now());
    const watches = new Map<string, Watch>();
    const waits: ReceiverWait[] = [];
    for (const key of idle) {
      const id = due.get(key)?.id ?? this.#queued(key)?.delivery.fence.id;
      if (id === undefined || signal.aborted) continue;
      const watch = this.#watches.get(key);
      const since = clock.monotonic();
      watches.set(key, watch?.id === id ? watch : { id, since, unexplainedSince: since });
      const wait = watch?.id === id && await this.#explain(key, watch);
      if (wait) waits.push(wait);
    }
    this.#watches = watches;
    return waits;
  }

  /** Whether the receiver has started a delivery since the previous call. */
  #hasStarted(key: string): boolean {
    const { lastStart } = this.#pipeline.admission.stateOf(key);
    const previous = this.#lastStarts.get(key) ?? lastStart;
    this.#lastStarts.set(key, lastStart);
    return lastStart !== previous;
  }

  /** An attempt that this relay has claimed but not started. */
  #queued(key: string): Attempt | undefined {
    const { running, unfinished } = this.#pipeline.scheduler;
    return unfinished.find((one) => one.delivery.receiverKey === key && !one.outcome && !running.includes(one));
  }

  async #explain(key: string, watch: Watch): Promise<ReceiverWait | undefined> {
    const { storage, clock, settings, registry } = this.#core;
    const ordered = this.#queued(key) ? [] : orderedOf(this.#core, [key]);
    const isDue = ordered.length === 0 || await storage.nextDueInOrder(ordered, clock.now()) === 0;
    const [row] = isDue ? await storage.findDeliveries({ deliveryId: watch.id }, clock.now()) : [];
    const reason = row && await this.#ruleFor(key, row.target);
    const now = clock.monotonic();
    const wait = { receiverKey: key, target: row?.target ?? "", forMs: Math.round(now - watch.since) };
    if (!row || reason || await this.#isServedElsewhere(key, watch)) {
      watch.unexplainedSince = now;
      return reason && { ...wait, reason };
    }
    // A receiver's open transaction locks its row after the lease has lapsed, at most until its timeout.
    const mayBeLocked = row.leasedUntil !== null && !this.#queued(key);
    const lockedMs = mayBeLocked ? timeoutOf(this.#core, registry.receivers.get(key)) ?? Infinity : 0;
    const isStalled = now - watch.unexplainedSince >= Math.max(STALLED_AFTER_MS, 3 * settings.pollMs) + lockedMs;
    return isStalled ? { ...wait, reason: "stalled" } : undefined;
  }

  /** The rule that holds the delivery, if any. */
  async #ruleFor(key: string, target: string): Promise<WaitReason | undefined> {
    const { scheduler, fetcher } = this.#pipeline;
    await fetcher.pauses.refreshForStart();
    const reached = (await reachedLimits(this.#core, [key], this.#core.clock.now())).get(key);
    const hold = scheduler.holdOf(key, target || undefined) ?? scheduler.holdOf(key);
    if (hold === "paused" || hold === "suspended" || hold === "targetLimit") return hold;
    if (reached) return reached.limit;
    if (hold && this.#isAccountedFor(key, hold)) return hold;
    if (!target || !this.#core.registry.orderedKeys.includes(key)) return undefined;
    // The oldest row may wait for its key, while the due head belongs to another target.
    const { records, nowMs } = await readPauses(this.#core, this.#core.clock.now());
    return records.some((one) => one.target?.receiverKey === key && isActive(one, nowMs)) ? "paused" : undefined;
  }

  /** Whether the running attempts justify a hold that concerns slots. */
  #isAccountedFor(key: string, hold: WaitReason): boolean {
    const { scheduler: { running }, admission } = this.#pipeline;
    const { concurrency } = this.#options;
    if (running.length === 0) return false;
    // In serial mode a publisher takes the only slot too.
    if (hold === "crashSuspect" || concurrency === 1) return true;
    const own = running.find(({ delivery }) => delivery.receiverKey === key);
    if (own && (hold !== "slots" || own.receiver?.policy.publishes)) return true;
    return concurrency - sharedSlotsOf(running) <= admission.slots.reserved;
  }

  /** With ordering keys or targets, the oldest due row can stay the same while other workers make progress. */
  async #isServedElsewhere(key: string, watch: Watch): Promise<boolean> {
    const { storage, clock, registry } = this.#core;
    const { ordered, targets } = registry.receivers.get(key)!.policy;
    if (!ordered && !targets || this.#queued(key)) return false;
    if ((await storage.backlog?.claimed([key], clock.now()))?.get(key)) return true;
    const previous = watch.lastSuccess;
    watch.lastSuccess = (await storage.operations.lastSuccesses([key], clock.now())).successes[0]?.succeededAt;
    return watch.lastSuccess !== previous;
  }

  /** Logs the start and the end of each stall. */
  #publish(waits: readonly ReceiverWait[]): void {
    const { stalled, signal } = this.#options;
    const stalls = waits.filter(({ reason }) => reason === "stalled");
    // Stalls come first, in case the list is cut.
    this.#waits = [...stalls, ...waits.filter(({ reason }) => reason !== "stalled")];
    for (const receiver of stalled) {
      if (stalls.some(({ receiverKey }) => receiverKey === receiver)) continue;
      stalled.delete(receiver);
      if (!signal.aborted) log.info("receiver {receiver} is no longer stalled", { receiver });
    }
    for (const { receiverKey: receiver, forMs } of stalls) {
      if (stalled.has(receiver)) continue;
      stalled.add(receiver);
      log.warn(
        "receiver {receiver} is stalled: it has due deliveries and slots are free, but none has started for {seconds} " +
          "seconds. Look for failed claims and locked rows; otherwise restart the relay and report a bug",
        { receiver, seconds: Math.round(forMs / 1000) },
      );
    }
  }
}

/** A batch takes one slot, and publishers have slots of their own. */
function sharedSlotsOf(running: readonly Attempt[]): number {
  return new Set(running.filter(({ receiver }) => !receiver?.policy.publishes).map((one) => one.batch ?? one)).size;
}
