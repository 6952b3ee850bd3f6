// Reads events in the order in which they were written, for the backfill of an ordered receiver.
//
// No index has that order. Ids come from the clocks of the firing processes, so id order can be arbitrarily far from
// it. The scan therefore reads the range twice, in pages by id. The first pass finds each page's earliest event. The
// second reads the pages in that order, and yields an event once no unread page can hold an earlier one.
//
// For example, take pages with the write times [1, 4], [5, 6] and [2, 3]. Reading [1, 4] yields 1 and holds 4. Reading
// [2, 3] yields 2, 3 and 4, and [5, 6] comes last. Only pages that overlap in time are in memory at once.
import { byWriteOrder, type EventHeader, type EventLog, type EventMatch } from "../../storage/sql/queries/event_log.ts";
import type { EventRange } from "../../storage/sql/dialect.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { timeOfId } from "../../util/uuid.ts";
import { type HeaderPage, type ScanLimits, scanPages } from "../shared/event_scan.ts";

/** Like `scanPages`, but in the order in which the events were written, and only those that remain after `start`. */
export async function* scanInWriteOrder(
  eventLog: EventLog,
  range: EventRange,
  match: EventMatch,
  options: ScanLimits & { readonly start: ScanStart },
): AsyncGenerator<HeaderPage> {
  const isWanted = options.start.isWanted;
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
      yield { events, next: cursorOf(events.at(-1)!) };
    }
  }
  yield { events: [], next: null };
}

/** Where a scan resumes. */
export interface ScanStart {
  isWanted(event: EventHeader): boolean;
  /** Whether an earlier run may have stopped at this event, and the operator has chosen to skip it. */
  mayHavePassed?(event: EventHeader): boolean;
}

/**
 * Encodes an event's position in write order, so that a scan can resume even after the event is pruned. The cursor is a
 * UUID v8, so it is accepted wherever an id is. It holds the time and counter of the event's id, then `recordedAt`.
 */
export function cursorOf({ id, recordedAt }: EventHeader): string {
  const time = recordedAt.toString(16).padStart(15, "0");
  return `${id.slice(0, 14)}8${id.slice(15, 19)}8${time.slice(0, 3)}-${time.slice(3)}`;
}

/** Finds where to resume after a cursor (UUID v8) or an event id (v7). In doubt, it rescans rather than misses. */
export async function startAfter(eventLog: EventLog, after: string | undefined): Promise<ScanStart> {
  if (after === undefined) return { isWanted: () => true };
  return await (after[14] === "8" ? afterCursor : afterEvent)(eventLog, after);
}

async function afterCursor(eventLog: EventLog, cursor: string): Promise<ScanStart> {
  const prefix = `${cursor.slice(0, 14)}7${cursor.slice(15, 19)}`;
  const range = { ...ALL_EVENTS, above: `${prefix}0000-000000000000`, below: `${prefix}ffff-ffffffffffff` };
  const [last] = await eventLog.headers(range, {}, 1);
  if (last !== undefined && cursorOf(last) === cursor) return { isWanted: (event) => byWriteOrder(event, last) > 0 };
  const recordedAt = BigInt(`0x${cursor.slice(20).replace("-", "")}`);
  return { isWanted: (event) => event.recordedAt >= recordedAt };
}

/** The id may come from a run in id order, so an event remains if it is later in either order. */
async function afterEvent(eventLog: EventLog, id: string): Promise<ScanStart> {
  const [last] = await eventLog.headers(ALL_EVENTS, { ids: [id] }, 1);
  const firedAt = BigInt(timeOfId(id).getTime()) * 1000n;
  const isLater = (event: EventHeader): boolean => last ? byWriteOrder(event, last) > 0 : event.recordedAt >= firedAt;
  return { isWanted: (event) => event.id > id || isLater(event), mayHavePassed: (event) => !isLater(event) };
}
