import { once } from "node:events";
import { type Core, coreOf, isOutboxRecord, listOutboxes, type Outbox } from "../core.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { Heartbeat } from "../maintenance/heartbeat.ts";
import { runMaintenance } from "../maintenance/maintenance_loop.ts";
import { isWorthWaitingFor, requireUsableDatabase, Startup } from "../storage/connection/startup.ts";
import { inBackground } from "../util/background.ts";
import type { LoopWatchdog, RelayLiveness } from "../util/liveness.ts";
import { errorType, logger } from "../util/log.ts";
import { untilAborted } from "../util/timeout.ts";
import { ClaimLoop } from "./claim_loop.ts";
import { type ResolvedRunRelayOptions, resolveRunRelayOptions, type RunRelayOptions } from "./options.ts";
import { describeRelay, INVALID_RELAY } from "./registration.ts";
import { DEFAULT_LANE } from "../declaration/lanes.ts";
import { servesLane } from "../delivery/lanes.ts";
import { shutDown } from "./shutdown.ts";
import { onStop } from "./signals.ts";
import { warnOfUnservedLanes } from "./unserved_lanes.ts";
import { transactionSlotsOf } from "../delivery/executor/transaction_slots.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { runSeveral } from "./several.ts";
import { trackAcrossReloads } from "../util/hot_reload.ts";
import { requireSuccess } from "../retry/returned_value.ts";
import type { ConsumerList, KeepRetryingOptions } from "../declaration/consumer_list.ts";

const log = logger(["relay"]);

/**
 * Delivers until stopped: claims due rows, runs up to `concurrency` at a time and records the outcomes. When idle,
 * sleeps until the next due row, notification or poll. Survives database outages. Handles process signals only with
 * `signals: true`. A relay of the default lane also retries the parked messages of the outbox's consumers.
 *
 * Given several outboxes, such as `{ eu, us }`, it runs a relay with these options for each, and adds up their counts.
 * One that cannot start logs why and keeps trying, so that it stops no other.
 *
 * If it rejects, the outbox's health probes fail until other relays are started for its lanes. If the database kept
 * it from starting, `/livez` first waits for the health app's `patience`, by default a minute.
 *
 * @returns attempt counts by resulting status, once the relay has stopped and its claims are settled or released
 * @throws {MigrationsMissing} when the schema is not up to date, unless `waitForDatabase` is set
 * @throws {MigrationsDiffer} when a newer release has migrated it, or its record was edited
 * @throws {Error} with the SQL that repairs it, if row-level security hides work or a lagging sequence breaks order
 * @throws {TypeError | RangeError} for an option out of range
 * @throws the database's error if it is unreachable at startup, unless `waitForDatabase` is set
 * @throws the error of `onReady`, after stopping the relay
 *
 * @example In a process of your own
 * ```ts
 * import { type Outbox, runRelay } from "@owed/outbox";
 *
 * export async function relay(outbox: Outbox, signal: AbortSignal) {
 *   const counts = await runRelay(outbox, { signal, waitForDatabase: true, grace: { seconds: 30 } });
 *   console.log("stopped", counts);
 * }
 * ```
 */
export function runRelay(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options?: RunRelayOptions,
): Promise<DeliveryCounts>;
/** The same for one outbox. `Parameters` reads this last signature. */
export function runRelay(outbox: Outbox, options?: RunRelayOptions): Promise<DeliveryCounts>;
export async function runRelay(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options: RunRelayOptions = {},
): Promise<DeliveryCounts> {
  const cores = listOutboxes(outbox, "run a relay").map((one) => coreOf(one, "run a relay"));
  const resolved = resolveForEach(cores, options);
  const stopped = new AbortController();
  using _signals = options.signals ? onStop(() => stopped.abort()) : null;
  const relays = cores.map((core, index) => (otherFailed?: AbortSignal): Promise<DeliveryCounts> => {
    const given = resolved[index]!;
    const signal = AbortSignal.any([given.signal, stopped.signal, core.closing]);
    // The startup check is background work too, so that `close()` does not end the pool under it.
    const run = () => inBackground(core.background, () => runOne(core, { ...given, signal }, otherFailed));
    return withOutboxName(core.name, run);
  });
  return await (isOutboxRecord(outbox) ? runSeveral(relays) : relays[0]!());
}

/** An invalid option fails the probes like any other error: the caller may only log it. */
function resolveForEach(cores: readonly Core[], options: RunRelayOptions): ResolvedRunRelayOptions[] {
  try {
    return cores.map((core) => resolveRunRelayOptions(core, options));
  } catch (error) {
    for (const { liveness } of cores) liveness.workers.recordFailure(INVALID_RELAY, error);
    throw error;
  }
}

/** @param otherFailed given if the outbox is one of several; aborts with the error that ended another's relay */
async function runOne(
  core: Core,
  options: ResolvedRunRelayOptions,
  otherFailed?: AbortSignal,
): Promise<DeliveryCounts> {
  const { waitForDatabase, passes, lane, onReady } = options;
  const isOneOfSeveral = otherFailed !== undefined;
  const signal = isOneOfSeveral ? AbortSignal.any([options.signal, otherFailed]) : options.signal;
  const startup = new Startup({
    what: "start",
    clock: core.clock,
    pollMs: core.settings.pollMs,
    signal,
    // One of several retries any error, because giving up would stop the others.
    shouldRetry: (error, attempts) =>
      (waitForDatabase && isWorthWaitingFor(error)) || (isOneOfSeveral && attempts < passes),
  });
  const onStarted = (): void | Promise<void> => {
    startup.complete();
    return onReady();
  };
  const start = async (): Promise<DeliveryCounts> => {
    if (waitForDatabase || isOneOfSeveral) {
      // An unresponsive database must not delay a stop.
      await untilAborted(requireUsableDatabase(core), signal);
      if (signal.aborted) return {};
    } else {
      await requireUsableDatabase(core);
    }
    using _connections = transactionSlotsOf(core).addWorker();
    return await runUntilStopped(core, { ...options, signal, onReady: onStarted });
  };
  using _reloads = trackAcrossReloads("a relay", signal);
  using _readiness = core.liveness.watch(() => startup.error);
  return await core.liveness.workers.run(describeRelay(core.registry, lane, startup), options.signal, async () => {
    const counts = await startup.run(start);
    otherFailed?.throwIfAborted();
    return counts ?? {};
  });
}

async function runUntilStopped(core: Core, options: ResolvedRunRelayOptions): Promise<DeliveryCounts> {
  const liveness = core.liveness.begin(options.signal);
  const watchdog = liveness.begin("deliver");
  try {
    const loop = new ClaimLoop(core, options, watchdog);
    liveness.isWaitingForLock = () => loop.isWaitingForLock;
    using pipeline = loop.pipeline;
    await using heartbeat = new Heartbeat(core, options.worker, () => loop.monitor.report(), () => loop.databaseError);
    using _readiness = core.liveness.watch(() => loop.databaseError);
    const graceExpired = new AbortController();
    const running = runLoops(core, loop, { ...options, interrupt: graceExpired.signal }, liveness, heartbeat);
    await shutDown(core.clock, pipeline, running, { ...options, graceExpired });
    return pipeline.completer.counts;
  } finally {
    core.liveness.end(liveness);
  }
}

/**
 * Runs the listener, the maintenance loop, the consumers' retries and the claim loop. When the claim loop ends, stops
 * and awaits the others.
 */
async function runLoops(
  core: Core,
  loop: ClaimLoop,
  options: ResolvedRunRelayOptions & { readonly interrupt: AbortSignal },
  liveness: RelayLiveness,
  heartbeat: Heartbeat,
): Promise<void> {
  const { onReady } = options;
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  let maintenance: Promise<void> | undefined;
  let laneCheck: Promise<void> | undefined;
  let messageRetries: Promise<void> | undefined;
  try {
    if (core.settings.wake === "notify") await core.storage.listen(() => loop.onNotified(), signal);
    const watchdog = liveness.begin("upkeep");
    maintenance = supervise(watchdog, runMaintenance(core, loop.pipeline, { ...options, signal }, watchdog));
    // Precedes the first claim, so that a failure leaves no leases.
    await untilAborted(requireSuccess(Promise.try(onReady), "onReady"), options.signal);
    // Eager delivery leaves part of a receiver's limits to older rows once it sees a relay's heartbeat, so the first
    // one is written at once.
    if (core.registry.receivers.values().some(({ policy }) => policy.eager && policy.limits)) {
      void heartbeat.beat();
    }
    void heartbeat.run();
    laneCheck = warnOfUnservedLanes(core, options.lane, options.signal, signal);
    const retriesMessages = servesLane(options.lane, DEFAULT_LANE);
    if (retriesMessages && options.passes === Infinity) {
      messageRetries = keepRetryingMessages(core.consumers, { ...options, signal }).catch((error) => {
        liveness.begin("retry messages").giveUp();
        logGivenUp("retry messages", error);
      });
    }
    await loop.run();
    // A relay that makes only a few passes may end before a loop beside it has started a message.
    if (retriesMessages && options.passes !== Infinity) {
      await core.consumers.retryDue({ limit: options.passes * options.batchSize, signal });
    }
  } finally {
    ended.abort();
    await messageRetries;
    await maintenance;
    await untilAborted(laneCheck ?? Promise.resolve(), options.signal);
    await loop.pipeline.idle();
  }
}

/** A background loop only throws because of a bug. That fails the liveness probe instead of crashing the process. */
async function supervise(watchdog: LoopWatchdog, loop: Promise<void>): Promise<void> {
  try {
    await loop;
    watchdog.stop();
  } catch (error) {
    watchdog.giveUp();
    logGivenUp(watchdog.name, error);
  }
}

function logGivenUp(loop: string, error: unknown): void {
  log.error("the relay's loop {loop} gave up with {error}; restart the process", { loop, error: errorType(error) });
}

/** Retries the parked messages of the outbox's consumers until the signal aborts, and waits for running handlers. */
async function keepRetryingMessages(consumers: ConsumerList, options: KeepRetryingOptions): Promise<void> {
  while (!options.signal.aborted) {
    const signal = AbortSignal.any([options.signal, consumers.changed]);
    const loops = consumers.withoutWorker.map((consumer) => consumer.keepRetrying({ ...options, signal }));
    await Promise.all(signal.aborted ? loops : [...loops, once(signal, "abort")]);
  }
}
