import type { Core } from "../core.ts";
import { workerName } from "../util/worker_name.ts";
import { DeliveryPipeline } from "./pipeline.ts";
import { clampedConcurrency } from "./scheduler/slot_pool.ts";

/** The firing code is waiting, so an outcome that cannot be recorded by then is left to the relay. */
const SETTLE_TIMEOUT_MS = 5_000;

/**
 * Claims the rows just committed for eager receivers, and returns a function that delivers them. The claims are ordinary
 * leases, so the relay takes over after a failure or a crash.
 */
export async function claimEager(
  core: Core,
  eventIds: readonly string[],
  receiverKeys: readonly string[],
): Promise<() => Promise<void>> {
  // Only order is at risk here: rows that this role cannot see are left to the relay.
  if (receiverKeys.some((key) => core.registry.orderedKeys.includes(key))) {
    await core.delivery.databaseCheck.requireOnce();
  }
  // Lowered first, or every commit would log the warning.
  const concurrency = Math.min(core.settings.concurrency, core.storage.capabilities.maxConcurrency);
  const pipeline = new DeliveryPipeline(core, {
    worker: workerName("eager"),
    concurrency: clampedConcurrency(core.storage, concurrency),
    settleTimeoutMs: SETTLE_TIMEOUT_MS,
  });
  const claim = await pipeline.fetcher.fetchOnly(receiverKeys, { eventIds });
  return async () => {
    using running = pipeline;
    await running.deliver(claim);
  };
}
