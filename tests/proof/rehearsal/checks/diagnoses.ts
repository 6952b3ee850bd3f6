/** Checks what the log and `check` say. A finding is a line that starts with its id. */
import type { Truth, Violation } from "../truth.ts";
import { ownerOf, type Work } from "../world.ts";

const BLAMES_RELAY = /is stalled/;
const BLAMES_DATABASE = /DatabaseUnreachable|is locked|waiting for the database/;
const REPORTS_GAP = /owed backfill/;

/** @param waiting the receivers and consumers that have waited for long */
export function* findUnexplainedWaits(
  source: "log" | "check",
  lines: readonly string[],
  waiting: Iterable<string>,
  { cause }: Truth,
): Iterable<Violation> {
  for (const owner of waiting) {
    const said = cause?.isShared ? lines : lines.filter((line) => mentions(line, owner));
    if (said.some((line) => cause?.[source].test(line))) continue;
    yield [`the ${source} did not say why ${owner} waits`, [...new Set(said)].slice(-3).join(" | ") || "silence"];
  }
}

export function* findFalseFindings(
  findings: readonly string[],
  all: readonly Work[],
  truth: Truth,
): Iterable<Violation> {
  const stopped = new Set(all.filter((work) => truth.stops?.(work)).map(ownerOf));
  const unaffected = [...new Set(all.map(ownerOf))].filter((owner) => !stopped.has(owner));
  for (const line of findings) {
    const id = line.split(/\W/, 1)[0]!;
    const isAllowed = truth.findings?.some((allowed) =>
      allowed instanceof RegExp ? allowed.test(line) : allowed === id
    );
    if (!isAllowed) yield [`the check falsely reported ${id}`, line];
    else if (unaffected.some((owner) => mentions(line, owner))) yield ["the check blamed unrelated work", line];
  }
}

export function* findFalseWarnings(log: readonly string[], { isDatabaseFault, findings }: Truth): Iterable<Violation> {
  for (const line of log) {
    if (REPORTS_GAP.test(line) && !findings?.includes("R005")) yield ["the log reported a false gap", line];
    if (BLAMES_RELAY.test(line) || (!isDatabaseFault && BLAMES_DATABASE.test(line))) {
      yield ["the log named a false cause", line];
    }
  }
}

/** Names such as "report" and "publish" are also ordinary words. */
function mentions(line: string, owner: string): boolean {
  return new RegExp(`"${owner}"|(receiver|consumer) ${owner}\\b`, "i").test(line);
}
