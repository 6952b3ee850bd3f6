import type { Core } from "../core.ts";
import { type LaneSelection, servesOrphans } from "../delivery/lanes.ts";
import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import { missingRights } from "../operations/monitor/privileges.ts";
import { ErrorBackoff } from "../util/error_backoff.ts";
import type { LoopWatchdog } from "../util/liveness.ts";
import { roundMsOf, upkeepOf } from "./tasks.ts";

/** Options of {@linkcode runMaintenance}. */
export interface RunMaintenanceOptions {
  readonly signal: AbortSignal;
  readonly batchSize: number;
  readonly lane: LaneSelection;
}

/** The relay's second loop: announces its receivers, starts upkeep tasks, and orphans the rows of unlisted receivers. */
export async function runMaintenance(
  core: Core,
  pipeline: DeliveryPipeline,
  { signal, batchSize, lane }: RunMaintenanceOptions,
  watchdog: LoopWatchdog,
): Promise<void> {
  const roundMs = roundMsOf(core);
  const backoff = new ErrorBackoff(core.settings.pollMs);
  await using upkeep = upkeepOf(core, "round", signal);
  while (!signal.aborted) {
    let waitMs = roundMs;
    watchdog.tick();
    try {
      await core.announce();
      // A late announcement restarts the grace period of orphans, so waits neither for tasks nor long for slots.
      void upkeep.runDue();
      watchdog.extend();
      const orphans = servesOrphans(lane) ? await pipeline.fetcher.fetchOrphans(batchSize) : undefined;
      const ended = orphans?.rows.length && await pipeline.submit(orphans, { signal, slotWaitTimeoutMs: roundMs / 2 });
      backoff.recordSuccess();
      if (ended === batchSize) continue;
    } catch (error) {
      waitMs = backoff.recordFailure("look for orphans", error);
      watchdog.extend();
      // Logs the privilege, if one is missing.
      await missingRights(core).catch(() => {});
    }
    watchdog.tick(waitMs);
    await core.clock.sleep(waitMs, signal);
  }
}
