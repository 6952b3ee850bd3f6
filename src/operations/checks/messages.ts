import type { Core } from "../../core.ts";
import { OTHER_RELEASE_HINT } from "../../retry/version_skew.ts";
import type { ConsumerHealthRecord } from "../../storage/contract/inbox.ts";
import { rejectionScope } from "../../storage/connection/errors.ts";
import type { ParkedMessages } from "../../storage/contract/waits.ts";
import { owedCommand } from "../../util/command_line.ts";
import type { Instant } from "../../util/instant.ts";
import { countOf, type Finding, formatDuration, OVERDUE_MS } from "./finding.ts";

/** Finds consumed messages that are dead, have no outcome, need another release, or are not being retried. */
export async function messageFindings({ storage }: Core, now: Instant): Promise<Finding[]> {
  try {
    const inboxes = await storage.inbox.health(now);
    const parked = inboxes.some((inbox) => inbox.parked > 0) ? await storage.waits.parkedMessages() : [];
    return [
      ...inboxes.filter(({ dead }) => dead > 0).map(deadFinding),
      ...inboxes.filter(({ gaps }) => gaps > 0).map(gapFinding),
      ...parked.filter(({ unhandled }) => unhandled > 0).map(releaseFinding),
      ...overdueFindings(parked, now),
    ];
  } catch (error) {
    // A relay's role needs no access to the consumers' tables.
    if (rejectionScope(error) !== undefined) return [];
    throw error;
  }
}

function deadFinding({ consumer, dead }: ConsumerHealthRecord): Finding {
  const own = ["--consumer", consumer] as const;
  return {
    id: "W012",
    level: "info",
    what: `consumer "${consumer}" has ${countOf(dead, "dead message")}`,
    hint: `See the errors with \`${owedCommand("messages dead", own)}\`, fix their cause, then run ` +
      `\`${owedCommand("messages replay", own)}\``,
  };
}

function gapFinding({ consumer, gaps }: ConsumerHealthRecord): Finding {
  return {
    id: "W012",
    level: "info",
    what: `consumer "${consumer}" has ${countOf(gaps, "message")} whose work began, but has no recorded outcome`,
    hint: `List them with \`${owedCommand("messages reconcile", ["--consumer", consumer], "--dry-run")}\`. ` +
      "Without --dry-run, it runs their handlers again, which repeats any work that was done",
  };
}

function releaseFinding({ consumer, topic, version, unhandled }: ParkedMessages): Finding {
  return {
    id: "W009",
    level: "info",
    what: `consumer "${consumer}" has ${countOf(unhandled, "message")} waiting for another release: it has no ` +
      `handler for version ${version} of topic ${JSON.stringify(topic)}`,
    hint: OTHER_RELEASE_HINT,
  };
}

function overdueFindings(parked: readonly ParkedMessages[], now: Instant): Finding[] {
  return [...Map.groupBy(parked, ({ consumer }) => consumer)].flatMap(([consumer, own]): Finding[] => {
    const ms = own.reduce((longest, { firstDueAt }) => Math.max(longest, Number((now - firstDueAt) / 1000n)), 0);
    if (ms < OVERDUE_MS) return [];
    const what = `consumer "${consumer}" has parked messages whose retry has been due for ${formatDuration(ms)}`;
    const hint = "Run the consumer, or call retryParked; if it is running, see its log or raise its concurrency";
    return [{ id: "W012", level: "info", what, hint }];
  });
}
