import { isSupported } from "../../storage/backend.ts";
import { errorType, logger } from "../../util/log.ts";
import { type Core, coreOf, type Outbox } from "../../core.ts";
import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import { MAX_PRUNE_ROWS } from "../../declaration/settings.ts";
import { type Duration, longDuration } from "../../util/duration.ts";
import { type Instant, type InstantLike, instantOf } from "../../util/instant.ts";
import type { Progress } from "../../util/progress.ts";
import type { PruneArm, PruneBatch, PruneRequest } from "../../storage/operations.ts";
import { requireCanChange, requireLimit } from "../shared/filters.ts";
import { scopeOf } from "../shared/preview.ts";
import { RemovedEventSweeper } from "./removed_events.ts";

const log = logger(["relay"]);

const OPTIONS = ["olderThan", "now", "batchRows", "limit", "dryRun", "signal", "onProgress"];
// The retention rules, in the order in which they are applied. `ordinary` is the `retention` setting, and `own` an
// event's own period. `own` runs last, to finish events left partly deleted by an interrupted or concurrent prune.
const RETENTION_RULES: readonly PruneArm[] = ["succeeded", "settled", "ordinary", "own"];
const MAX_BATCH_EVENTS = 500;
/** A batch size at which every delivery of an event is counted. */
const ALL_ROWS = 2 ** 31 - 1;

/** What {@linkcode pruneEvents} deleted. */
export interface Pruned {
  /** The number of events deleted. */
  readonly events: number;
  /** The number of deliveries deleted. */
  readonly deliveries: number;
}

/** Progress of a prune. `done` counts deleted events. */
export interface PruneProgress extends Progress {
  /** Deliveries deleted so far, including those of a partly deleted event. */
  readonly deliveries: number;
}

/** Options of {@linkcode pruneEvents}. */
export interface PruneEventsOptions {
  /** Overrides the `retention` setting. Does not affect events that declare their own retention. */
  readonly olderThan?: Duration;
  /** The reference time, for tests. Default: the database's clock. */
  readonly now?: InstantLike;
  /** Maximum rows (deliveries and events) per transaction. Default: the `pruneBatchRows` setting. */
  readonly batchRows?: number;
  /** Maximum events to delete. Default: unlimited. */
  readonly limit?: number;
  /** Deletes nothing, and returns what would be deleted. */
  readonly dryRun?: boolean;
  /**
   * Aborts between batches; the call rejects with the signal's reason. Batches reported to `onProgress` stay committed.
   */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running totals. */
  readonly onProgress?: (progress: PruneProgress) => void;
}

/**
 * Deletes expired events and their deliveries. An event expires by its declared retention: `"succeeded"` once all
 * deliveries succeed, `"settled"` once none is owed, or a duration. Other events use the `retention` setting. Events
 * with owed deliveries are never deleted. Idle relays prune automatically; see the `prune` setting.
 *
 * Each batch commits separately. A partly deleted event cannot be replayed, and the next prune finishes it even if
 * retention has changed. Each receiver's last success time is preserved. It also finishes erasures and, unless `limit`
 * is set, deletes the expired deliveries of events that were deleted by hand.
 *
 * @returns how many events were deleted, and how many deliveries with them
 * @throws {TypeError | RangeError} for an option out of range, naming it
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Keep 30 days of events
 * ```ts
 * import { type Outbox, pruneEvents } from "@owed/outbox";
 *
 * export async function tidy(outbox: Outbox) {
 *   const { events } = await pruneEvents(outbox, { olderThan: { days: 30 }, limit: 100_000 });
 *   console.log(`${events} events are gone`);
 * }
 * ```
 */
export async function pruneEvents(outbox: Outbox, options: PruneEventsOptions = {}): Promise<Pruned> {
  rejectUnknownOptions(options, OPTIONS, "prune events");
  const core = coreOf(outbox, "prune events");
  const { olderThan, batchRows, limit, dryRun = false, onProgress } = options;
  const { retentionMs: usual, pruneBatchRows } = core.settings;
  const retentionMs = olderThan === undefined ? usual : longDuration(olderThan, 1, "the option olderThan");
  const now = options.now === undefined ? undefined : instantOf(options.now, "the option now");
  if (batchRows !== undefined) requireInteger(batchRows, 1, MAX_PRUNE_ROWS, "the option batchRows");
  requireLimit(limit);
  requireCanChange(core, options, "prune events");
  const { operations } = core.storage;
  const { record, confirmed } = scopeOf(isSupported(operations.pruneCandidates) ? options : {});
  if (record) return await previewPrune(core, { retentionMs, limit: limit ?? Infinity, now }, record);
  const request: CheckedPrune = {
    retentionMs,
    batchRows: batchRows ?? pruneBatchRows,
    limit: limit ?? Infinity,
    now,
    signal: options.signal,
    onProgress,
    only: confirmed && ((eventId) => confirmed.includes(eventId)),
  };
  const sweeper = new RemovedEventSweeper(core);
  const isFull = limit === undefined && !confirmed;
  const finishErasures = () => sweeper.finishErasures("all", options.signal);
  // Erasing needs more privileges than deleting events, so in a limited or confirmed prune its failure only warns.
  if (!dryRun) await (isFull ? finishErasures() : sweeper.attempt(finishErasures, options.signal));
  // Only a full prune removes deliveries whose event was deleted by hand, because limits and previews count events.
  const stranded = isFull ? await sweepDeletedEvents(sweeper, request, dryRun) : 0;
  const { events, deliveries } = dryRun
    ? await operations.countPrunable(retentionMs, limit ?? null, now ?? core.clock.now(), blockingReceivers(core))
    : await prune(core, request);
  return { events, deliveries: deliveries + stranded };
}

/** Does a relay's cleanup after deleted events in full. Returns the number of deliveries deleted. */
async function sweepDeletedEvents(
  sweeper: RemovedEventSweeper,
  { retentionMs, now, signal }: CheckedPrune,
  dryRun: boolean,
): Promise<number> {
  let total = 0;
  for (let hasMore = true; hasMore; signal?.throwIfAborted()) {
    const page = await sweeper.prune(retentionMs, { now, dryRun });
    total += page.deliveries;
    hasMore = page.hasMore;
  }
  while (!dryRun && (await sweeper.unblockKeys()).hasMore) signal?.throwIfAborted();
  return total;
}

/** Counts and records the events that a prune would delete, in the same order. */
async function previewPrune(
  core: Core,
  { retentionMs, limit, now }: Pick<CheckedPrune, "retentionMs" | "limit" | "now">,
  record: (eventId: string) => void,
): Promise<Pruned> {
  const { operations } = core.storage;
  const request = { retentionMs, maxRows: ALL_ROWS, maxEvents: MAX_BATCH_EVENTS, stopping: blockingReceivers(core) };
  const total = { events: 0, deliveries: 0 };
  // An event that expires by its outcome may have expired by age too.
  const expiredByOutcome = new Set<string>();
  for (const arm of RETENTION_RULES) {
    for (let after: string | undefined = ""; after !== undefined && total.events < limit;) {
      const page = await operations.pruneCandidates({ ...request, arm, after }, now ?? core.clock.now());
      for (const { id, deliveries } of page) {
        if (deliveries === null || expiredByOutcome.has(id) || total.events === limit) continue;
        if (arm === "succeeded" || arm === "settled") expiredByOutcome.add(id);
        record(id);
        total.events++;
        total.deliveries += deliveries;
      }
      after = page[MAX_BATCH_EVENTS - 1]?.cursor;
    }
  }
  return total;
}

/** Receivers whose dead deliveries block their keys; null if there are no declarations to consult. */
function blockingReceivers({ registry }: Core): string[] | null {
  if (registry.durableKeys.length === 0) return null;
  const receivers = [...registry.receivers.values()];
  return receivers.filter(({ policy }) => policy.ordered && policy.onDead === "block").map(({ key }) => key);
}

/** Where the search under each retention rule resumes. */
export type PruneCursors = Map<PruneArm, string>;

/** Validated prune options. */
export interface CheckedPrune {
  readonly retentionMs: number;
  readonly batchRows: number;
  readonly limit: number;
  readonly now?: Instant | undefined;
  readonly only?: PruneRequest["only"];
  /**
   * Skips the pages in which earlier prunes deleted nothing, and records further ones. Their events are kept for owed or
   * dead deliveries. Events that expire later sort after them, and so are still found.
   */
  readonly cursors?: PruneCursors | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: PruneProgress) => void) | undefined;
}

/**
 * Deletes expired events in batches, one retention rule at a time.
 *
 * @throws the signal's reason when it aborts
 */
export async function prune(core: Core, request: CheckedPrune): Promise<Pruned> {
  const { retentionMs, batchRows: maxRows, limit, only, cursors, signal, onProgress } = request;
  const { operations } = core.storage;
  const nowOf = () => request.now ?? core.clock.now();
  const stopping = blockingReceivers(core);
  let events = 0;
  let deliveries = 0;
  const deletes = (batch: PruneBatch): boolean => {
    events += batch.events;
    deliveries += batch.deliveries;
    const deleted = batch.events + batch.deliveries > 0;
    if (deleted) onProgress?.({ done: events, deliveries });
    return deleted;
  };
  for (const arm of RETENTION_RULES) {
    let after: string | null = cursors?.get(arm) ?? "";
    // A batch counts the rows of every candidate event, so use fewer candidates when events are large.
    let size = MAX_BATCH_EVENTS;
    while (after !== null && events < limit) {
      signal?.throwIfAborted();
      const maxEvents: number = Math.min(size, limit - events);
      const batch = await operations.prune({ arm, retentionMs, maxRows, maxEvents, stopping, only, after }, nowOf());
      const deleted = deletes(batch);
      // Stop if a batch neither deletes nor advances, even if the storage returns a cursor.
      after = !deleted && batch.next === after ? null : batch.next;
      if (!deleted && after !== null) cursors?.set(arm, after);
      size = deleted ? Math.min(MAX_BATCH_EVENTS, 2 * batch.events + 1) : MAX_BATCH_EVENTS;
      // Finish a partly deleted event before starting another; it now sorts first under `own`. If a concurrent prune
      // has finished it, this deletes another expired event instead.
      for (let isPartlyDeleted = deleted && batch.events === 0; isPartlyDeleted;) {
        signal?.throwIfAborted();
        const first = { arm: "own", retentionMs, maxRows, maxEvents: 1, stopping, only, after: "" } as const;
        const part = await operations.prune(first, nowOf());
        isPartlyDeleted = deletes(part) && part.events === 0;
      }
    }
  }
  if (only === undefined) await pruneTargets(core, nowOf(), signal);
  return { events, deliveries };
}

/** Deletes idle targets' limit records and pauses. A failure only warns, since the events have been pruned. */
async function pruneTargets(
  { storage: { targets } }: Core,
  now: Instant | undefined,
  signal?: AbortSignal,
): Promise<void> {
  try {
    let hasMore = await targets.isIndexed();
    while (hasMore && !signal?.aborted) hasMore = await targets.prune(now) > 0;
  } catch (error) {
    log.warn(
      "could not prune the limits and pauses of targets ({error})",
      { error: errorType(error) },
    );
  }
}
