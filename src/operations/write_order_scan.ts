// Events have no index in write order, and their ids can be arbitrarily far from it. This scan therefore reads the range
// twice: once to find each page's earliest event, and again to merge the pages. Only overlapping pages are held at once.
import type { EventHeader, EventMatch, EventRange, StorageEventLog } from "../storage/event_log.ts";
import { ALL_EVENTS, byWriteOrder } from "../storage/shared/event_log.ts";
import { timeOfId } from "../util/uuid.ts";
import { type HeaderPage, type ScanLimits, scanPages } from "./event_scan.ts";

/** Like `scanPages`, but in the order in which the events were written, starting after the event `after`. */
export async function* scanInWriteOrder(
  eventLog: StorageEventLog,
  range: EventRange,
  match: EventMatch,
  options: ScanLimits & { readonly after: string | undefined },
): AsyncGenerator<HeaderPage> {
  const isWanted = await writtenAfter(eventLog, options.after);
  const read = (above: string, last: string): AsyncGenerator<HeaderPage> =>
    scanPages(eventLog, { ...range, above }, match, { ...options, last, limit: options.window });

  const pages: { above: string; last: string; earliest: EventHeader }[] = [];
  let { above } = range;
  for await (const { events, next } of read(above, options.last)) {
    const [earliest] = events.filter(isWanted).sort(byWriteOrder);
    const last = next ?? options.last;
    if (earliest !== undefined) pages.push({ above, last, earliest });
    above = last;
  }
  pages.sort((a, b) => byWriteOrder(a.earliest, b.earliest));

  const held: EventHeader[] = [];
  for (const [index, { above, last }] of pages.entries()) {
    for await (const { events } of read(above, last)) held.push(...events.filter(isWanted));
    held.sort(byWriteOrder);
    const unread = pages[index + 1]?.earliest;
    const ready = held.splice(0, held.findLastIndex((event) => !unread || byWriteOrder(event, unread) < 0) + 1);
    for (let from = 0; from < ready.length; from += options.limit) {
      options.signal?.throwIfAborted();
      const events = ready.slice(from, from + options.limit);
      yield { events, next: events.at(-1)!.id };
    }
  }
  yield { events: [], next: null };
}

async function writtenAfter(
  eventLog: StorageEventLog,
  id: string | undefined,
): Promise<(event: EventHeader) => boolean> {
  if (id === undefined) return () => true;
  const [cursor] = await eventLog.headers(ALL_EVENTS, { ids: [id] }, 1);
  if (cursor !== undefined) return (event) => byWriteOrder(event, cursor) > 0;
  // A pruned event's position is unknown, so an event counts as later if either clock says so.
  const firedAt = BigInt(timeOfId(id).getTime()) * 1000n;
  return (event) => event.id > id || event.recordedAt >= firedAt;
}
