/** Lists an outbox's periodic maintenance tasks, and when each may run. `Upkeep` schedules them. */
import type { Core, OutboxSetup } from "../core.ts";
import { maintainOrderKeys } from "../delivery/fetcher/missing_order_keys.ts";
import { missingPrivileges } from "../operations/monitor/privileges.ts";
import { CleanupPlan, EXPIRY_STEPS } from "../operations/prune/cleanup_plan.ts";
import { prune } from "../operations/prune/prune.ts";
import { PruneCursors, RECHECKED_PAGES } from "../operations/prune/prune_cursors.ts";
import { readPrunePolicy } from "../operations/prune/prune_policy.ts";
import { errorType, logger } from "../util/log.ts";
import { idleAware } from "./idle_aware.ts";
import { checkpointSuccesses } from "../delivery/completer/last_successes.ts";
import { missedEventWatchOf } from "./missed_events.ts";
import { endStalled } from "./stalled_sessions.ts";
import { sweeperOf, sweepRemovedEvents } from "./sweep.ts";
import { Upkeep, type UpkeepTask } from "./upkeep.ts";
import { trackWrite } from "../util/background.ts";
import { stateOf } from "../util/resettable_state.ts";
import { orphanReopenerOf } from "../delivery/orphan_reopener.ts";
import { announcerOf } from "../announcing/announcer.ts";
import type { ResolvedSettings } from "../declaration/settings.ts";

const log = logger(["relay"]);

const MAX_ROUND_MS = 60_000;

/** When an outbox's task may run. */
type Occasion =
  /** Each round of a relay's maintenance loop. */
  | "round"
  /** After a relay's empty claim. The task goes on beside later deliveries, so that neither starves the other. */
  | "idle"
  /** A call of `deliverPending`. */
  | "delivery"
  /** The end of `runOnce`, which ignores intervals because its process may be new each time. */
  | "pass";

/**
 * The time between the rounds of a relay's maintenance loop. Each round announces the relay's receivers, and must come
 * well within `orphanAfter`, or other relays would take those receivers for removed and orphan their rows.
 */
export function roundMsOf(settings: ResolvedSettings): number {
  return Math.min(settings.orphanAfterMs / 3, MAX_ROUND_MS);
}

/** The tasks for one occasion, the slowest last. Announcing is not a task, so that it never waits behind a slow one. */
export function tasksOf(core: Core, occasion: Occasion, onPruned: (events: number) => void = () => {}): UpkeepTask[] {
  const { settings, registry } = core;
  // These tasks should run in every round. With a whole round as their interval, an early timer would skip one.
  const everyMs = roundMsOf(settings) / 2;
  const tasks: (UpkeepTask & { readonly on: readonly Occasion[] })[] = [
    // If this query fails, the next announcement logs the reason.
    { name: "check privileges", on: ["round"], everyMs, run: () => missingPrivileges(core).catch(() => {}) },
    { name: "end stalled sessions", on: ["round", "pass"], everyMs, run: () => endStalled(core) },
    {
      name: "assign ordering keys",
      on: registry.orderedKeys.length > 0 ? ["round"] : [],
      everyMs: MAX_ROUND_MS / 2,
      run: idleAware(core, (isIdle) => maintainOrderKeys(core, isIdle)),
    },
    { name: "check the database", on: ["round"], everyMs, isDelayed: true, run: () => core.databaseCheck.refresh() },
    { name: "record successes", on: ["round", "delivery"], everyMs: 300_000, run: () => checkpointSuccesses(core) },
    {
      name: "clean up",
      on: ["round", "pass"],
      everyMs,
      run: idleAware(core, (isIdle, signal) => sweepRemovedEvents(core, "page", signal, isIdle)),
    },
    {
      name: "look for missed events",
      on: ["round"],
      everyMs,
      isDelayed: true,
      run: idleAware(core, (isIdle, signal) => missedEventWatchOf(core).inRelay(isIdle, signal)),
    },
    {
      name: "prune",
      on: settings.prune ? ["idle", "pass"] : [],
      everyMs: settings.pruneEveryMs,
      isDelayed: true,
      run: idleAware(core, async (isIdle, signal) => onPruned(await pruneExpired(core, isIdle, signal))),
    },
  ];
  return tasks.filter(({ on }) => on.includes(occasion));
}

/** Schedules an outbox's tasks of one occasion, until the signal aborts. */
export function upkeepOf(core: Core, occasion: Occasion, signal: AbortSignal): Upkeep {
  return new Upkeep(tasksOf(core, occasion), core.clock, signal, (name, error) => {
    log.warn(`could not ${name} ({error}); trying again later`, { error: errorType(error) });
  });
}

const createPassUpkeep = (core: Core): Upkeep => upkeepOf(core, "delivery", core.closing);

/** Starts the announcement and the tasks of a process that delivers without a relay, each if due. */
export function startUpkeep(core: Core): void {
  trackWrite(core, announceAndRunUpkeep(core));
}

// One after the other, so that both use one connection, and only one waits out an outage.
async function announceAndRunUpkeep(core: Core): Promise<void> {
  const upkeep = stateOf(core, createPassUpkeep);
  const reopener = orphanReopenerOf(core);
  const result = await announcerOf(core).announceIfDue(
    "delivers",
    (announcement) => reopener.reopenAfter(announcement),
  );
  if (result !== "unreachable") await upkeep.runDue();
}

/** Prunes by the outbox's settings until done or aborted. Returns the number of events. */
async function pruneExpired(
  core: OutboxSetup & Pick<Core, "wake">,
  isIdle: boolean,
  signal: AbortSignal,
): Promise<number> {
  const { policy, declarations } = await readPrunePolicy(core);
  // If the process is idle, nothing has changed since the last recheck.
  await using cursors = new PruneCursors(core, declarations, isIdle ? 0 : RECHECKED_PAGES);
  const plan = new CleanupPlan(core, EXPIRY_STEPS, { retentionMs: policy.retentionMs });
  const totals = { events: 0, deliveries: 0 };
  try {
    await prune(core, {
      policy,
      plan,
      batchRows: core.settings.pruneBatchRows,
      limit: Infinity,
      scan: cursors.scan,
      signal,
      onProgress: ({ done, deliveries }) => Object.assign(totals, { events: done, deliveries }),
    });
    // Searches one page for deliveries without an event, and goes on only while it finds some.
    for (let isFinding = true; isFinding && !signal.aborted;) {
      const { deliveries, next } = await sweeperOf(core).prune(plan, policy);
      totals.deliveries += deliveries;
      isFinding = next !== null && deliveries > 0;
    }
  } catch (error) {
    if (error !== signal.reason) throw error;
  } finally {
    if (totals.events + totals.deliveries > 0) log.info("pruned {events} events with {deliveries} deliveries", totals);
  }
  return totals.events;
}
