import type { OutboxSetup } from "../../core.ts";
import type { PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import { type HealthRecord, monitorQueries } from "../monitor/queries.ts";
import { owedCommand } from "../../util/command_line.ts";
import { dateOf } from "../../util/instant.ts";
import type { LiveRelay } from "../monitor/workers.ts";
import { pausedUntilMs } from "../pause.ts";
import { type DeferredBacklog, deferredBacklogs, type OldestOwed, reportsOutage } from "../summaries/deferrals.ts";
import { countOf, deliveriesAre, type Finding, formatDuration } from "./finding.ts";
import { maskTargets } from "../inspect/masks.ts";
import type { Backend } from "../../storage/contract/backend.ts";

const MAX_NAMED_TARGETS = 5;
/** Shorter backlogs are common after a passing error, and clear by themselves. */
const FAILING_AFTER_MS = 5 * 60_000;

/** Finds the receivers that are behind because their deliveries are deferred or keep failing. */
export async function retryFindings(
  core: OutboxSetup,
  { receivers }: HealthRecord,
  relays: readonly LiveRelay[],
  pauses: PauseSnapshot,
): Promise<Finding[]> {
  const backlogs = receivers.flatMap(({ receiverKey, oldestOwedSince }) =>
    oldestOwedSince === null ? [] : [{ receiverKey, sinceMs: dateOf(oldestOwedSince).getTime() }]
  );
  const deferred = await deferredBacklogs(core, backlogs, relays, pauses);
  const unexplained = backlogs.filter(({ receiverKey, sinceMs }) =>
    pauses.nowMs - sinceMs >= FAILING_AFTER_MS &&
    !deferred.some((backlog) => backlog.receiverKey === receiverKey) &&
    !relays.some((relay) => reportsOutage(relay, receiverKey)) &&
    pausedUntilMs(core.registry, pauses, receiverKey) <= pauses.nowMs
  );
  return [
    ...await Array.fromAsync(deferred, (backlog) => deferralFinding(core, backlog)),
    ...await failureFindings(core.storage, unexplained, pauses.nowMs),
  ];
}

/** A failing delivery is retried for hours before it is dead, and no other finding shows it until then. */
async function failureFindings(storage: Backend, backlogs: readonly OldestOwed[], nowMs: number): Promise<Finding[]> {
  if (backlogs.length === 0) return [];
  const failing = await storage.queries(monitorQueries).failing();
  return backlogs.filter(({ receiverKey }) => failing.has(receiverKey)).map(({ receiverKey, sinceMs }) => {
    const own = ["--receiver", receiverKey] as const;
    return {
      id: "W016",
      level: "info",
      what: `receiver "${receiverKey}" is ${formatDuration(nowMs - sinceMs)} behind, and ` +
        `${deliveriesAre(failing.get(receiverKey)!)} waiting for a retry`,
      hint: `See the errors with \`${owedCommand("failed", own)}\`, and fix their cause. The deliveries are retried ` +
        `automatically; to skip their backoff, run \`${owedCommand("retry", own)}\``,
    };
  });
}

async function deferralFinding(
  core: OutboxSetup,
  { receiverKey, targets, waitedMs, cause }: DeferredBacklog,
): Promise<Finding> {
  const shown = await maskTargets(core, targets.slice(0, MAX_NAMED_TARGETS).map((target) => ({ receiverKey, target })));
  const hasTargets = targets.length > 0;
  const command = owedCommand(hasTargets ? "targets" : "failed", ["--receiver", receiverKey]);
  return {
    id: "W015",
    level: "info",
    what:
      `deliveries of receiver "${receiverKey}" are being deferred${
        hasTargets ? ` for ${listOf(shown, targets.length)}` : ""
      }, ` +
      `and the oldest has waited ${formatDuration(waitedMs)}: ${cause}`,
    hint: `See the errors with \`${command}\`. The deliveries are retried automatically; if the backlog keeps ` +
      "growing, repair the destination or have its limit raised",
  };
}

function listOf(targets: readonly string[], count: number): string {
  // `requote` recognises a target by the word before it.
  const named = targets.map((target) => `target ${JSON.stringify(target)}`).join(", ");
  const others = count - targets.length;
  return others > 0 ? `${named} and ${countOf(others, "other target")}` : named;
}
