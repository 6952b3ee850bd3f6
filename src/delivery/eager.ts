/**
 * Eager delivery: the process that fired an event delivers it right after the commit, without waiting for a relay. It
 * is only a shortcut, so any row that it skips stays owed.
 *
 * Eager rows are claimed by event id, ahead of the queue. If a receiver has a rate or concurrency limit, a steady
 * stream of new events could use all of it and starve older rows. So after a receiver hits a limit, eager delivery
 * checks it for a backlog of older rows, and skips it while there is one.
 */
import type { Core, OutboxSetup } from "../core.ts";
import type { ClaimedDelivery } from "../storage/contract/records.ts";
import { trackInBackground } from "../util/background.ts";
import { workerName } from "../util/worker_name.ts";
import type { ClaimResult } from "./fetcher/fetcher.ts";
import { receiversOf } from "./lanes.ts";
import { DeliveryPipeline } from "./pipeline.ts";
import { clampedConcurrency } from "./concurrency.ts";
import { deliveryStateOf } from "./state.ts";
import { orphanReopenerOf } from "./orphan_reopener.ts";
import { heartbeatQueries } from "../storage/sql/queries/heartbeats.ts";

/** The firing code is waiting, so an outcome that cannot be recorded by then is left to the relay. */
const SETTLE_TIMEOUT_MS = 5_000;
/** How long claimed rows wait for a slot before a relay may take them. */
const SLOT_WAIT_TIMEOUT_MS = 1_000;
/** A delivery that has been due this long is a backlog, not one that another eager call is about to claim. */
const BACKLOG_MS = 1_000;
/** How long a relay counts as running after its heartbeat. */
const RELAY_ALIVE_MS = 20_000;

/** Reads the pauses on another connection while the transaction commits, which saves the claim a round trip. */
export function prepareEager(core: OutboxSetup & Pick<Core, "observers" | "background">): void {
  // The transaction may hold the database's only connection.
  if (core.storage.capabilities.singleWriter) return;
  const reading = deliveryStateOf(core).pauses.refreshForClaim();
  if (reading !== undefined) trackInBackground(core.background, reading);
}

/**
 * Claims the rows just committed for eager receivers, and returns a function that delivers them. The claims are
 * ordinary leases, so the relay takes over after a failure or a crash.
 */
export async function claimEager(
  core: Core,
  eventIds: readonly string[],
  receiverKeys: readonly string[],
): Promise<() => Promise<void>> {
  // The check finds a lagging id sequence, which breaks order. It also finds rows that are hidden from this role, but
  // those are simply left to the relay, so unordered receivers need not wait for it.
  if (receiverKeys.some((key) => core.registry.orderedKeys.includes(key))) {
    await core.databaseCheck.requireOnce();
    await orphanReopenerOf(core).beforeClaim();
  }
  // Lowered here, or `clampedConcurrency` would log its warning after every commit.
  const concurrency = Math.min(core.settings.concurrency, core.storage.capabilities.maxConcurrency);
  // With a relay to deliver the skipped rows, backlog checks begin as soon as a limit is reached. Without one, they
  // begin only once a row has exceeded a limit.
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
async function hasRelayForLimited(
  core: OutboxSetup & Pick<Core, "observers">,
  keys: readonly string[],
): Promise<boolean> {
  const { registry, clock, storage } = core;
  const { relayedUntil } = deliveryStateOf(core);
  const limited = keys.filter((key) => registry.receivers.get(key)!.policy.limits);
  const isRelayed = (): boolean => limited.every((key) => (relayedUntil.get(key) ?? 0) > clock.monotonic());
  if (isRelayed()) return limited.length > 0;
  for (const { report, ageMs } of await storage.queries(heartbeatQueries).read(clock.now()) ?? []) {
    const until = clock.monotonic() - ageMs + RELAY_ALIVE_MS;
    const { receivers = [], lanes = [], receiverCount = 0 } = JSON.parse(report);
    // A heartbeat truncates a long list of receivers. The relay's lanes then show which ones it serves.
    const served: readonly string[] = receivers.length < receiverCount ? receiversOf(registry, lanes) : receivers;
    for (const key of served) relayedUntil.set(key, Math.max(until, relayedUntil.get(key) ?? 0));
  }
  return isRelayed();
}

/** Makes `withoutBacklog` check the receiver for a little longer than one period of its rate limit. */
function watchBacklog(core: OutboxSetup & Pick<Core, "observers">, key: string): void {
  const { registry, clock } = core;
  const delivery = deliveryStateOf(core);
  const { limits } = registry.receivers.get(key)!.policy;
  const periodMs = Math.max(BACKLOG_MS, limits?.rate?.perMs ?? 0, limits?.perTarget?.rate?.perMs ?? 0);
  delivery.eagerBacklogUntil.set(key, clock.monotonic() + BACKLOG_MS + periodMs);
}

/** Omits receivers that recently reached a limit and still have a backlog, which constant firing would starve. */
async function withoutBacklog(
  core: OutboxSetup & Pick<Core, "observers">,
  keys: readonly string[],
): Promise<readonly string[]> {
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
