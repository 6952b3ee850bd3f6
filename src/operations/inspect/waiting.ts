import type { Core } from "../../core.ts";
import { receiversOf } from "../../delivery/lanes.ts";
import { reachedLimits } from "../../delivery/limits/reached_limits.ts";
import { indexByTarget } from "../../delivery/pauses/periods.ts";
import type { Mask } from "../../retry/private_values.ts";
import { pauseQueries, type PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import type { DeliveryRecord, EventRecord } from "../../storage/contract/records.ts";
import { dateOf, type Instant } from "../../util/instant.ts";
import { limitedTargets } from "./due_targets.ts";
import { maskOfEvent, maskTarget } from "./masks.ts";
import { activeIn, affects, describePause, pausedUntilMs } from "../pause.ts";
import { describeWait, type LiveRelay, liveRelays, suspendedUntil } from "../monitor/workers.ts";
import { shellWord } from "../../util/command_line.ts";
import { otherReleaseNeeded } from "./other_release.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { waitingQueries } from "./waiting_queries.ts";
import { monitorQueries } from "../monitor/queries.ts";
import { successQueries } from "../../storage/sql/queries/successes.ts";
import type { Registry } from "../../declaration/registry.ts";

/** A lane counts as unserved after this long without activity, or three polls if that is longer. */
const UNSERVED_AFTER_MS = 5_000;

/** Why an owed delivery is not running. If several reasons apply, this is the first in the order of `reason`. */
export interface Waiting {
  /**
   * The kind of reason. `undeclared` means that this outbox does not list the receiver, so it cannot tell more, or that
   * the event needs another release, as after a rollback. The latter comes before `backingOff` and `behindKey`.
   */
  readonly reason:
    | "paused"
    | "scheduled"
    | "backingOff"
    | "behindKey"
    | "undeclared"
    | "limited"
    | "unserved"
    | "queued";
  /** An explanation for people. */
  readonly message: string;
  /** When this reason ends, if that is known. */
  readonly until?: Date;
  /** For `behindKey`, the id of the delivery that it waits for. */
  readonly behind?: string;
}

/** The facts that all deliveries of one receiver share. */
interface ReceiverActivity {
  readonly limited: Waiting | undefined;
  /** When its lane last had a claim or a success, in milliseconds since 1970. */
  readonly laneActiveAtMs: number;
}

/**
 * Explains why deliveries wait, by delivery id. Omits those that are settled or claimed.
 *
 * @param event the rows' event, unless it was deleted
 */
export async function explainWaiting(
  core: Core,
  rows: readonly DeliveryRecord[],
  now: Instant | undefined,
  event?: EventRecord,
): Promise<Map<string, Waiting>> {
  const explained = new Map<string, Waiting>();
  const waiting = rows.filter(({ status }) => status === "pending" || status === "failed");
  if (waiting.length === 0) return explained;
  const { records, nowMs } = await core.storage.queries(pauseQueries).read(now);
  const recordsOf = indexByTarget(records);
  const relays = await liveRelays(core.storage, now);
  const mask = await maskOfEvent(core, event);
  for (const [key, own] of Map.groupBy(waiting, ({ receiverKey }) => receiverKey)) {
    let activity: ReceiverActivity | undefined;
    const limited = await limitedTargets(core, key, own.map(({ target }) => target), now);
    const mismatch = event && otherReleaseNeeded(core.registry, relays, key, event);
    for (const row of own) {
      const pauses = { records: recordsOf(row.target), nowMs };
      let reason = paused(core.registry, row, pauses, mask) ?? forOtherRelease(row, mismatch, nowMs) ??
        notDue(row, nowMs) ??
        await behindKey(core, row) ?? undeclared(core.registry, key);
      if (reason === undefined) {
        activity ??= await readActivity(core, key, now, nowMs);
        if (limited.has(row.target)) reason = { reason: "limited", message: "limited by perTarget" };
        reason = activity.limited ?? reason ?? reportedBy(relays, row, pauses.nowMs) ??
          unclaimed(core, row, pauses, activity.laneActiveAtMs);
      }
      explained.set(row.id, reason);
    }
  }
  return explained;
}

function paused(
  registry: Registry,
  { id, eventId, receiverKey, target, availableAt }: DeliveryRecord,
  snapshot: PauseSnapshot,
  mask: Mask,
): Waiting | undefined {
  const pauses = activeIn(registry, snapshot).filter((pause) => affects(pause, receiverKey, target));
  const untilMs = pausedUntilMs(registry, snapshot, receiverKey, target);
  if (pauses.length === 0 || untilMs <= dateOf(availableAt).getTime()) return undefined;
  const shown = maskTarget(mask, { id, eventId, target });
  const message = pauses.map((pause) => describePause(pause.target ? { ...pause, target: shown } : pause)).join("; ");
  return { reason: "paused", message, ...untilMs < Infinity && { until: new Date(untilMs) } };
}

function forOtherRelease({ dueAt }: DeliveryRecord, mismatch: string | undefined, nowMs: number): Waiting | undefined {
  if (mismatch === undefined || (dueAt !== null && dateOf(dueAt).getTime() > nowMs)) return undefined;
  const message = `needs another release: ${mismatch}. Without one, it is dead after orphanAfter`;
  return { reason: "undeclared", message };
}

function notDue({ status, availableAt, dueAt, claimedAt }: DeliveryRecord, nowMs: number): Waiting | undefined {
  const until = dateOf(availableAt);
  if (until.getTime() <= nowMs) return undefined;
  const time = until.toISOString();
  if (status === "failed") return { reason: "backingOff", message: `backing off until ${time}`, until };
  const isPostponed = claimedAt !== null && dueAt !== availableAt;
  const message = isPostponed ? `postponed until ${time} by a worker that could not run it` : `scheduled for ${time}`;
  return { reason: "scheduled", message, until };
}

async function behindKey(
  { registry, storage }: Pick<Core, "storage" | "registry">,
  row: DeliveryRecord,
): Promise<Waiting | undefined> {
  const policy = registry.receivers.get(row.receiverKey)?.policy;
  // Which earlier events the router waits for depends on the relay.
  if ((policy && !policy.ordered) || row.receiverKey === ROUTER_KEY) return undefined;
  const ahead = await storage.queries(waitingQueries).predecessor(row.id, policy?.onDead === "block");
  if (!ahead) return undefined;
  const message = ahead.isDead
    ? `its key is blocked by dead delivery ${ahead.id}; requeue that, or unblock the key`
    : `behind delivery ${ahead.id}, which has the same key`;
  return { reason: "behindKey", message, behind: ahead.id };
}

function undeclared(registry: Registry, key: string): Waiting | undefined {
  if (registry.durableKeys.includes(key)) return undefined;
  if (key === ROUTER_KEY) return { reason: "queued", message: "to be routed by a relay that declares its event" };
  const message = "due, but its receiver is not listed here; use the application that lists it to see more";
  return { reason: "undeclared", message };
}

async function readActivity(
  core: Core,
  key: string,
  now: Instant | undefined,
  nowMs: number,
): Promise<ReceiverActivity> {
  const { registry, storage } = core;
  const lane = receiversOf(registry, registry.receivers.get(key)!.policy.lane);
  const claimed = await storage.queries(monitorQueries).claimed(lane, now);
  const limited = await reachedLimit(core, key, claimed.get(key) ?? 0, now, nowMs);
  if (limited || claimed.values().some((count) => count > 0)) return { limited, laneActiveAtMs: nowMs };
  const { successes } = await storage.queries(successQueries).lastSuccesses(lane, now);
  return { limited, laneActiveAtMs: Math.max(...successes.map(({ succeededAt }) => dateOf(succeededAt).getTime())) };
}

async function reachedLimit(
  core: Core,
  key: string,
  claimed: number,
  now: Instant | undefined,
  nowMs: number,
): Promise<Waiting | undefined> {
  const { limits } = core.registry.receivers.get(key)!.policy;
  if (!limits) return undefined;
  const reached = (await reachedLimits(core, [key], now)).get(key);
  if (reached?.limit === "rateLimit") {
    const message = `limited by rateLimit (${limits.rate!.max} per ${limits.rate!.perMs / 1000} s)`;
    return { reason: "limited", message, until: new Date(nowMs + reached.waitMs) };
  }
  // Another process's use of `concurrency` shows only in its claims.
  const limit = reached?.limit ?? (claimed >= (limits.concurrency ?? Infinity) ? "concurrency" : undefined);
  return limit && { reason: "limited", message: `limited by ${limit} (${limits[limit]})` };
}

/** The explanation of the live relays that serve the delivery's receiver, if there are any. */
function reportedBy(relays: readonly LiveRelay[], row: DeliveryRecord, nowMs: number): Waiting | undefined {
  const { receiverKey, target } = row;
  const serving = relays.filter(({ receivers }) => receivers.includes(receiverKey));
  for (const relay of serving) {
    const isOwn = (one: { receiverKey: string; target: string }): boolean =>
      one.receiverKey === receiverKey && one.target === target;
    const wait = relay.waits.find(isOwn);
    const reason = relay.suspended.includes(receiverKey)
      ? "suspended"
      : relay.heldTargets.find(isOwn)?.hold ?? wait?.reason;
    // Ignore a pause in a relay's report. The caller has checked the stored pauses, which are more recent.
    if (reason === undefined || reason === "paused") continue;
    const outage = reason === "suspended" && relay.outages?.find(({ name }) => name === receiverKey);
    const why = describeWait(wait?.reason === reason ? wait : { reason }, relay);
    const message = `${why}${outage ? `: ${outage.cause}` : ""} (relay ${relay.worker})`;
    const until = suspendedUntil([relay], row, nowMs);
    return { reason: reason === "targetLimit" ? "limited" : "queued", message, ...until && { until } };
  }
  if (serving[0] && serving.every(({ databaseError }) => databaseError)) {
    const { worker, databaseError } = serving[0];
    return { reason: "queued", message: `relay ${worker} is waiting for the database: ${databaseError}` };
  }
  return serving[0] && { reason: "queued", message: `queued for a running relay, such as ${serving[0].worker}` };
}

// Explains a due delivery that no relay's heartbeat covers. Recent claims and successes decide whether its lane is
// served, because scheduled `deliverPending` calls write no heartbeat.
function unclaimed(
  core: Pick<Core, "registry" | "settings">,
  row: DeliveryRecord,
  pauses: PauseSnapshot,
  laneActiveAtMs: number,
): Waiting {
  const { lane } = core.registry.receivers.get(row.receiverKey)!.policy;
  const claimableAtMs = Math.max(
    dateOf(row.leasedUntil ?? row.availableAt).getTime(),
    pausedUntilMs(core.registry, pauses, row.receiverKey, row.target),
  );
  const idleMs = pauses.nowMs - Math.max(claimableAtMs, laneActiveAtMs);
  if (idleMs < Math.max(UNSERVED_AFTER_MS, 3 * core.settings.pollMs)) {
    return { reason: "queued", message: `queued for a relay that serves lane "${lane}"` };
  }
  const message = `no relay is serving lane "${lane}"; run one with --lane ${shellWord(lane)}. If one is running, ` +
    "its log shows whether it is busy or waiting for a destination. " +
    "If a scheduled job delivers instead, this is expected until its next run";
  return { reason: "unserved", message };
}
