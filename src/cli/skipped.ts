import type { Skipped, SkipReason } from "../operations/recover/skipped.ts";
import { printResult } from "./command.ts";
import { type Lines, pluralize } from "./output.ts";
import { relayCommand } from "../util/outbox_name.ts";

const ID = ["id", "ids"] as const;
const EVENT = ["event", "events"] as const;
const DELIVERY = ["delivery", "deliveries"] as const;

const REASONS: Readonly<Record<SkipReason, readonly [one: string, many: string, why: string]>> = {
  notFound: [...ID, "not found"],
  undeclared: [...EVENT, "erased, or not declared by the application"],
  noReceiver: [...EVENT, "no selected durable receiver listens"],
  running: [...DELIVERY, "running now"],
  pending: [...DELIVERY, "still owed"],
  failed: [...DELIVERY, "awaiting a retry"],
  succeeded: [...DELIVERY, "already succeeded"],
  dead: [...DELIVERY, "already dead"],
  orphaned: [...DELIVERY, "orphaned; restore with relay replay"],
  cancelled: [...DELIVERY, "cancelled; restore with relay replay"],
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
    return `Skipped ${pluralize(count, one, many)}: ${why.replace("relay replay", relayCommand("replay"))}.`;
  });
  const document = counts.length === 0 ? result : { ...result, skipped: Object.fromEntries(counts) };
  await printResult(json, document, (width) => [summary(width), lines].flat());
}
