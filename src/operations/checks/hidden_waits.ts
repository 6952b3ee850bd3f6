import type { Core } from "../../core.ts";
import { OTHER_RELEASE_HINT } from "../../retry/version_skew.ts";
import type { DeliveryRecord, ReceiverHealthRecord } from "../../storage/contract/records.ts";
import type { HealthRecord } from "../monitor/queries.ts";
import { EXAMINED_ROWS, waitingQueries } from "../inspect/waiting_queries.ts";
import { dateOf, type Instant } from "../../util/instant.ts";
import { otherReleaseNeeded } from "../inspect/other_release.ts";
import { oldestQueuedTask, TASK_WORKER_HINT } from "../inspect/queued_tasks.ts";
import type { LiveRelay } from "../monitor/workers.ts";
import { deliveriesAre, type Finding, formatDuration, OVERDUE_MS } from "./finding.ts";

/** Finds deliveries that relays keep claiming, but that never run: they wait for another release or a task worker. */
export async function hiddenWaitFindings(
  core: Pick<Core, "storage" | "registry">,
  { receivers }: HealthRecord,
  relays: readonly LiveRelay[],
  now: Instant | undefined,
  nowMs: number,
): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const receiver of receivers.filter(({ owed, scheduled }) => owed + scheduled > 0)) {
    const { receiverKey } = receiver;
    findings.push(...await releaseFindings(core, receiver, relays, now));
    const task = await oldestQueuedTask(core, receiverKey, now);
    const reportedMs = relays.flatMap(({ untakenTasks = [] }) => untakenTasks)
      .filter((one) => one.receiverKey === receiverKey).map(({ forMs }) => forMs);
    const waitedMs = Math.max(task ? nowMs - dateOf(waitingSince(task)).getTime() : 0, ...reportedMs);
    if (waitedMs >= OVERDUE_MS) findings.push(taskFinding(receiverKey, waitedMs));
  }
  return findings;
}

async function releaseFindings(
  core: Pick<Core, "storage" | "registry">,
  { receiverKey, owed, scheduled }: ReceiverHealthRecord,
  relays: readonly LiveRelay[],
  now: Instant | undefined,
): Promise<Finding[]> {
  const atLeast = owed + scheduled > EXAMINED_ROWS ? "at least " : "";
  const versions = await core.storage.queries(waitingQueries).owedVersions(receiverKey, now);
  return versions.flatMap(({ eventName: name, version, deliveries }): Finding[] => {
    // W002 reports the events that are not declared here at all.
    const why = core.registry.events.has(name) &&
      otherReleaseNeeded(core.registry, relays, receiverKey, { name, version });
    if (!why) return [];
    const what = `${atLeast}${
      deliveriesAre(deliveries)
    } waiting for another release of receiver "${receiverKey}": ${why}`;
    return [{ id: "W009", level: "info", what, hint: OTHER_RELEASE_HINT }];
  });
}

/** A row does not keep the time at which its retry became due, so for a retry only the current lease counts. */
function waitingSince({ lastError, lapses, claimedAt, dueAt, owedSince }: DeliveryRecord): Instant {
  if (lastError !== null || lapses > 0) return claimedAt!;
  return dueAt !== null && dueAt > owedSince ? dueAt : owedSince;
}

function taskFinding(receiverKey: string, waitedMs: number): Finding {
  return {
    id: "W013",
    level: "info",
    what: `receiver "${receiverKey}" has an enqueued delivery that no task worker has taken, due for ` +
      formatDuration(waitedMs),
    hint: TASK_WORKER_HINT,
  };
}
