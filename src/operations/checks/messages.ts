import type { OutboxSetup } from "../../core.ts";
import { OTHER_RELEASE_HINT } from "../../retry/version_skew.ts";
import { MAX_LISTED_KEYS } from "../monitor/health.ts";
import { type InboxStatus, inboxStatuses } from "../monitor/inboxes.ts";
import { messageQueries, type ParkedMessages } from "../messages/queries.ts";
import { owedCommand } from "../../util/command_line.ts";
import type { Instant } from "../../util/instant.ts";
import { countOf, type Finding, formatDuration, OVERDUE_MS } from "./finding.ts";

/** Finds consumed messages that are dead, have no outcome, block a key, need another release, or are not retried. */
export async function messageFindings(core: OutboxSetup, now: Instant): Promise<Finding[]> {
  const inboxes = await inboxStatuses(core, now) ?? [];
  const parked = inboxes.some((inbox) => inbox.parked > 0)
    ? await core.storage.queries(messageQueries).parked(now)
    : [];
  return [
    ...inboxes.filter(({ dead }) => dead > 0).map(deadFinding),
    ...inboxes.filter(({ gap }) => gap > 0).map(gapFinding),
    ...inboxes.filter(({ blocking }) => blocking.length > 0).map(blockedFinding),
    ...parked.filter(({ unhandled }) => unhandled > 0).map(releaseFinding),
    ...overdueFindings(parked, now),
  ];
}

function blockedFinding({ consumer, blocking }: InboxStatus): Finding {
  const keys = `${blocking.length === MAX_LISTED_KEYS ? "at least " : ""}${countOf(blocking.length, "key")}`;
  return {
    id: "W010",
    level: "info",
    what: `consumer "${consumer}" has ${keys} whose messages wait behind an unprocessed one`,
    hint: `List them with \`${owedCommand("messages unblock", ["--consumer", consumer], "--dry-run")}\`. ` +
      "Without --dry-run, it lets the waiting messages go first",
  };
}

function deadFinding({ consumer, dead }: InboxStatus): Finding {
  const own = ["--consumer", consumer] as const;
  return {
    id: "W012",
    level: "info",
    what: `consumer "${consumer}" has ${countOf(dead, "dead message")}`,
    hint: `See the errors with \`${owedCommand("messages dead", own)}\`, fix their cause, then run ` +
      `\`${owedCommand("messages replay", own)}\``,
  };
}

function gapFinding({ consumer, gap }: InboxStatus): Finding {
  return {
    id: "W012",
    level: "info",
    what: `consumer "${consumer}" has ${countOf(gap, "message")} whose work began, but has no recorded outcome`,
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
    const hint = "List it in the consumers of createOutbox and run a relay, or start its worker. If one is running, " +
      "see its log or raise its concurrency. If a scheduled job delivers instead, this is expected until its next run";
    return [{ id: "W012", level: "warning", what, hint }];
  });
}
