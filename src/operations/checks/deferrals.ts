import type { Core } from "../../core.ts";
import type { PauseSnapshot } from "../../storage/contract/pauses.ts";
import type { HealthRecord } from "../../storage/contract/records.ts";
import { owedCommand } from "../../util/command_line.ts";
import { dateOf } from "../../util/instant.ts";
import type { LiveRelay } from "../monitor/workers.ts";
import { type DeferredBacklog, deferredBacklogs } from "../summaries/deferrals.ts";
import { countOf, type Finding, formatDuration } from "./finding.ts";

const MAX_NAMED_TARGETS = 5;

/** Finds the receivers that are behind because a destination defers their deliveries. */
export async function deferralFindings(
  core: Core,
  { receivers }: HealthRecord,
  relays: readonly LiveRelay[],
  pauses: PauseSnapshot,
): Promise<Finding[]> {
  const backlogs = receivers.flatMap(({ receiverKey, oldestOwedSince }) =>
    oldestOwedSince === null ? [] : [{ receiverKey, sinceMs: dateOf(oldestOwedSince).getTime() }]
  );
  return (await deferredBacklogs(core, backlogs, relays, pauses)).map(deferralFinding);
}

function deferralFinding({ receiverKey, targets, waitedMs, cause }: DeferredBacklog): Finding {
  const hasTargets = targets.length > 0;
  const command = owedCommand(hasTargets ? "targets" : "failed", ["--receiver", receiverKey]);
  return {
    id: "W015",
    level: "info",
    what: `deliveries of receiver "${receiverKey}" are being deferred${hasTargets ? ` for ${listOf(targets)}` : ""}, ` +
      `and the oldest has waited ${formatDuration(waitedMs)}: ${cause}`,
    hint: `See the errors with \`${command}\`. The deliveries are retried automatically; if the backlog keeps ` +
      "growing, repair the destination or have its limit raised",
  };
}

function listOf(targets: readonly string[]): string {
  // `requote` recognises a target by the word before it.
  const named = targets.slice(0, MAX_NAMED_TARGETS).map((target) => `target ${JSON.stringify(target)}`).join(", ");
  const others = targets.length - MAX_NAMED_TARGETS;
  return others > 0 ? `${named} and ${countOf(others, "other target")}` : named;
}
