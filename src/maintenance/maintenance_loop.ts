import type { Core } from "../core.ts";
import { assignOrderKeys } from "../delivery/fetcher/ordered_claims.ts";
import { type LaneSelection, servesOrphans } from "../delivery/lanes.ts";
import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import { missingRights } from "../operations/privileges.ts";
import { RemovedEventSweeper } from "../operations/removed_events.ts";
import { trackInBackground } from "../util/background.ts";
import { ErrorBackoff } from "../util/error_backoff.ts";
import type { LoopHeartbeat } from "../util/liveness.ts";
import { errorType, logger } from "../util/log.ts";
import { completesWithin } from "../util/timeout.ts";
import { STOP_TIMEOUT_MS } from "./pruner.ts";
import { endStalled } from "./stalled_sessions.ts";
import { deliveryStateOf } from "../delivery/state.ts";

const log = logger(["relay"]);

const MAX_INTERVAL_MS = 60_000;

/** Options of {@linkcode runMaintenance}. */
export interface RunMaintenanceOptions {
  readonly signal: AbortSignal;
  readonly batchSize: number;
  readonly lane: LaneSelection;
}

/**
 * The relay's second loop: announces this process's receivers, repeats the database check, ends stalled sessions,
 * assigns missing ordering keys, marks rows of unlisted receivers as orphaned, and cleans up after removed events.
 */
export async function runMaintenance(
  core: Core,
  pipeline: DeliveryPipeline,
  { signal, batchSize, lane }: RunMaintenanceOptions,
  heartbeat: LoopHeartbeat,
): Promise<void> {
  // If an announcement grew as old as `orphanAfter`, another relay would orphan this one's rows.
  const intervalMs = Math.min(core.settings.orphanAfterMs / 3, MAX_INTERVAL_MS);
  const backoff = new ErrorBackoff(core.settings.pollMs);
  const sweeper = new RemovedEventSweeper(core);
  let sweeping: Promise<void> | undefined;
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    let waitMs = intervalMs;
    heartbeat.tick();
    // If this query fails, the next one logs the reason.
    await missingRights(core).catch(() => {});
    try {
      await core.announce();
      core.recordLastSuccessesIfDue();
      // Not awaited: a late announcement restarts the grace period of orphans.
      if (!isFirst) trackInBackground(core.background, deliveryStateOf(core).databaseCheck.refresh());
      await endStalled(core);
      await assignOrderKeys(core);
      const orphans = servesOrphans(lane) ? await pipeline.fetcher.fetchOrphans(batchSize) : undefined;
      // Waiting for slots must not delay the next announcement.
      const ended = orphans?.rows.length &&
        await pipeline.submit(orphans, { signal, slotWaitTimeoutMs: intervalMs / 2 });
      backoff.over();
      if (ended === batchSize) continue;
      // Not awaited either: it may wait for locks.
      if (!signal.aborted) sweeping ??= sweep(core, sweeper).finally(() => sweeping = undefined);
    } catch (error) {
      waitMs = backoff.failed("look for orphans", error);
    }
    heartbeat.tick(waitMs);
    await core.clock.sleep(waitMs, signal);
  }
  if (sweeping) await completesWithin(sweeping, STOP_TIMEOUT_MS);
}

/** A failure only warns, because deliveries do not depend on it. */
async function sweep(core: Core, sweeper: RemovedEventSweeper): Promise<void> {
  try {
    if (core.registry.orderedKeys.length > 0) await sweeper.unblockKeys();
    await sweeper.finishErasures();
  } catch (error) {
    log.warn("could not clean up after erased or deleted events ({error})", { error: errorType(error) });
  }
}
