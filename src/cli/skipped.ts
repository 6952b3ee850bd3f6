import type { Skipped, SkipReason } from "../operations/shared/skipped.ts";
import { printResult } from "./command.ts";
import { type Lines, pluralize } from "./output.ts";
import { owedCommand } from "../util/command_line.ts";

const ID = ["id", "ids"] as const;
const EVENT = ["event", "events"] as const;
const DELIVERY = ["delivery", "deliveries"] as const;

const REASONS: Readonly<Record<SkipReason, readonly [one: string, many: string, why: string]>> = {
  notFound: [...ID, "not found"],
  undeclared: [...EVENT, "erased, or not declared by the application"],
  noReceiver: [...EVENT, "no selected durable receiver listens"],
  running: [...DELIVERY, "claimed and running now"],
  pending: [...DELIVERY, "still pending"],
  failed: [...DELIVERY, "failed and awaiting a retry"],
  succeeded: [...DELIVERY, "already succeeded"],
  dead: [...DELIVERY, "already dead"],
  orphaned: [...DELIVERY, "orphaned"],
  cancelled: [...DELIVERY, "cancelled"],
  notWaiting: [...DELIVERY, "due already, scheduled, outside the filters or limit, or not reached"],
  excluded: [...DELIVERY, "outside the filters or limit, locked, or not reached"],
};

/** Prints a change's result, followed by anything that it skipped. */
export async function printChange(
  json: boolean,
  result: object,
  skipped: Skipped,
  summary: (width: number | undefined) => Lines,
): Promise<void> {
  const counts = Object.entries(skipped).filter(([, count]) => count > 0);
  const lines = counts.map(([reason, count]) => {
    const [one, many, why] = REASONS[reason as SkipReason];
    return `Skipped ${pluralize(count, one, many)}: ${why}${restoreHint(reason)}.`;
  });
  const document = counts.length === 0 ? result : { ...result, skipped: Object.fromEntries(counts) };
  await printResult(json, document, (width) => [summary(width), lines].flat());
}

function restoreHint(reason: string): string {
  if (reason !== "orphaned" && reason !== "cancelled") return "";
  // The same ids may include deliveries that succeeded, which a replay would repeat.
  const command = owedCommand("replay", ["--status", reason], ["--delivery-id", "-"], "--yes");
  return `; to restore by id, pass the ids to "${command}"`;
}
