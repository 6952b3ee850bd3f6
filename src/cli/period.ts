import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { Parser } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import type { EventPeriod } from "../operations/shared/event_scan.ts";
import { UsageError } from "./exit_codes.ts";
import { oneIdOption } from "./ids.ts";
import { timeOption } from "./options.ts";

interface TimeRange {
  readonly since: Date | undefined;
  readonly until: Date | undefined;
}

/** The options that select events by time and position. */
export function periodOptions(): Parser<"sync", Omit<EventPeriod, keyof TimeRange> & TimeRange, unknown> {
  return object({
    since: timeOption("--since", message`Only events fired from this time on: an age, or an ISO date (default UTC).`),
    until: timeOption("--until", message`Only events fired before this time.`),
    byOccurredAt: option("--by-occurred-at", {
      description: message`Compare times with occurredAt instead, for backdated events. Scans all events.`,
    }),
    after: oneIdOption("--after", "event", message`Continue from the cursor that an earlier run printed.`),
  });
}

/** Rejects a reversed range, which would silently select nothing. */
export function requireChronological({ since, until }: TimeRange): void {
  if (since === undefined || until === undefined || since <= until) return;
  throw new UsageError(`--since (${since.toISOString()}) is later than --until (${until.toISOString()}); swap them`);
}
