// Searches stored events. They have no index by name, key or time, because every index slows `fire`, so a search reads
// a range of the primary key. Ids begin with the firing time, so a time range is a range of ids. Bulk operations split
// the range into windows, each with a bounded number of events.
import type { EventHeader, EventLog, EventMatch } from "../../storage/sql/queries/event_log.ts";
import type { EventRange } from "../../storage/sql/dialect.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { type InstantLike, instantOf } from "../../util/instant.ts";
import { lowestIdAt, requireEventId } from "../../util/uuid.ts";
import { requireFlag } from "../../util/validation.ts";

/** Selects events by time and position. */
export interface EventPeriod {
  /** Only events fired at or after this time, by the firing process's clock. */
  readonly since?: InstantLike;
  /** Only events fired before this time. */
  readonly until?: InstantLike;
  /** Applies `since` and `until` to `occurredAt` instead, for backdated events. Has to scan all events. */
  readonly byOccurredAt?: boolean | undefined;
  /** Continues after this event id, or after the cursor that an earlier call reported. */
  readonly after?: string | undefined;
}

/** The option names of {@linkcode EventPeriod}. */
export const PERIOD_OPTIONS: readonly string[] = ["since", "until", "byOccurredAt", "after"];

/** Validates a period and converts it to a key range and a filter. */
export function resolvePeriod(
  period: EventPeriod,
  order: EventRange["order"],
  operation: string,
): { range: EventRange; match: EventMatch } {
  const { byOccurredAt, after } = period;
  requireFlag(byOccurredAt, operation, "byOccurredAt");
  const since = period.since === undefined ? undefined : instantOf(period.since, "the option since");
  const until = period.until === undefined ? undefined : instantOf(period.until, "the option until");
  if (since !== undefined && until !== undefined && since > until) {
    throw new RangeError(`Cannot ${operation}: since is later than until`);
  }
  let above = since === undefined || byOccurredAt ? ALL_EVENTS.above : lowestIdAt(Number(since / 1000n));
  let below = until === undefined || byOccurredAt ? ALL_EVENTS.below : lowestIdAt(Number(until / 1000n));
  if (after !== undefined) {
    requireEventId(after, `${operation} after a cursor`);
    if (order === "asc" && after > above) above = after;
    if (order === "desc" && after < below) below = after;
  }
  return { range: { above, below, order }, match: byOccurredAt ? { occurredSince: since, occurredUntil: until } : {} };
}

/** Events, and the cursor that continues after them; null at the end. */
export interface HeaderPage {
  readonly events: EventHeader[];
  readonly next: string | null;
}

/** Returns up to `limit` matches in the range, or among its first `window` events, and a cursor if more may match. */
export async function scanEvents(
  eventLog: EventLog,
  range: EventRange,
  match: EventMatch,
  { limit, window }: { readonly limit: number; readonly window: number | undefined },
): Promise<HeaderPage> {
  // The window is fixed by id first, so that a concurrent prune cannot shift it past unread events.
  const [last, beyond] = match.ids === undefined && window !== undefined ? await eventLog.windowEnd(range, window) : [];
  const bounded = beyond === undefined ? range : { ...range, [range.order === "asc" ? "below" : "above"]: beyond };
  const events = await eventLog.headers(bounded, match, limit + 1);
  if (events.length > limit) return { events: events.slice(0, limit), next: events[limit - 1]!.id };
  return { events, next: beyond === undefined ? null : last! };
}

/** Bounds a scan of many pages. `limit` and `window` are those of `scanEvents`. */
export interface ScanLimits {
  /** The highest id to include. */
  readonly last: string;
  readonly limit: number;
  readonly window: number;
  readonly signal: AbortSignal | undefined;
}

/** Yields all matches of an ascending range, in id order. */
export async function* scanPages(
  eventLog: EventLog,
  range: EventRange,
  match: EventMatch,
  { last, signal, ...size }: ScanLimits,
): AsyncGenerator<HeaderPage> {
  for (let above: string | null = range.above; above !== null;) {
    signal?.throwIfAborted();
    const { events, next }: HeaderPage = await scanEvents(eventLog, { ...range, above }, match, size);
    above = next !== null && next < last ? next : null;
    yield { events: events.filter(({ id }) => id <= last), next: above };
  }
}
