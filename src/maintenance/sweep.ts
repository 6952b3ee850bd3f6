/**
 * The periodic task that cleans up after events that were erased, or deleted by hand. It unblocks ordering keys that
 * wait behind a delivery whose event is gone, and finishes incomplete erasures. `RemovedEventSweeper` does the work.
 */
import type { Core } from "../core.ts";
import { CleanupPlan, ERASURE_STEPS } from "../operations/prune/cleanup_plan.ts";
import type { ErasureHost } from "../operations/erase/erasure_run.ts";
import { RemovedEventSweeper } from "../operations/prune/removed_events.ts";
import { stateOf } from "../util/resettable_state.ts";

const createSweeper = (host: ErasureHost): RemovedEventSweeper => new RemovedEventSweeper(host);

/** The sweeper of an outbox or consumer, whose searches continue from one pass to the next. */
export function sweeperOf(host: ErasureHost): RemovedEventSweeper {
  return stateOf(host, createSweeper);
}

/**
 * Cleans up after erased and deleted events. A failure only warns, because deliveries do not depend on it.
 *
 * @param scan `page` in a loop that calls this every minute, and `all` in a single pass
 * @param isIdle whether to look for deleted events of ordered deliveries only if a due delivery is waiting
 */
export async function sweepRemovedEvents(
  host: ErasureHost & Partial<Pick<Core, "registry">>,
  scan: "page" | "all",
  signal: AbortSignal,
  isIdle: boolean = false,
): Promise<void> {
  const sweeper = sweeperOf(host);
  await sweeper.attempt(async () => {
    const plan = new CleanupPlan(host, ERASURE_STEPS);
    const ordered = host.registry?.orderedKeys ?? [];
    if (ordered.length > 0 && (!isIdle || (await host.storage.firstDue(ordered, host.clock.now())).size > 0)) {
      await sweeper.unblockKeys(plan);
    }
    await sweeper.finishErasures(plan, scan, signal);
  }, signal);
}
