import type { Core } from "../core.ts";
import { type LaneSelection, servesOrphans } from "../delivery/lanes.ts";
import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import { missingPrivileges } from "../operations/monitor/privileges.ts";
import { realSleep } from "../util/clock.ts";
import { ErrorBackoff } from "../util/error_backoff.ts";
import type { LoopWatchdog } from "../util/liveness.ts";
import { roundMsOf, upkeepOf } from "./tasks.ts";
import { announcerOf } from "../announcing/announcer.ts";
import { trackInBackground } from "../util/background.ts";
import { orphanReopenerOf } from "../delivery/orphan_reopener.ts";

/** How often a waiting round checks whether the writing of outcomes has caught up. */
const BACKPRESSURE_POLL_MS = 50;

/** Options of {@linkcode runMaintenance}. */
export interface RunMaintenanceOptions {
  readonly signal: AbortSignal;
  readonly batchSize: number;
  readonly lane: LaneSelection;
}

/**
 * The loop that a relay runs beside its claim loop, at least once a minute. Each round announces which receivers this
 * process lists, starts the periodic tasks of `tasks.ts`, and claims the rows of receivers that no process lists any
 * more. The pipeline marks those as orphaned.
 */
export async function runMaintenance(
  core: Core,
  pipeline: DeliveryPipeline,
  { signal, batchSize, lane }: RunMaintenanceOptions,
  watchdog: LoopWatchdog,
): Promise<void> {
  const { batcher } = pipeline.completer;
  const roundMs = roundMsOf(core.settings);
  const backoff = new ErrorBackoff(core.settings.pollMs);
  await using upkeep = upkeepOf(core, "round", signal);
  while (!signal.aborted) {
    let waitMs = roundMs;
    watchdog.tick();
    try {
      await announceForRelay(core);
      // If the next announcement came late, this process would have to wait `orphanAfter` again before it may orphan
      // rows. So the round does not await the tasks, and waits only briefly for slots.
      void upkeep.runDue();
      watchdog.extend();
      if (servesOrphans(lane) && batcher.isBehind) {
        // More orphans would pile up unrecorded. The wait ends in time for the next announcement.
        const until = core.clock.monotonic() + roundMs;
        watchdog.tick(roundMs);
        while (batcher.isBehind && core.clock.monotonic() < until && !signal.aborted) {
          await realSleep(BACKPRESSURE_POLL_MS, signal);
        }
        continue;
      }
      const orphans = servesOrphans(lane) ? await pipeline.fetcher.fetchOrphans(batchSize) : undefined;
      const ended = orphans?.rows.length && await pipeline.submit(orphans, { signal, slotWaitTimeoutMs: roundMs / 2 });
      backoff.recordSuccess();
      // A full batch suggests that more orphans are waiting.
      if (ended === batchSize) continue;
    } catch (error) {
      waitMs = backoff.recordFailure("look for orphans", error);
      watchdog.extend();
      // Logs the privilege, if one is missing.
      await missingPrivileges(core).catch(() => {});
    }
    watchdog.tick(waitMs);
    await core.clock.sleep(waitMs, signal);
  }
}

/** Announces the relay's receivers. Then, in the background, reopens their orphans and declares if that is due. */
export async function announceForRelay(core: Core): Promise<void> {
  const announcer = announcerOf(core);
  const announcement = announcer.announce("delivers");
  trackInBackground(core.background, orphanReopenerOf(core).reopenAfter(announcement));
  const declaration = announcer.declareIfDue(announcement, "delivers");
  if (declaration !== undefined) trackInBackground(core.background, declaration);
  await announcement;
}
