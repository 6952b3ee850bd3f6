/** Describes missed events in the same words for the log, `check` and the dashboard. */
import type { Core } from "../../core.ts";
import { rejectionScope } from "../../storage/shared/errors.ts";
import { type CommandArgument, owedCommand } from "../../util/command_line.ts";
import { timeOfId } from "../../util/uuid.ts";
import { countOf, type Finding } from "../checks/finding.ts";
import type { Doubt } from "./listings.ts";
import { type Gap, MissedEventSearch } from "./search.ts";

const CHECK_LIMIT_MS = 5_000;
const PAGE_LIMIT_MS = 250;

const RISKS: Record<Doubt, string | undefined> = {
  "no targets": undefined,
  "deleted successes": "With keepSettled: false, a backfill repeats any that were delivered",
  "another application": "Another application fires this event too, and a backfill includes its events",
};

/** A gap, in words. */
export interface GapReport {
  readonly receiverKey: string;
  /** Completes "The receiver ...". */
  readonly what: string;
  /** Leads up to the command. */
  readonly advice: string;
  readonly command: string;
}

/** Says what was missed, and how to repair it. */
export function reportOf(
  { listing: { receiverKey, eventName, doubt }, above, below, count, isPartial }: Gap,
): GapReport {
  const since = timeOfId(above).toISOString();
  const events = `${isPartial ? "at least " : ""}${countOf(count, `"${eventName}" event`)} since ${since}`;
  const risk = doubt && RISKS[doubt];
  const args: CommandArgument[] = [["--receiver", receiverKey], ["--event", eventName], ["--since", since]];
  // Otherwise the range stays open, so that a command that was logged during a deploy also repairs the rest of it.
  if (risk) args.push(["--until", timeOfId(below).toISOString()]);
  if (doubt === "deleted successes") args.push("--allow-repeats");
  return {
    receiverKey,
    what: `${doubt ? "may have missed" : "missed"} ${events}, because a firing process did not list it`,
    advice: `List it in every process that fires the event, and let the old ones stop. ${risk ? `${risk}. ` : ""}` +
      "Unless the work was done under another key or mode, as before a rename, run",
    command: owedCommand("backfill", ...args),
  };
}

/** Runs the search for `check`, without saving it. */
export async function missedEventFindings(search: MissedEventSearch, signal?: AbortSignal): Promise<Finding[]> {
  await search.run(CHECK_LIMIT_MS, signal).catch(ignoreMissingPrivilege);
  signal?.throwIfAborted();
  const texts = search.gaps.map(reportOf).map(({ receiverKey, what, advice, command }) => ({
    what: `receiver "${receiverKey}" ${what}`,
    hint: `${advice} \`${command}\``,
  }));
  if (search.unsearchedSince) {
    texts.push({
      what: `the search for missed events ran out of time at those of ${search.unsearchedSince.toISOString()}`,
      hint: `A relay continues it, and so does \`${owedCommand("run", "--once")}\``,
    });
  }
  return texts.map((text) => ({ id: "R005", level: "info", ...text }));
}

/** The stored gaps, brought up to date as far as a page can wait for. */
export async function currentGapReports(core: Core): Promise<GapReport[]> {
  const search = await MissedEventSearch.load(core);
  await search.run(PAGE_LIMIT_MS).catch(ignoreMissingPrivilege);
  return search.gaps.map(reportOf);
}

/** A role that was made for an earlier release must keep working. It still sees the stored gaps. */
function ignoreMissingPrivilege(error: unknown): void {
  if (rejectionScope(error) !== "statement") throw error;
}
