/**
 * Finds the events that have no delivery for a receiver that was listed when they were fired.
 *
 * One row of `declarations` says how far an application's events have been searched, and holds the gaps found. Any
 * process can continue from it, so the cost follows the new events and not the stored ones. Processes may overwrite each
 * other's row, which at worst repeats some of the search.
 *
 * Ids do not commit in order. So each search steps back a little, and every event is read again after an hour.
 */
import type { OutboxSetup } from "../../core.ts";
import type { Declaration, DeclarationRecord } from "../../storage/contract/applications.ts";
import type { EventRange } from "../../storage/sql/dialect.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { realTimers } from "../../util/clock.ts";
import { yieldIfDue } from "../../util/event_loop.ts";
import type { Instant } from "../../util/instant.ts";
import { lowestIdAt, timeOfId } from "../../util/uuid.ts";
import { isListedHere, type Listing, listingChanges, listingsIn, REPORTED_FOR_MS } from "./listings.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import { eventLogQueries } from "../../storage/sql/queries/event_log.ts";
import { missedEventQueries } from "./queries.ts";

const PROGRESS = "missed events";
/** The events that one query reads. */
const WINDOW_EVENTS = 2000;
const STEP_BACK_EVENTS = 200;
const REREAD_AFTER_MS = 3_600_000;
/** Every search counts each gap again, to notice a repair. It stops after this many windows, once it has found any. */
const COUNTED_WINDOWS = 5;
/** How far an id, which has the firing process's time, may be behind the database's clock. */
const MAX_SKEW_MS = 60_000;

/** A range of ids that holds all the events that were found missing for one listing. */
interface Extent extends Pick<EventRange, "above" | "below"> {
  readonly count: number;
  /** Whether the count stopped before the end of the range. */
  readonly isPartial: boolean;
}

/** The events of one name that a receiver has missed. */
export interface Gap extends Extent {
  readonly listing: Listing;
}

/** The stored row. */
interface Progress {
  readonly searchedTo: string;
  readonly rereadTo: string;
  /** By `keyOf` their listing. */
  readonly gaps: Readonly<Record<string, Extent>>;
}

const NO_PROGRESS: Progress = { searchedTo: ALL_EVENTS.above, rereadTo: ALL_EVENTS.above, gaps: {} };

/** One search, which starts from what is stored. */
export class MissedEventSearch {
  readonly listings: readonly Listing[];
  readonly #core: OutboxSetup;
  readonly #records: readonly DeclarationRecord[];
  readonly #nowMs: number;
  readonly #gaps = new Map<Listing, Extent>();
  #searchedTo: string;
  #rereadTo: string;
  #hasTime = (): boolean => false;
  #isComplete = true;

  constructor(core: OutboxSetup, records: readonly DeclarationRecord[], now: Instant | undefined = core.clock.now()) {
    this.#core = core;
    this.#records = records;
    this.#nowMs = now === undefined ? Date.now() : Number(now / 1000n);
    this.listings = listingsIn(records, core, this.#nowMs);
    const row = records.find(({ app, kind }) => app === core.identity.app && kind === PROGRESS);
    const stored: Progress = row ? JSON.parse(row.definition) : NO_PROGRESS;
    const firstListedMs = this.listings.reduce((ms, one) => Math.min(ms, Number(one.listedAt / 1000n)), this.#nowMs);
    const oldest = lowestIdAt(Math.max(this.#nowMs - REPORTED_FOR_MS, firstListedMs - MAX_SKEW_MS));
    this.#searchedTo = higher(stored.searchedTo, oldest);
    this.#rereadTo = higher(stored.rereadTo, oldest);
    for (const listing of this.listings) {
      const gap = stored.gaps[keyOf(listing)];
      if (gap === undefined) continue;
      const above = higher(gap.above, higher(oldest, listing.above));
      if (above < gap.below) this.#gaps.set(listing, { ...gap, above });
    }
  }

  static async load(core: OutboxSetup): Promise<MissedEventSearch> {
    return new MissedEventSearch(core, await core.storage.queries(applicationQueries).declarations());
  }

  /** The gaps of the receivers that this process lists. Before `run`, they are as the last saved search left them. */
  get gaps(): Gap[] {
    return [...this.#gaps].filter(([listing, { count }]) => count > 0 && isListedHere(listing, this.#core.registry))
      .map(([listing, gap]) => ({ ...gap, listing, isPartial: gap.isPartial || !this.#isComplete }))
      .sort(({ listing: a }, { listing: b }) =>
        a.receiverKey.localeCompare(b.receiverKey) || a.eventName.localeCompare(b.eventName)
      );
  }

  /** If `run` ran out of time, since when it may have overlooked events. */
  get unsearchedSince(): Date | undefined {
    const uncounted = [...this.#gaps.values()].filter(({ count }) => count === 0).map(({ above }) => above);
    const [first] = [...uncounted, ...this.#isComplete ? [] : [this.#searchedTo]].sort();
    return first === undefined ? undefined : timeOfId(first);
  }

  /** Searches and counts. Once the time is up or the signal has aborted, each remaining step reads only one window. */
  async run(limitMs: number, signal?: AbortSignal): Promise<void> {
    if (this.listings.length === 0) return;
    const endsAt = realTimers.now() + limitMs;
    this.#hasTime = () => realTimers.now() < endsAt && !signal?.aborted;
    await this.#searchNewEvents();
    await this.#reread();
    for (const [listing, gap] of this.#gaps) await this.#count(listing, gap);
  }

  /** Stores the progress, and ends the listings of removed receivers. */
  async save(): Promise<void> {
    const { storage, identity, clock } = this.#core;
    const rows: Declaration[] = await listingChanges(this.#records, this.#core, this.#nowMs);
    if (this.listings.length > 0) {
      const gaps = Object.fromEntries([...this.#gaps].map(([listing, gap]) => [keyOf(listing), gap]));
      const progress: Progress = { searchedTo: this.#searchedTo, rereadTo: this.#rereadTo, gaps };
      rows.push({ kind: PROGRESS, name: "", definition: JSON.stringify(progress) });
    }
    if (rows.length > 0) await storage.queries(applicationQueries).declare(identity.app, rows, clock.now());
  }

  async #searchNewEvents(): Promise<void> {
    const searched: EventRange = { above: this.#rereadTo, below: this.#searchedTo, order: "desc" };
    const [start = this.#rereadTo] = await this.#core.storage.queries(eventLogQueries).windowEnd(
      searched,
      STEP_BACK_EVENTS,
    );
    const reached = await this.#scan(start, ALL_EVENTS.below, this.#hasTime, async (window) => {
      await this.#searchCertain(window);
      // The current declarations say nothing about the events that an earlier search has passed.
      const unsearched = { ...window, above: higher(window.above, this.#searchedTo) };
      for (const listing of this.listings) if (listing.doubt) await this.#extendGap(listing, unsearched);
    });
    this.#isComplete = reached === ALL_EVENTS.below;
    this.#searchedTo = lower(reached, lowestIdAt(this.#nowMs));
  }

  async #reread(): Promise<void> {
    const end = lower(this.#searchedTo, lowestIdAt(this.#nowMs - REREAD_AFTER_MS));
    this.#rereadTo = await this.#scan(this.#rereadTo, end, this.#hasTime, (window) => this.#searchCertain(window));
  }

  /** Searches for the listings that have no doubt. That takes one query, unless a receiver lacks an event. */
  async #searchCertain(window: EventRange): Promise<void> {
    const certain = this.listings.filter(({ doubt }) => doubt === undefined);
    if (certain.length === 0) return;
    const byEvent = Map.groupBy(
      await this.#core.storage.queries(missedEventQueries).coverage(window),
      (row) => row.eventName,
    );
    for (const listing of certain) {
      const countOf = (key: string | null): number =>
        byEvent.get(listing.eventName)?.find(({ receiverKey }) => receiverKey === key)?.events ?? 0;
      if (countOf(listing.receiverKey) !== countOf(null)) await this.#extendGap(listing, window);
    }
  }

  async #extendGap(listing: Listing, window: EventRange): Promise<void> {
    const range = { ...window, above: higher(window.above, listing.above), below: lower(window.below, listing.below) };
    const ids = range.above < range.below
      ? await this.#core.storage.queries(missedEventQueries).find(range, listing)
      : [];
    if (ids.length === 0) return;
    const known = this.#gaps.get(listing);
    this.#gaps.set(listing, {
      above: lower(boundBefore(ids[0]!), known?.above ?? ALL_EVENTS.below),
      below: higher(boundAfter(ids.at(-1)!), known?.below ?? ALL_EVENTS.above),
      count: ids.length,
      isPartial: true,
    });
  }

  /** Counts a gap, and moves its start past the events that have been repaired. */
  async #count(listing: Listing, { above, below }: Extent): Promise<void> {
    const ids: string[] = [];
    let windows = 0;
    const goesOn = (): boolean => this.#hasTime() && windows < COUNTED_WINDOWS;
    const reached = await this.#scan(above, below, goesOn, async (window) => {
      ids.push(...await this.#core.storage.queries(missedEventQueries).find(window, listing));
      if (ids.length > 0) windows++;
    });
    const isPartial = reached < below;
    if (ids.length === 0 && !isPartial) return void this.#gaps.delete(listing);
    const start = ids[0] ? boundBefore(ids[0]) : reached;
    this.#gaps.set(listing, { above: start, below, count: ids.length, isPartial });
  }

  /** Reads a range by windows, and returns the id that it has reached. */
  async #scan(
    above: string,
    below: string,
    goesOn: () => boolean,
    read: (window: EventRange) => Promise<void>,
  ): Promise<string> {
    while (above < below) {
      const [last, next] = await this.#core.storage.queries(eventLogQueries).windowEnd(
        { above, below, order: "asc" },
        WINDOW_EVENTS,
      );
      await read({ above, below: next ?? below, order: "asc" });
      if (next === undefined) break;
      above = last!;
      if (!goesOn()) return above;
      await yieldIfDue();
    }
    return below;
  }
}

/** A gap is dropped if its listing starts again, or if the evidence for it changes. */
function keyOf({ name, listedAt, doubt }: Listing): string {
  return `${name} ${listedAt} ${doubt ?? "certain"}`;
}

/** A gap's bounds are whole milliseconds, which `backfill` can be given. */
function boundBefore(id: string): string {
  return lowestIdAt(timeOfId(id).getTime());
}

function boundAfter(id: string): string {
  return lowestIdAt(timeOfId(id).getTime() + 1);
}

function lower(a: string, b: string): string {
  return a < b ? a : b;
}

function higher(a: string, b: string): string {
  return a > b ? a : b;
}
