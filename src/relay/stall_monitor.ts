import type { Core } from "../core.ts";
import { releaseReasonOf } from "../delivery/admission/policy.ts";
import { timeoutOf } from "../delivery/attempt/attempt.ts";
import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import {
  describeWait,
  heldSlotHint,
  type ReceiverWait,
  type RelayReport,
  type UntakenTask,
  type WaitReason,
} from "../operations/monitor/workers.ts";
import { describeDuration } from "../util/duration.ts";
import type { Instant } from "../util/instant.ts";
import { errorType, logger } from "../util/log.ts";
import { Cooldown } from "../util/cooldown.ts";
import { completesWithin } from "../util/timeout.ts";
import { hostName } from "../util/worker_name.ts";
import { deferredForStaleStatements } from "../retry/stale_statements.ts";
import { VERSION } from "../version.ts";
import {
  diagnose,
  diagnoseTarget,
  type Diagnosis,
  holdersOf,
  type OldestDelivery,
  sharedSlotsOf,
} from "./wait_diagnosis.ts";
import { taskBackendErrorsOf } from "../delivery/executor/enqueue_task.ts";
import { deliveryStateOf } from "../delivery/state.ts";
import { SUSPECT_HINT } from "../retry/crash_suspect.ts";
import { warnOnce } from "../util/once.ts";
import { LockMonitor } from "./lock_monitor.ts";
import { TaskMonitor } from "./task_monitor.ts";
import { UNLISTED_CHECK_MS, warnOfUnlistedReceivers } from "./unlisted_receivers.ts";
import { monitorQueries } from "../operations/monitor/queries.ts";
import { successQueries } from "../storage/sql/queries/successes.ts";

const log = logger(["relay"]);

/** An unexplained wait is a stall after this long, or three polls if that is longer. */
const STALLED_AFTER_MS = 30_000;
/** A slower sample goes into a later report, so that the relay does not appear lost. */
const SAMPLE_TIMEOUT_MS = 5_000;
/** A sample is followed by a cooldown of this many times its duration, which bounds the load on a slow database. */
const COOLDOWN_RATIO = 20;
const MAX_COOLDOWN_MS = 60_000;
/** An older sample no longer describes the relay. */
const MAX_SAMPLE_AGE_MS = MAX_COOLDOWN_MS + STALLED_AFTER_MS;
/** A target is watched once one of its deliveries has run this long. */
const SLOW_TARGET_MS = 5_000;
/** A wait that a rule explains is logged after this long. */
const LONG_WAIT_MS = 90_000;
/** The waits that no pause or limit has asked for. Running handlers cause them. */
const FOR_HANDLERS: readonly WaitReason[] = ["slots", "reserved", "crashSuspect"];
/** The maximum JSON length of each list in a report. */
const MAX_LIST_LENGTH = 16_000;

/** Options of {@linkcode StallMonitor}. */
export interface StallMonitorOptions {
  readonly receivers: readonly string[];
  /** The relay's stop signal. A draining relay is not stalled. */
  readonly signal: AbortSignal;
  /** Kept equal to the stalled receivers, for metrics. */
  readonly stalled: Set<string>;
  /** Returns why the relay's claims are failing, if they are. */
  readonly claimError?: () => unknown;
}

/** A receiver's oldest waiting delivery. Times are monotonic. */
interface Watch {
  readonly id: string;
  readonly since: number;
  /** The delivery whose wait no rule explains, and since when. It may belong to another target than the oldest. */
  unheld: { readonly availableAt: Instant; readonly since: number } | undefined;
  lastSuccess?: bigint | undefined;
}

/**
 * Builds the status report for a relay's heartbeat, and finds receivers whose due deliveries do not start.
 *
 * Each sample reads the oldest due delivery of every receiver that has started nothing since the last sample. If it is
 * the same delivery as last time, `diagnose` looks for a rule that holds it, such as a pause or a limit. A wait that no
 * rule explains for `STALLED_AFTER_MS` is reported as a stall, unless a table is locked or writes are failing.
 *
 * So that it also catches a scheduler bug, it reads due rows from the database without the fetcher's cursors, and
 * accepts a lack of slots only if running attempts account for it.
 */
export class StallMonitor {
  readonly #core: Core;
  readonly #pipeline: DeliveryPipeline;
  readonly #options: StallMonitorOptions;
  readonly #lastStarts = new Map<string, number>();
  #watches = new Map<string, Watch>();
  #waits: readonly ReceiverWait[] = [];
  readonly #locks: LockMonitor;
  readonly #tasks: TaskMonitor;
  #untakenTasks: readonly UntakenTask[] = [];
  readonly #cooldown: Cooldown;
  #sampling = Promise.resolve();
  #sampledAt = -Infinity;
  #nextUnlistedCheckAt = -Infinity;

  constructor(core: Core, pipeline: DeliveryPipeline, options: StallMonitorOptions) {
    this.#core = core;
    this.#pipeline = pipeline;
    this.#options = options;
    this.#locks = new LockMonitor(core);
    this.#tasks = new TaskMonitor(core, options.receivers);
    this.#cooldown = new Cooldown(core.clock, { ratio: COOLDOWN_RATIO, maxMs: MAX_COOLDOWN_MS });
  }

  /** Whether the relay's tables were found locked a short time ago. */
  get isLocked(): boolean {
    return this.#locks.wasRecentlyLocked;
  }

  /** Takes a sample if one is due, and describes the relay. */
  async report(): Promise<RelayReport> {
    const { identity, registry, clock } = this.#core;
    const { scheduler, admission } = this.#pipeline;
    const { receivers, signal } = this.#options;
    if (this.#cooldown.isOver) this.#sampling = this.#sample();
    // A sample that is late may itself be waiting for a lock.
    if (!await completesWithin(this.#sampling, SAMPLE_TIMEOUT_MS) && !signal.aborted) void this.#locks.refresh();
    const isMonitoring = !signal.aborted && clock.monotonic() - this.#sampledAt < MAX_SAMPLE_AGE_MS;
    let isPartial = false;
    const bounded = <T>(items: Iterable<T>): T[] => {
      let length = 0;
      const kept = [...new Set(items)].filter((item) => (length += JSON.stringify(item).length) <= MAX_LIST_LENGTH);
      isPartial ||= length > MAX_LIST_LENGTH;
      return kept;
    };
    const taskOutages = [...taskBackendErrorsOf(this.#core)]
      .map(([name, error]) => ({ name, cause: `the task backend accepts no tasks (${error})` }));
    const report: RelayReport = {
      kind: "relay",
      host: hostName(),
      ...identity,
      version: VERSION,
      slots: admission.slots.size,
      busySlots: sharedSlotsOf(scheduler.running),
      publishing: scheduler.running.filter(({ receiver }) => receiver?.policy.publishes).length,
      lanes: bounded(receivers.map((key) => registry.receivers.get(key)!.policy.lane)),
      receivers: bounded(receivers),
      receiverCount: receivers.length,
      running: bounded(scheduler.running.map(({ delivery }) => delivery.receiverKey)),
      isMonitoring,
      isStopping: signal.aborted,
      waits: bounded(
        isMonitoring ? this.#waits.map((wait) => ({ ...wait, holders: holdersOf(this.#pipeline, wait) })) : [],
      ),
      suspended: bounded(
        receivers.filter((key) => releaseReasonOf(admission, admission.stateOf(key), "") === "suspended"),
      ),
      suspensions: bounded(this.#pipeline.breaker.receivers()),
      outages: bounded([...this.#pipeline.breaker.outages(), ...taskOutages]),
      targetOutages: bounded(this.#pipeline.breaker.targetOutages()),
      heldTargets: bounded(this.#pipeline.heldTargets()),
      unhandled: bounded(deliveryStateOf(this.#core).versionSkew.unhandled),
      staleStatements: bounded(deferredForStaleStatements(this.#core)),
      untakenTasks: bounded(isMonitoring ? this.#untakenTasks : []),
      isPartial,
    };
    this.#logLongWaits(report);
    return report;
  }

  async #sample(): Promise<void> {
    try {
      await this.#cooldown.run(async () => {
        this.#publish(await this.#unlessBlocked(await this.#findWaits()));
        if (!this.#options.signal.aborted && !this.#locks.isLocked) await this.#sampleOtherWaits();
      });
      this.#sampledAt = this.#core.clock.monotonic();
    } catch (error) {
      // The claim loop reports outages, and their duration does not count towards a stall.
      this.#watches.clear();
      this.#cooldown.end();
      this.#sampledAt = -Infinity;
      log.debug("could not check for stalls ({error})", { error: errorType(error) });
    }
  }

  /** Looks at the deliveries that wait for another process. */
  async #sampleOtherWaits(): Promise<void> {
    this.#untakenTasks = await this.#tasks.sample();
    const now = this.#core.clock.monotonic();
    if (now < this.#nextUnlistedCheckAt) return;
    this.#nextUnlistedCheckAt = now + UNLISTED_CHECK_MS;
    await warnOfUnlistedReceivers(this.#core);
  }

  /** Drops the waits, and restarts their clocks, if the database is their real cause. */
  async #unlessBlocked(waits: ReceiverWait[]): Promise<ReceiverWait[]> {
    const { outage, openingOutage } = this.#pipeline;
    const isFailing = (outage.error ?? openingOutage.error ?? this.#options.claimError?.()) !== undefined;
    const wasLocked = this.#locks.isLocked;
    const mayBeLocked = waits.some(({ reason, forMs }) =>
      forMs >= STALLED_AFTER_MS && (reason === "stalled" || FOR_HANDLERS.includes(reason))
    );
    // The query needs a connection of the work pool, which the very handlers that cause a wait may have filled.
    if (isFailing || wasLocked || mayBeLocked) await completesWithin(this.#locks.refresh(), SAMPLE_TIMEOUT_MS);
    if (!isFailing && !wasLocked && !this.#locks.isLocked) return waits;
    this.#watches.clear();
    return [];
  }

  /** Costs at most one query, unless a delivery has waited since the previous sample. */
  async #findWaits(): Promise<ReceiverWait[]> {
    const { receivers, signal } = this.#options;
    const idle = signal.aborted ? [] : receivers.filter((key) => !this.#hasStarted(key));
    // A receiver whose other targets keep starting is never idle, although a hung target's deliveries wait.
    const busy = signal.aborted ? [] : this.#withSlowTarget().filter((key) => !idle.includes(key));
    const watches = new Map<string, Watch>();
    const waits: ReceiverWait[] = [];
    for (const oldest of await this.#oldestDeliveries([...idle, ...busy])) {
      if (signal.aborted) break;
      const { receiverKey, id, availableAt } = oldest;
      const watch = this.#watches.get(receiverKey);
      const since = this.#core.clock.monotonic();
      watches.set(receiverKey, watch?.id === id ? watch : { id, since, unheld: { availableAt, since } });
      const wait = watch?.id === id && await this.#explain(oldest, watch, busy.includes(receiverKey));
      if (wait) waits.push(wait);
    }
    this.#watches = watches;
    return waits;
  }

  /** The receivers with a delivery to a target that has been running for `SLOW_TARGET_MS`. */
  #withSlowTarget(): string[] {
    const before = performance.now() - SLOW_TARGET_MS;
    const slow = this.#pipeline.scheduler.running
      .filter(({ delivery, startedAt = Infinity }) => delivery.target !== "" && startedAt <= before);
    return [...new Set(slow.map(({ delivery }) => delivery.receiverKey))];
  }

  /** Whether the receiver has started a delivery since the previous call. */
  #hasStarted(key: string): boolean {
    const { lastStart } = this.#pipeline.admission.stateOf(key);
    const previous = this.#lastStarts.get(key) ?? lastStart;
    this.#lastStarts.set(key, lastStart);
    return lastStart !== previous;
  }

  /** Each receiver's first due delivery, or else one that this relay has claimed but not started. */
  async #oldestDeliveries(keys: readonly string[]): Promise<OldestDelivery[]> {
    const due = await this.#core.storage.firstDue(keys, this.#core.clock.now());
    const { scheduler } = this.#pipeline;
    const running = new Set(scheduler.running);
    const waiting = scheduler.unfinished.filter((attempt) => !attempt.outcome && !running.has(attempt));
    const queued = Map.groupBy(waiting.map(({ delivery }) => delivery), ({ receiverKey }) => receiverKey);
    return keys.flatMap((receiverKey): OldestDelivery[] => {
      const first = due.get(receiverKey);
      if (first) return [{ receiverKey, ...first, isQueued: queued.has(receiverKey) }];
      const row = queued.get(receiverKey)?.[0];
      return row ? [{ receiverKey, id: row.fence.id, availableAt: row.availableAt, isQueued: true }] : [];
    });
  }

  /** Returns why the receiver waits: a rule, or "stalled". Undefined if there is nothing to report yet. */
  async #explain(oldest: OldestDelivery, watch: Watch, isBusy: boolean): Promise<ReceiverWait | undefined> {
    const { clock, settings, registry } = this.#core;
    const { receiverKey } = oldest;
    const found = await (isBusy ? diagnoseTarget : diagnose)(this.#core, this.#pipeline, oldest);
    const now = clock.monotonic();
    const waitFor = (held: Diagnosis | undefined): ReceiverWait | undefined =>
      held?.reason && { receiverKey, target: held.target, reason: held.reason, forMs: Math.round(now - watch.since) };
    if (!found || found.reason || await this.#isServedElsewhere(oldest, watch)) {
      watch.unheld = undefined;
      return waitFor(found);
    }
    const { target, availableAt, mayBeLocked } = found;
    if (watch.unheld?.availableAt !== availableAt) watch.unheld = { availableAt, since: now };
    const forMs = Math.round(now - watch.unheld.since);
    const receiver = registry.receivers.get(receiverKey)!;
    // A lock lasts at most until the receiver's timeout. Publishers open no transaction.
    const lockedMs = mayBeLocked && !receiver.policy.publishes ? timeoutOf(settings, receiver) ?? Infinity : 0;
    const isStalled = forMs >= Math.max(STALLED_AFTER_MS, 3 * settings.pollMs) + lockedMs;
    // A delivery that has only just come due must not hide why an older one waits.
    return isStalled ? { receiverKey, target, reason: "stalled", forMs } : waitFor(found.oldest);
  }

  /**
   * Whether other workers are delivering for this ordered receiver. Its oldest due row may be blocked by its key, and
   * so stay the same although other keys make progress.
   */
  async #isServedElsewhere({ receiverKey: key, isQueued }: OldestDelivery, watch: Watch): Promise<boolean> {
    const { storage, clock, registry } = this.#core;
    if (isQueued || !registry.orderedKeys.includes(key)) return false;
    if ((await storage.queries(monitorQueries).claimed([key], clock.now())).get(key)) return true;
    const previous = watch.lastSuccess;
    watch.lastSuccess = (await storage.queries(successQueries).lastSuccesses([key], clock.now())).successes[0]
      ?.succeededAt;
    return watch.lastSuccess !== previous;
  }

  /** Names each rule that has long held a receiver, once. */
  #logLongWaits(report: RelayReport): void {
    for (const wait of report.waits) {
      const { receiverKey: receiver, reason, forMs } = wait;
      // A suspension has already been logged with its error.
      if (reason === "stalled" || reason === "suspended" || forMs < LONG_WAIT_MS) continue;
      warnOnce(this, reason, receiver, () => {
        log.warn(
          `receiver {receiver} has a due delivery that has not started for {duration}: it is {why}. ${remedyFor(wait)}`,
          {
            receiver,
            seconds: Math.round(forMs / 1000),
            duration: describeDuration(forMs),
            why: describeWait(wait, report),
          },
        );
      });
    }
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
        "receiver {receiver} is stalled: it has due deliveries and slots are free, but none has started for " +
          "{duration}. Look for failed claims, slow writes and locked rows; otherwise restart the relay and report " +
          "a bug",
        { receiver, seconds: Math.round(forMs / 1000), duration: describeDuration(forMs) },
      );
    }
  }
}

function remedyFor(wait: ReceiverWait): string {
  const { reason, holders } = wait;
  if (holders) return heldSlotHint(wait);
  if (reason === "crashSuspect") return SUSPECT_HINT;
  if (FOR_HANDLERS.includes(reason)) return "Shorten the running handlers' timeout, or add slots or relays";
  return `Unless that is intended, ${reason === "paused" ? "resume it" : "raise the limit"}`;
}
