import type { OutboxSetup } from "../../core.ts";
import { isCrashSuspect, SUSPECT_HINT } from "../../retry/crash_suspect.ts";
import type { PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import type { HealthRecord } from "../monitor/queries.ts";
import { dateOf, type Instant } from "../../util/instant.ts";
import type { LiveRelay } from "../monitor/workers.ts";
import { pausedUntilMs } from "../pause.ts";
import { type Finding, formatDuration, OVERDUE_MS } from "./finding.ts";

/**
 * Finds the receivers whose next delivery is an overdue crash suspect, by key. Relays do not report such a queue,
 * because each suspect that starts counts as progress.
 */
export async function suspectFindings(
  core: OutboxSetup,
  health: HealthRecord,
  relays: readonly LiveRelay[],
  now: Instant | undefined,
  pauses: PauseSnapshot,
): Promise<Map<string, Finding>> {
  const { storage, settings, registry } = core;
  const served = health.receivers.filter(({ owed }) => owed > 0).map(({ receiverKey }) => receiverKey)
    .filter((key) => registry.durableKeys.includes(key))
    .filter((key) => relays.some(({ receivers, suspended }) => receivers.includes(key) && !suspended.includes(key)));
  const findings = new Map<string, Finding>();
  for (const [key, { id, availableAt }] of await storage.firstDue(served, now)) {
    const dueMs = pauses.nowMs - dateOf(availableAt).getTime();
    if (dueMs < OVERDUE_MS) continue;
    const [row] = await storage.findDeliveries({ deliveryId: id }, now);
    if (!row || !isCrashSuspect(row.lapses, settings.maxLapses)) continue;
    if (pausedUntilMs(registry, pauses, key, row.target) > pauses.nowMs) continue;
    const what = `receiver "${key}" has deliveries that take turns to run alone, in case they crash the process; ` +
      `the next has been due for ${formatDuration(dueMs)} (lapsed leases: ${row.lapses})`;
    findings.set(key, suspectFinding(what));
  }
  return findings;
}

/** Reports a wait that crash suspects cause. */
export function suspectFinding(what: string): Finding {
  return { id: "W007", level: "info", what, hint: SUSPECT_HINT };
}
