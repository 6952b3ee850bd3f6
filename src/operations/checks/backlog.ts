import type { Core } from "../../core.ts";
import { DEFAULT_LANE } from "../../declaration/lanes.ts";
import { reachedLimits } from "../../delivery/limits/reached_limits.ts";
import { SWEEP_WINDOW, targetedOf } from "../../delivery/fetcher/target_finder.ts";
import type { Instant } from "../../util/instant.ts";
import type { PauseSnapshot } from "../../storage/pauses.ts";
import type { HealthRecord } from "../../storage/records.ts";
import { activeIn, describePause, type Pause, pausedUntilMs, readPauses } from "../pause.ts";
import { describeWait, type LiveRelay, liveRelays } from "../workers.ts";
import { deliveriesAre, type Finding, formatDuration } from "./finding.ts";

/** Far longer than a poll interval. A relay that is merely busy holds claims in the lane. */
const OVERDUE_MS = 60_000;

/** Finds deliveries that are unclaimed, stalled, held, paused or dead. */
export async function backlogFindings(core: Core, now: Instant | undefined): Promise<Finding[]> {
  const health = await core.storage.health(now);
  const pauses = await readPauses(core, now);
  const relays = await liveRelays(core, now);
  return [
    ...await unclaimedFindings(core, now, health, pauses, relays),
    ...relays.flatMap(waitFindings),
    ...activeIn(core, pauses).map(pauseFinding),
    ...health.dead > 0 ? [deadFinding(health)] : [],
  ];
}

/** Pauses have a finding of their own. */
function waitFindings(relay: LiveRelay): Finding[] {
  return relay.waits.filter(({ reason }) => reason !== "paused").map(({ receiverKey, target, reason, forMs }) => {
    const oldest = target && ` (oldest target ${JSON.stringify(target)})`;
    const what = `receiver "${receiverKey}"${oldest} has waited ${formatDuration(forMs)} in relay ${relay.worker}: ` +
      describeWait(reason, relay);
    if (reason !== "stalled") return heldFinding(what);
    const hint =
      "Look for failed claims in the relay's log, and for locked rows; otherwise restart it and report a bug";
    return { id: "W006", level: "warning", what, hint };
  });
}

function heldFinding(what: string): Finding {
  const hint = "If this lasts too long, raise the limit, shorten the handlers' timeout or repair the destination";
  return { id: "W007", level: "info", what, hint };
}

/** Since when the receiver has had a due delivery that is not paused; Infinity if it has none. */
async function claimableSinceMs(
  core: Core,
  key: string,
  firstDueAt: Instant,
  pauses: PauseSnapshot,
  now: Instant | undefined,
): Promise<number> {
  const { targets } = core.storage;
  const since = (at: Instant, target?: string): number =>
    Math.max(Number(at / 1000n), pausedUntilMs(core, pauses, key, target));
  if (!pauses.records.some(({ target }) => target?.receiverKey === key) || !await targets?.isIndexed()) {
    return since(firstDueAt);
  }
  const untargetedAt = await targets!.firstUntargeted(key, now);
  let earliest = untargetedAt === null ? Infinity : since(untargetedAt);
  for (let after: string | null = ""; after !== null;) {
    const step = await targets!.sweep(targetedOf(core, key), after, SWEEP_WINDOW, now);
    earliest = Math.min(earliest, ...step.targets.map(({ availableAt, target }) => since(availableAt, target)));
    after = step.next;
  }
  return earliest;
}

function pauseFinding(pause: Pause): Finding {
  // A target may be a customer's text, and the hint may be pasted into a shell.
  const target = pause.target === undefined ? "" : ` --target='${pause.target.replaceAll("'", `'\\''`)}'`;
  return {
    id: "W004",
    level: "info",
    what: describePause(pause),
    hint: `To end the pause, run \`relay resume --${pause.scope} ${pause.name}${target}\``,
  };
}

function deadFinding({ dead, receivers }: HealthRecord): Finding {
  const counts = receivers.filter((one) => one.dead > 0).map((one) => `"${one.receiverKey}" (${one.dead})`);
  return {
    id: "W005",
    level: "info",
    what: `${deliveriesAre(dead)} dead, for ${counts.join(", ")}`,
    hint: "See the errors with `relay dead`, fix their cause, then run `relay requeue`",
  };
}

/**
 * Finds lanes with overdue deliveries, no claims and no heartbeat, whose relay is probably missing. Ignores ordered
 * receivers, whose deliveries may legitimately wait behind an earlier one, and paused time.
 */
async function unclaimedFindings(
  core: Core,
  now: Instant | undefined,
  health: HealthRecord,
  pauses: PauseSnapshot,
  relays: readonly LiveRelay[],
): Promise<Finding[]> {
  const { registry, storage } = core;
  const laneOf = (key: string) => registry.receivers.get(key)!.policy.lane;
  const served = new Set<string>();
  for (const { receiverKey, claimed } of health.receivers) {
    if (claimed > 0 && registry.durableKeys.includes(receiverKey)) served.add(laneOf(receiverKey));
  }
  const candidates = registry.durableKeys.filter((key) =>
    !registry.orderedKeys.includes(key) && !served.has(laneOf(key)) &&
    !relays.some(({ receivers }) => receivers.includes(key))
  );
  const late: { key: string; ms: number }[] = [];
  for (const [key, { availableAt }] of await storage.firstDue(candidates, now)) {
    const ms = pauses.nowMs - await claimableSinceMs(core, key, availableAt, pauses, now);
    if (ms >= OVERDUE_MS) late.push({ key, ms });
  }
  const limits = await reachedLimits(core, late.map(({ key }) => key), now);
  const limited = [...limits].map(([key, { limit }]) => heldFinding(`receiver "${key}" is limited by ${limit}`));
  const unserved = late.filter(({ key }) => !limits.has(key));
  const findings = [...Map.groupBy(unserved, ({ key }) => laneOf(key))].map(([lane, rows]): Finding => {
    const where = lane === DEFAULT_LANE ? "" : ` that serves lane "${lane}" (--lane ${lane}, or --all-lanes)`;
    return {
      id: "W003",
      level: "warning",
      what: `deliveries have been due for ${
        formatDuration(Math.max(...rows.map(({ ms }) => ms)))
      } without being claimed, for ` +
        rows.map(({ key }) =>
          `"${key}"`
        ).join(", "),
      hint: `Run a relay${where}; if one is running, check its log for an unavailable database or destination`,
    };
  });
  return [...findings, ...limited];
}
