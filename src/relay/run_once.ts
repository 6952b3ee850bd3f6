import { trackInBackground } from "../util/background.ts";
import { type Core, coreOf, type Outbox } from "../core.ts";
import { DeliveryPipeline } from "../delivery/pipeline.ts";
import { workerName } from "../util/worker_name.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { deliverPending } from "../passes/deliver_pending.ts";
import { sweeperOf, sweepRemovedEvents } from "../maintenance/sweep.ts";
import { missedEventWatchOf } from "../maintenance/missed_events.ts";
import { tasksOf } from "../maintenance/tasks.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";
import { deliveryStateOf } from "../delivery/state.ts";

/** The result of one delivery and maintenance pass. */
export interface RunOnceResult {
  /** Attempt counts by resulting status. */
  readonly counts: DeliveryCounts & Required<Omit<DeliveryCounts, "cancelled">>;
  /** Maintenance results: the number of events pruned. */
  readonly upkeep: { readonly pruned: number };
  /** Whether due deliveries or messages remain. If so, call again immediately. */
  readonly more: boolean;
  /** Seconds until the next delivery or parked message is due or a lease lapses; null when nothing is owed. */
  readonly nextDueInSeconds: number | null;
  /** Receivers whose recent run times exceed the deadline. They need a longer deadline or a relay. */
  readonly tooSlow: readonly string[];
  /** How long it took, in seconds. */
  readonly tookSeconds: number;
}

/** Options of {@linkcode runOnce}. */
export interface RunOnceOptions {
  readonly deadlineMs: number;
  readonly concurrency: number;
  /** Stops starting deliveries when aborted. */
  readonly signal: AbortSignal | undefined;
}

/**
 * Delivers what is due and then runs maintenance, once, for deployments that have a scheduler instead of a relay.
 *
 * Deliveries stop starting before the deadline, to leave a fifth of it, at most 5 seconds, for maintenance. With a
 * deadline of 20 seconds, they start only during the first 16. Started work can overrun the deadline, up to the
 * receiver's or storage's timeout. Closing the outbox waits for the pass. Concurrent passes claim different rows.
 */
export function runOnce(outbox: Outbox, options: RunOnceOptions): Promise<RunOnceResult> {
  const core = coreOf(outbox, "deliver what is pending");
  const running = runPass(outbox, core, options);
  trackInBackground(core.background, running);
  return running;
}

/** Looks for missed events and cleans up after removed ones, as a pass does, for callers that deliver by other means. */
export async function sweepOnce(outbox: Outbox, signal: AbortSignal): Promise<void> {
  const core = coreOf(outbox, "finish erasures");
  await missedEventWatchOf(core).afterPass(true, signal);
  await sweepRemovedEvents(core, "all", signal);
}

async function runPass(
  outbox: Outbox,
  core: Core,
  { deadlineMs, concurrency, signal }: RunOnceOptions,
): Promise<RunOnceResult> {
  const beganAt = performance.now();
  // The end of the deadline is reserved for maintenance.
  const startsForMs = deadlineMs - Math.min(5000, deadlineMs / 5);
  const ends = new AbortController();
  const timer = setTimeout(() => ends.abort(), deadlineMs);
  try {
    const counts = await deliverPending(outbox, {
      concurrency,
      deadline: { milliseconds: Math.max(1, startsForMs) },
      ...(signal ? { signal } : {}),
    });
    // `deliverPending` has already announced the receivers and handled orphans.
    const stop = signal ? AbortSignal.any([signal, ends.signal]) : ends.signal;
    await missedEventWatchOf(core).afterPass(true, stop);
    let pruned = 0;
    for (const task of tasksOf(core, "pass", (events) => pruned = events)) await task.run(stop);
    // This scan takes longer the more erased events there are. It comes last, so that it cannot use up the time for
    // pruning, which is what removes them.
    if (sweeperOf(core).hasUnchecked) await sweepRemovedEvents(core, "all", stop);
    const dueMs = await nextDue(core);
    const durations = deliveryStateOf(core).trackDurations();
    return {
      counts: { pending: 0, succeeded: 0, failed: 0, dead: 0, orphaned: 0, ...counts },
      upkeep: { pruned },
      more: dueMs === 0,
      nextDueInSeconds: dueMs === null ? null : dueMs / 1000,
      tooSlow: core.registry.durableKeys.filter((key) => durations.expectedMs(key) > startsForMs),
      tookSeconds: Math.round(performance.now() - beganAt) / 1000,
    };
  } finally {
    clearTimeout(timer);
  }
}

/** Milliseconds until another pass would find work, given the pauses and limits of receivers and their targets. */
async function nextDue(core: Core): Promise<number | null> {
  using pipeline = new DeliveryPipeline(core, { worker: workerName(undefined), concurrency: 1, exhaustive: true });
  const { durableKeys } = core.registry;
  const keys = pipeline.pauses.hasSeenUnrouted ? [...durableKeys, ROUTER_KEY] : durableKeys;
  let dueMs = await pipeline.fetcher.nextDue(keys) ?? Infinity;
  for (const consumer of core.consumers.withoutWorker) dueMs = Math.min(dueMs, await consumer.nextDue() ?? Infinity);
  return dueMs === Infinity ? null : dueMs;
}
