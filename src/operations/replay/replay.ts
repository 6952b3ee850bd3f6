import { type Core, coreOf, type Outbox } from "../../core.ts";
import { isIntake, type Receiver } from "../../declaration/receiver.ts";
import { requireFlag } from "../../util/validation.ts";
import type { Progress } from "../../util/progress.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { byWriteOrder, type EventHeader, eventLogQueries } from "../../storage/sql/queries/event_log.ts";
import type { NewDelivery, Reopening } from "../../storage/contract/records.ts";
import { requireEventId } from "../../util/uuid.ts";
import { routerRow } from "../../firing/deliveries.ts";
import { awaitsIntake, deliveriesOfStored } from "../../firing/stored_deliveries.ts";
import { BATCH_ROWS, requireCanChange, requireTarget, requireValidOptions } from "../shared/filters.ts";
import { countChanges, onlyPreviewed } from "./reopen_preview.ts";
import { unmask } from "../shared/references.ts";
import { confirmedCount } from "../shared/unchanged.ts";
import { cancelQueries } from "../cancel/queries.ts";
import { replayQueries } from "./queries.ts";
import type { Backend } from "../../storage/contract/backend.ts";
import type { Registry } from "../../declaration/registry.ts";

/** Events per query. Kept small because payloads are loaded too. */
const EVENTS_PER_QUERY = 200;

/** Options of {@linkcode replayEvents}. */
export interface ReplayEventsOptions {
  /** Replays only to these durable receivers. Default: all current ones. */
  readonly receivers?: readonly string[];
  /** Replays only to this fan-out target. Default: all. */
  readonly target?: string;
  /**
   * By default each receiver's `due` applies, with delays counted from when the event was fired. `false` makes every
   * delivery due immediately, so scheduled work can run early.
   */
  readonly respectDue?: boolean;
  /** Only counts. Anything that a `targets` or `due` function writes or fires is rolled back. */
  readonly dryRun?: boolean;
  /**
   * Checked before each batch. If aborted, the call rejects with its reason. Batches already reported to `onProgress`
   * stay committed.
   */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running totals. */
  readonly onProgress?: (progress: ReplayProgress) => void;
}

/** What {@linkcode replayEvents} did. */
export interface Replayed {
  /** Settled deliveries that are owed again. */
  readonly reopened: number;
  /** Deliveries to receivers or targets that had none, or whose success was not kept (`keepSettled: false`). */
  readonly added: number;
}

/** The running totals of {@linkcode replayEvents}. */
export interface ReplayProgress extends Progress, Replayed {}

/** The names of {@linkcode ReplayEventsOptions}. */
export const REPLAY_OPTIONS: readonly string[] = [
  "receivers",
  "target",
  "dryRun",
  "signal",
  "onProgress",
  "respectDue",
];

/** The targets to replay an event to, in place of the receiver's own. Without fan-out, the only target is empty. */
export type ChosenTargets = (eventId: string, receiverKey: string) => readonly string[];

/**
 * Delivers stored events again, to their current receivers. Settled deliveries are reset and missing ones are added,
 * each due as its receiver declares. Deliveries that are still owed, or whose target is no longer
 * returned, are unchanged. All fan-out targets are resolved first; the writes then run in transactions of about 500
 * deliveries. To give past events to a new receiver, use `backfill`.
 *
 * A replay applies the receiver's current `maxAttempts`, and calls `targets` and `due` against today's data, even in a
 * dry run.
 *
 * For an ordered receiver, reopened deliveries keep their order, and added ones follow them.
 *
 * @param eventIds any number of event ids. Deleted, erased, partly pruned and undeclared events are skipped, and so are
 * those that wait to be routed.
 * @returns how many deliveries were reopened and how many were added
 * @throws {TypeError} for a malformed event id
 * @throws {RangeError} for a receiver that the outbox does not list; nothing is changed
 * @throws the signal's reason when it aborts
 * @throws {Error} when `targets` or `due` needs a payload that cannot be decoded; nothing is changed
 * @throws the database's error when it is unreachable
 *
 * @example Deliver an event a second time
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, deliverPending, event, fire, receiver, replayEvents } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const index = receiver(OrderPlaced, "search.index", (order) => console.log("indexing", order.orderId));
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [index] });
 * const id = await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
 * await deliverPending(outbox);
 *
 * await replayEvents(outbox, [id!], { receivers: ["search.index"] }); // { reopened: 1, added: 0 }
 * await deliverPending(outbox);
 * ```
 */
export async function replayEvents(
  outbox: Outbox,
  eventIds: readonly string[],
  options: ReplayEventsOptions = {},
): Promise<Replayed> {
  const core = coreOf(outbox, "replay events");
  requireValidOptions(options, REPLAY_OPTIONS, "replay events");
  if (!Array.isArray(eventIds)) throw new TypeError("Cannot replay events: expected a list of their ids");
  for (const id of eventIds) requireEventId(id, "replay events");
  core.registry.requireDurable(options.receivers, "replay to");
  requireReplayOptions(core.storage, options, "replay events");
  return await replay(core, eventIds, await unmask(core, options, "replay events"));
}

/** Validates the values of {@linkcode ReplayEventsOptions}, and that the replay may start. */
export function requireReplayOptions(storage: Backend, options: ReplayEventsOptions, operation: string): void {
  requireTarget(options.target, operation);
  requireFlag(options.respectDue, operation, "respectDue");
  requireCanChange(storage, options, operation);
}

/** Replays events with validated options. */
export async function replay(
  core: Core,
  eventIds: readonly string[],
  options: ReplayEventsOptions,
  chosen?: ChosenTargets,
): Promise<Replayed> {
  const reopenings = await reopeningsOf(core, eventIds, options, chosen);
  let [done, reopened, added] = [0, 0, 0];
  for (const batch of batchesOf(reopenings)) {
    options.signal?.throwIfAborted();
    // An old request would cancel its delivery again.
    if (!options.dryRun) await core.storage.queries(cancelQueries).pruneCancellations();
    const part = options.dryRun
      ? await countChanges(core.storage, batch, (counts) => counts.reopened + counts.added, options)
      : await core.storage.queries(replayQueries).reopen(batch, core.clock.now());
    if (!options.dryRun && part.reopened + part.added > 0) core.wake();
    reopened += part.reopened;
    added += part.added;
    options.onProgress?.({ done: done += batch.length, total: reopenings.length, reopened, added });
  }
  await confirmedCount(core.storage, "replay events", reopened + added, options);
  return { reopened, added };
}

/** Resolves all deliveries before writing, so a failing `targets` cannot leave a partial replay. */
async function reopeningsOf(
  core: Core,
  eventIds: readonly string[],
  options: ReplayEventsOptions,
  chosen: ChosenTargets | undefined,
): Promise<Reopening[]> {
  const { target, respectDue = true, dryRun, signal } = options;
  const reopenings: Reopening[] = [];
  const headers = new Map<string, EventHeader>();
  for (const ids of pagesOf(eventIds)) {
    signal?.throwIfAborted();
    for (const header of await core.storage.queries(eventLogQueries).headers(ALL_EVENTS, { ids }, ids.length)) {
      headers.set(header.id, header);
    }
    const unrouted = await core.storage.queries(replayQueries).unrouted(ids);
    for (const event of await core.storage.findEvents({ ids })) {
      // The router is about to give it its deliveries.
      if (unrouted.get(event.id)?.isOwed) continue;
      const header = headers.get(event.id);
      if (header === undefined) continue; // committed after the replay began
      const firedAt = respectDue ? header.recordedAt : undefined;
      let deliveries: NewDelivery[] = [];
      const candidates = header.isSuppressed && await awaitsIntake(core.storage, event.id)
        ? intakesOf(core.registry)
        : undefined;
      for (const receiver of receiversFor(core.registry, event, options, chosen, candidates)) {
        const targets = chosen?.(event.id, receiver.key);
        deliveries = deliveries.concat(
          receiver === core.registry.router
            ? routerRow(core.settings, event)
            : await deliveriesOfStored(core, event, receiver, { firedAt, dryRun, targets }),
        );
      }
      deliveries = onlyPreviewed(deliveries.filter((one) => target === undefined || one.target === target), options);
      if (deliveries.length > 0) reopenings.push({ eventId: event.id, deliveries });
    }
  }
  reopenings.sort((a, b) => byWriteOrder(headers.get(a.eventId)!, headers.get(b.eventId)!));
  return reopenings;
}

/** One event's deliveries are never split, so a batch can exceed `BATCH_ROWS`. */
function batchesOf(reopenings: readonly Reopening[]): Reopening[][] {
  const batches: Reopening[][] = [];
  let rows = BATCH_ROWS;
  for (const reopening of reopenings) {
    if (rows + reopening.deliveries.length > BATCH_ROWS) {
      batches.push([]);
      rows = 0;
    }
    batches.at(-1)!.push(reopening);
    rows += reopening.deliveries.length;
  }
  return batches;
}

/** What a replay would leave out. */
export interface ReplayPreview {
  /** The number of events that the application does not declare. */
  undeclared: number;
  /** The number of events that no selected receiver listens to. */
  noReceiver: number;
}

/** Inspects the events of a replay without loading payloads or running the application's code. */
export async function previewReplay(
  core: Pick<Core, "storage" | "registry">,
  eventIds: readonly string[],
  options: ReplayEventsOptions,
  chosen?: ChosenTargets,
): Promise<ReplayPreview> {
  const preview: ReplayPreview = { undeclared: 0, noReceiver: 0 };
  for (const ids of pagesOf(eventIds)) {
    for (const { id, name } of await core.storage.queries(eventLogQueries).headers(ALL_EVENTS, { ids }, ids.length)) {
      const receivers = receiversFor(core.registry, { id, name }, options, chosen);
      if (receivers.length === 0) preview[core.registry.events.has(name) ? "noReceiver" : "undeclared"]++;
    }
  }
  return preview;
}

/** The SQL intake, if the outbox lists it. */
function intakesOf(registry: Registry): Receiver[] {
  return [...registry.receivers.values()].filter(isIntake);
}

function receiversFor(
  registry: Registry,
  event: Pick<EventHeader, "id" | "name">,
  { receivers, target }: ReplayEventsOptions,
  chosen: ChosenTargets | undefined,
  candidates = registry.receiversOf(event.name),
): Receiver[] {
  // Only a selection of deliveries can name the router, as to undo the cancellation of an unrouted event.
  const router = chosen && registry.router;
  return candidates.concat(router ?? []).filter(({ key, policy }) =>
    policy.mode === "durable" && (receivers === undefined || receivers.includes(key)) &&
    (chosen ? chosen(event.id, key).length > 0 : target === undefined || policy.targets !== undefined)
  );
}

function* pagesOf(eventIds: readonly string[]): Generator<string[]> {
  const ids = [...new Set(eventIds)];
  for (let from = 0; from < ids.length; from += EVENTS_PER_QUERY) yield ids.slice(from, from + EVENTS_PER_QUERY);
}
