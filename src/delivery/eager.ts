import type { Core } from "../core.ts";
import type { ClaimedDelivery } from "../storage/records.ts";
import { workerName } from "../util/worker_name.ts";
import type { ClaimResult } from "./fetcher/fetcher.ts";
import { receiversOf } from "./lanes.ts";
import { DeliveryPipeline } from "./pipeline.ts";
import { clampedConcurrency } from "./concurrency.ts";
import { deliveryStateOf } from "./state.ts";

/** The firing code is waiting, so an outcome that cannot be recorded by then is left to the relay. */
const SETTLE_TIMEOUT_MS = 5_000;
/** How long claimed rows wait for a slot before a relay may take them. */
const SLOT_WAIT_TIMEOUT_MS = 1_000;
/** A delivery that has been due this long is a backlog, not one that another eager call is about to claim. */
const BACKLOG_MS = 1_000;
/** How long a relay counts as running after its heartbeat. */
const RELAY_ALIVE_MS = 20_000;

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
    await core.databaseCheck.requireOnce();
  }
  // Lowered first, or every commit would log the warning.
  const concurrency = Math.min(core.settings.concurrency, core.storage.capabilities.maxConcurrency);
  // Rows that fit their limits make way for others only if a relay will deliver them.
  const mayYield = await hasRelayForLimited(core, receiverKeys);
  const pipeline = new DeliveryPipeline(core, {
    worker: workerName("eager"),
    concurrency: clampedConcurrency(core.storage, concurrency),
    settleTimeoutMs: SETTLE_TIMEOUT_MS,
    reservesForTargets: mayYield && core.settings.reservedSlots !== 0,
  });
  const claim = await pipeline.claimOnly(await withoutBacklog(core, receiverKeys), { eventIds });
  for (const key of mayYield ? claim.atLimit : claim.overLimit) watchBacklog(core, key);
  return async () => {
    using running = pipeline;
    await deliver(running, claim);
  };
}

/** Releases rows that wait behind slow handlers, and claims those that no relay took as slots become free. */
async function deliver(pipeline: DeliveryPipeline, claim: ClaimResult): Promise<void> {
  const { admission, scheduler, completer: { batcher } } = pipeline;
  const released: ClaimedDelivery[] = [];
  const signal = batcher.failed;
  await pipeline.submit(claim, {
    signal,
    slotWaitTimeoutMs: SLOT_WAIT_TIMEOUT_MS,
    onSlotWaitTimeout: (row) => released.push(row),
  });
  try {
    for (const [key, rows] of Map.groupBy(released, ({ receiverKey }) => receiverKey)) {
      const state = admission.stateOf(key);
      while (rows.length > 0) {
        await scheduler.waitUntil(() => state.available > 0, signal);
        if (signal.aborted) break;
        const deliveryIds = rows.splice(0, state.available).map(({ fence }) => fence.id);
        await pipeline.submit(await pipeline.claimOnly([key], { deliveryIds }), { signal });
      }
    }
  } finally {
    await pipeline.idle();
  }
  if (batcher.firstRejection) throw batcher.firstRejection;
}

/** Whether any of the receivers has limits, and a running relay serves each that does. */
async function hasRelayForLimited(core: Core, keys: readonly string[]): Promise<boolean> {
  const { registry, clock, storage } = core;
  const { relayedUntil } = deliveryStateOf(core);
  const limited = keys.filter((key) => registry.receivers.get(key)!.policy.limits);
  const isRelayed = (): boolean => limited.every((key) => (relayedUntil.get(key) ?? 0) > clock.monotonic());
  if (isRelayed()) return limited.length > 0;
  for (const { report, ageMs } of await storage.heartbeats.read(clock.now()) ?? []) {
    const until = clock.monotonic() - ageMs + RELAY_ALIVE_MS;
    const { receivers = [], lanes = [], receiverCount = 0 } = JSON.parse(report);
    // A long list of receivers is cut.
    const served: readonly string[] = receivers.length < receiverCount ? receiversOf(core, lanes) : receivers;
    for (const key of served) relayedUntil.set(key, Math.max(until, relayedUntil.get(key) ?? 0));
  }
  return isRelayed();
}

/** Called when a limit is reached. Older deliveries may be waiting for it, and later ones must not keep taking it. */
function watchBacklog(core: Core, key: string): void {
  const { registry, clock } = core;
  const delivery = deliveryStateOf(core);
  const { limits } = registry.receivers.get(key)!.policy;
  const periodMs = Math.max(BACKLOG_MS, limits?.rate?.perMs ?? 0, limits?.perTarget?.rate?.perMs ?? 0);
  delivery.eagerBacklogUntil.set(key, clock.monotonic() + BACKLOG_MS + periodMs);
}

/** Omits receivers that recently reached a limit and still have a backlog, which constant firing would starve. */
async function withoutBacklog(core: Core, keys: readonly string[]): Promise<readonly string[]> {
  const { clock, storage } = core;
  const { eagerBacklogUntil } = deliveryStateOf(core);
  const watched = keys.filter((key) => (eagerBacklogUntil.get(key) ?? -Infinity) > clock.monotonic());
  if (watched.length === 0) return keys;
  // Clock skew only shifts the threshold.
  const before = (clock.now() ?? BigInt(Date.now()) * 1000n) - BigInt(BACKLOG_MS) * 1000n;
  const backlogs = await storage.firstDue(watched, before, true);
  for (const key of backlogs.keys()) watchBacklog(core, key);
  return keys.filter((key) => !backlogs.has(key));
}
