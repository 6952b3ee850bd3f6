import { errorType, logger } from "../../util/log.ts";
import { coreOf, DEFAULT_APP, type Outbox, type OutboxSetup } from "../../core.ts";
import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import { MAX_PRUNE_ROWS } from "../../declaration/settings.ts";
import { type Duration, longDuration } from "../../util/duration.ts";
import { type Instant, type InstantLike, instantOf } from "../../util/instant.ts";
import type { Progress } from "../../util/progress.ts";
import { warnOnce } from "../../util/once.ts";
import { type PruneBatch, pruneQueries, type PruneRequest } from "./queries.ts";
import { howToForget } from "../../announcing/declarations.ts";
import { databaseError, hasSqlState } from "../../storage/connection/errors.ts";
import { requireCanChange, requireLimit } from "../shared/filters.ts";
import { requireOneApplication } from "../shared/own_deliveries.ts";
import { scopeOf } from "../shared/preview.ts";
import { CleanupPlan, ERASURE_STEPS, EXPIRY_STEPS } from "./cleanup_plan.ts";
import { PruneCursors, scanAll, type Scanner } from "./prune_cursors.ts";
import { type PrunePolicy, readPrunePolicy } from "./prune_policy.ts";
import { RemovedEventSweeper } from "./removed_events.ts";
import { cancelQueries } from "../cancel/queries.ts";
import type { Backend } from "../../storage/contract/backend.ts";

const log = logger(["relay"]);

const INSUFFICIENT_PRIVILEGE = "42501";

const OPTIONS = ["olderThan", "now", "batchRows", "limit", "dryRun", "signal", "onProgress"];
const MAX_BATCH_EVENTS = 500;
/** A batch size at which every delivery of an event is counted. */
const ALL_ROWS = 2 ** 31 - 1;
const END_OF_SCAN = { next: null, hasDeleted: false } as const;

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
  /**
   * Overrides the `retention` setting, and like it also deletes dead and orphaned deliveries. Does not shorten an
   * event's own retention, or another application's.
   */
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
 * with owed deliveries are never deleted. Those with dead or orphaned ones are deleted only by a retention that you
 * have set, or by `olderThan`. After a delivery becomes dead or orphaned, or is dismissed, an event that expires by age
 * stays for at least seven days, or for its retention if that is shorter. Another application's events on the same
 * tables keep that application's retention. Idle relays prune automatically; see the `prune` setting.
 *
 * Each batch commits separately. A partly deleted event cannot be replayed, and the next prune finishes it even if
 * retention has changed. Each receiver's last success time is preserved. It also finishes erasures and, unless `limit`
 * is set, deletes the expired deliveries of events that were deleted by hand.
 *
 * @returns how many events were deleted, and how many deliveries with them
 * @throws {TypeError | RangeError} for an option out of range, naming it
 * @throws {TypeError} for `olderThan`, if the outbox has no events or `app`, and several applications use the tables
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
  const olderThanMs = olderThan === undefined ? undefined : longDuration(olderThan, 1, "the option olderThan");
  const now = options.now === undefined ? undefined : instantOf(options.now, "the option now");
  if (batchRows !== undefined) requireInteger(batchRows, 1, MAX_PRUNE_ROWS, "the option batchRows");
  requireLimit(limit);
  requireCanChange(core.storage, options, "prune events");
  const { record, confirmed } = scopeOf(options);
  const { policy, declarations } = await readPrunePolicy(core, olderThanMs).catch((error) => {
    // Postgres' `statement_timeout` gives the same error here as in the prune's other statements.
    if (!hasSqlState(error, "57014")) throw error;
    throw databaseError("prune events", core.storage.address, error, { cause: "serverTimeout", code: "57014" });
  });
  // Such a prune has no application of its own, so its age would replace the retention of them all.
  if (olderThan !== undefined && core.registry.events.size === 0 && core.identity.app === DEFAULT_APP) {
    await requireOneApplication(core, "prune events", null);
  }
  // Erasures go by the clock whatever `now` says, so a search as of that time could miss them.
  const steps = [...now === undefined ? ERASURE_STEPS : [], ...EXPIRY_STEPS, "cancelStranded" as const];
  const plan = new CleanupPlan(core, steps, { retentionMs: policy.retentionMs, now });
  const isRoutine = olderThan === undefined && !dryRun && !confirmed;
  await using cursors = isRoutine ? new PruneCursors(core, declarations, Infinity) : undefined;
  const request: CheckedPrune = {
    policy,
    plan,
    scan: cursors?.scan ?? scanAll,
    batchRows: batchRows ?? core.settings.pruneBatchRows,
    limit: limit ?? Infinity,
    now,
    signal: options.signal,
    onProgress,
    only: confirmed && ((eventId) => confirmed.includes(eventId)),
  };
  if (record) return await previewPrune(core, request, record);
  const sweeper = new RemovedEventSweeper(core);
  const isFull = limit === undefined && !confirmed;
  const finishErasures = () => sweeper.finishErasures(plan, "all", options.signal);
  // Erasing needs more privileges than deleting events, so in a limited or confirmed prune its failure only warns.
  if (!dryRun) await (isFull ? finishErasures() : sweeper.attempt(finishErasures, options.signal));
  // Only a full prune removes deliveries whose event was deleted by hand, because limits and previews count events.
  const stranded = isFull ? await sweepDeletedEvents(sweeper, request, dryRun) : 0;
  const { events, deliveries } = dryRun ? await countPrunable(core, request) : await prune(core, request);
  return { events, deliveries: deliveries + stranded };
}

/** Does a relay's cleanup after deleted events in full. Returns the number of deliveries deleted. */
async function sweepDeletedEvents(
  sweeper: RemovedEventSweeper,
  { policy, plan, scan, now, signal }: CheckedPrune,
  dryRun: boolean,
): Promise<number> {
  let total = 0;
  await scan("stranded", async (after) => {
    const { deliveries, next } = await sweeper.prune(plan, policy, { now, dryRun, after: after || null });
    total += deliveries;
    signal?.throwIfAborted();
    return { next, hasDeleted: deliveries > 0 };
  });
  while (!dryRun && (await sweeper.unblockKeys(plan)).hasMore) signal?.throwIfAborted();
  return total;
}

async function countPrunable(core: OutboxSetup, request: CheckedPrune): Promise<Pruned> {
  const { policy, limit, now = core.clock.now() } = request;
  // The storage counts in one statement, but only for a single retention.
  if (policy.longerMs.length > 0) return await previewPrune(core, request, () => {});
  return await core.storage.queries(pruneQueries).countPrunable(policy, limit < Infinity ? limit : null, now);
}

/** Counts and records the events that a prune would delete, in the same order. */
async function previewPrune(
  core: OutboxSetup,
  { policy, plan, limit, now, signal }: CheckedPrune,
  record: (eventId: string) => void,
): Promise<Pruned> {
  const total = { events: 0, deliveries: 0 };
  // An event that expires by its outcome may have expired by age too.
  const expiredByOutcome = new Set<string>();
  for (const pass of passesOf(core, policy)) {
    const request = { ...pass, maxRows: ALL_ROWS, maxEvents: MAX_BATCH_EVENTS };
    for (let after: string | undefined = ""; after !== undefined && total.events < limit;) {
      signal?.throwIfAborted();
      if (!await plan.shouldRun(pass.rule)) break;
      const page = await core.storage.queries(pruneQueries).candidates({ ...request, after }, now ?? core.clock.now());
      for (const { id, name, deliveries } of page) {
        if (deliveries === null || expiredByOutcome.has(id) || total.events === limit) continue;
        if (pass.only?.(id, name) === false) continue;
        if (pass.rule === "succeeded" || pass.rule === "settled") expiredByOutcome.add(id);
        record(id);
        total.events++;
        total.deliveries += deliveries;
      }
      after = page[MAX_BATCH_EVENTS - 1]?.cursor;
    }
  }
  return total;
}

/** One scan for expired events. */
type Pass = Pick<
  PruneRequest,
  "rule" | "retentionMs" | "blockingReceivers" | "expiringReceivers" | "awaitedEvents" | "only"
>;

/**
 * The scans of a prune, in order. `ordinary` applies the `retention` setting, and runs once more for each longer one
 * that another application has. `own` is an event's own period. It runs last, to finish events that an interrupted or
 * concurrent prune has left partly deleted.
 */
function passesOf(core: OutboxSetup, policy: PrunePolicy): Pass[] {
  const common = {
    retentionMs: policy.retentionMs,
    blockingReceivers: policy.blockingReceivers,
    awaitedEvents: policy.awaitedEvents,
  };
  const byAge = [policy.retentionMs, ...policy.longerMs].filter(Number.isFinite).map((retentionMs): Pass => ({
    ...common,
    rule: "ordinary",
    retentionMs,
    expiringReceivers: policy.expiringReceivers,
    only(_eventId, eventName = "") {
      const longest = policy.retentionOf(eventName);
      if (longest.retentionMs > retentionMs) warnOfKeptEvents(core, longest.app, eventName);
      return longest.retentionMs === retentionMs;
    },
  }));
  return [{ ...common, rule: "succeeded" }, { ...common, rule: "settled" }, ...byAge, { ...common, rule: "own" }];
}

function warnOfKeptEvents(core: OutboxSetup, app: string, event: string): void {
  warnOnce(core, "kept events", app, () => {
    const other = app === DEFAULT_APP ? "an application without a name" : "app {app}";
    log.warn(
      `events such as {event} outlive this outbox's retention, because ${other} uses the same tables and may need them ` +
        "longer. Give each application its own schema or prefix, or set the same retention in both. " +
        howToForget(app, core.identity.app, "{app}"),
      { event, app },
    );
  });
}

/** Validated prune options. */
export interface CheckedPrune {
  readonly policy: PrunePolicy;
  readonly plan: CleanupPlan;
  readonly batchRows: number;
  readonly limit: number;
  readonly now?: Instant | undefined;
  /** Keeps the events for which this returns false. */
  readonly only?: ((eventId: string) => boolean) | undefined;
  /** Chooses the pages to read. */
  readonly scan: Scanner;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: PruneProgress) => void) | undefined;
}

/**
 * Deletes expired events in batches, one retention rule at a time.
 *
 * @throws the signal's reason when it aborts
 */
export async function prune(core: OutboxSetup, request: CheckedPrune): Promise<Pruned> {
  const { policy, plan, batchRows: maxRows, limit, only, scan, signal, onProgress } = request;
  const nowOf = () => request.now ?? core.clock.now();
  let events = 0;
  let deliveries = 0;
  const deletes = (batch: PruneBatch): boolean => {
    events += batch.events;
    deliveries += batch.deliveries;
    const deleted = batch.events + batch.deliveries > 0;
    if (deleted) onProgress?.({ done: events, deliveries });
    return deleted;
  };
  for (const pass of passesOf(core, policy)) {
    const isChosen: PruneRequest["only"] = (id, name) => only?.(id) !== false && pass.only?.(id, name) !== false;
    // A batch counts the rows of every candidate event, so use fewer candidates when events are large.
    let size = MAX_BATCH_EVENTS;
    await scan(`${pass.rule} ${pass.retentionMs}`, async (after) => {
      if (events >= limit) return END_OF_SCAN;
      signal?.throwIfAborted();
      if (!await plan.shouldRun(pass.rule)) return END_OF_SCAN;
      // The signal may have aborted during a search.
      signal?.throwIfAborted();
      const maxEvents = Math.min(size, limit - events);
      const batch = await core.storage.queries(pruneQueries).prune({
        ...pass,
        maxRows,
        maxEvents,
        only: isChosen,
        after,
      }, nowOf());
      const hasDeleted = deletes(batch);
      size = hasDeleted ? Math.min(MAX_BATCH_EVENTS, 2 * batch.events + 1) : MAX_BATCH_EVENTS;
      // Finish a partly deleted event before starting another; it now sorts first under `own`. If a concurrent prune
      // has finished it, this deletes another expired event instead.
      for (let isPartlyDeleted = hasDeleted && batch.events === 0; isPartlyDeleted;) {
        signal?.throwIfAborted();
        const first = { ...pass, rule: "own", maxRows, maxEvents: 1, only, after: "" } as const;
        const part = await core.storage.queries(pruneQueries).prune(first, nowOf());
        isPartlyDeleted = deletes(part) && part.events === 0;
      }
      // Stop if a batch neither deletes nor advances, even if the storage returns a cursor.
      return !hasDeleted && batch.next === after ? END_OF_SCAN : { next: batch.next, hasDeleted };
    });
  }
  if (only === undefined) await pruneTargets(core.storage, plan, nowOf(), signal);
  if (only === undefined && await plan.shouldRun("pruneCancellations")) {
    await core.storage.queries(cancelQueries).pruneCancellations();
  }
  return { events, deliveries };
}

/** Deletes idle targets' limit records and pauses. A failure only warns, since the events have been pruned. */
async function pruneTargets(
  storage: Backend,
  plan: CleanupPlan,
  now: Instant | undefined,
  signal?: AbortSignal,
): Promise<void> {
  try {
    let hasMore = await plan.shouldRun("pruneTargets");
    while (hasMore && !signal?.aborted) hasMore = await storage.queries(pruneQueries).pruneTargets(now) > 0;
  } catch (error) {
    const what = "could not prune the limits and pauses of targets";
    if (!hasSqlState(error, INSUFFICIENT_PRIVILEGE)) return log.warn(`${what} ({error})`, { error: errorType(error) });
    // On Postgres, `check` does not ask for these privileges, so a role may lack them for good.
    warnOnce(storage, "cannot prune targets", null, () => {
      log.warn(`${what}; grant select, update and delete on receiver_limits, and select and delete on pauses`);
    });
  }
}
