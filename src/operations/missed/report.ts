/** Describes missed events in the same words for the log, `check` and the dashboard. */
import type { Core } from "../../core.ts";
import type { DeclarationRecord } from "../../storage/contract/applications.ts";
import { rejectionScope } from "../../storage/connection/errors.ts";
import { type CommandArgument, owedCommand } from "../../util/command_line.ts";
import type { Instant } from "../../util/instant.ts";
import { timeOfId } from "../../util/uuid.ts";
import { countOf, type Finding } from "../checks/finding.ts";
import { risksOf } from "./risks.ts";
import { type Gap, MissedEventSearch } from "./search.ts";

const CHECK_LIMIT_MS = 5_000;
const PAGE_LIMIT_MS = 250;

/** A gap, in words. */
export interface GapReport {
  readonly receiverKey: string;
  /** Completes "The receiver ...". */
  readonly what: string;
  /** Leads up to the command. */
  readonly advice: string;
  readonly command: string;
  /** Whether the command is a dry run, whose range ends at the last event found so far. */
  readonly isPreview: boolean;
}

/** Says what was missed. The command repairs it if no record shows a risk in that, and is otherwise a preview. */
export function reportOf(gap: Gap, { registry }: Core): GapReport {
  const { listing: { receiverKey, eventName, doubt }, above, below, count, isPartial } = gap;
  const since = timeOfId(above).toISOString();
  const events = `${isPartial ? "at least " : ""}${countOf(count, `"${eventName}" event`)} since ${since}`;
  const args: CommandArgument[] = [["--receiver", receiverKey], ["--event", eventName], ["--since", since]];
  const firstStep = `List "${receiverKey}" in every process that fires the event, and let the old ones stop`;
  const risks = risksOf(gap, registry);
  if (risks.length === 0) {
    return {
      receiverKey,
      what: `missed ${events}, because a firing process did not list it`,
      advice: `${firstStep}. ${questionOf(gap)} If not, run`,
      // The range stays open, so that a command that was logged during a deploy also repairs the rest of it.
      command: owedCommand("backfill", ...args),
      isPreview: false,
    };
  }
  args.push(["--until", timeOfId(below).toISOString()]);
  if (doubt === "deleted successes") args.push("--allow-repeats");
  return {
    receiverKey,
    what: `may have missed ${events}`,
    advice: `${risks.join(". ")}. ${firstStep}. Remove --dry-run only if a backfill is safe. ` +
      "To preview one for the events found so far, run",
    command: owedCommand("backfill", ...args, "--dry-run"),
    isPreview: true,
  };
}

/** Asks what no record shows: the application's own code, release 0.7.0's modes, and what `targets` now returns. */
function questionOf({ recipients = [] }: Gap): string {
  const fanOuts = recipients.filter(({ hasTargets }) => hasTargets).map(({ key }) => `"${key}"`).sort();
  const examples = fanOuts.length > 0 ? ` (such as ${fanOuts.join(" or ")})` : "";
  return `Did they do its work another way: under another key${examples} or mode, or in their own code?`;
}

/** Runs the search for `check`, without saving it. */
export async function missedEventFindings(
  core: Core,
  declarations: readonly DeclarationRecord[],
  now: Instant,
  signal?: AbortSignal,
): Promise<Finding[]> {
  const search = new MissedEventSearch(core, declarations, now);
  await search.run(CHECK_LIMIT_MS, signal).catch(ignoreMissingPrivilege);
  signal?.throwIfAborted();
  const texts = search.gaps.map((gap) => reportOf(gap, core)).map(({ receiverKey, what, advice, command }) => ({
    what: `receiver "${receiverKey}" ${what}`,
    hint: `${advice} \`${command}\``,
  }));
  if (search.unsearchedSince) {
    texts.push({
      what: `the search for missed events ran out of time at those of ${search.unsearchedSince.toISOString()}`,
      hint: `A relay continues it, and so does \`${owedCommand("run", "--once")}\`, which also runs due deliveries`,
    });
  }
  return texts.map((text) => ({ id: "R005", level: "info", ...text }));
}

/** The stored gaps, brought up to date as far as a page can wait for. */
export async function currentGapReports(core: Core): Promise<GapReport[]> {
  const search = await MissedEventSearch.load(core);
  await search.run(PAGE_LIMIT_MS).catch(ignoreMissingPrivilege);
  return search.gaps.map((gap) => reportOf(gap, core));
}

/** A role that was made for an earlier release must keep working. It still sees the stored gaps. */
function ignoreMissingPrivilege(error: unknown): void {
  if (rejectionScope(error) !== "statement") throw error;
}
