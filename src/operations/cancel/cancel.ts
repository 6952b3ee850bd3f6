import type { Core, OutboxSetup } from "../../core.ts";
import type { FireInto } from "../../firing/fire.ts";
import { type AnyEventDefinition, isEvent } from "../../declaration/event.ts";
import { requireCallable, requireFlag, requireName, show } from "../../util/validation.ts";
import { rejectSelfDeadlock, runningReceiver } from "../../firing/ambient.ts";
import { sourceOf } from "../../firing/target.ts";
import type { Progress } from "../../util/progress.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { type CancelFilter, cancelQueries } from "./queries.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import {
  batchesOf,
  requireDeliveryIds,
  requireEventIds,
  requireKeys,
  requireLimit,
  requireReason,
  requireTarget,
  requireValidOptions,
} from "../shared/filters.ts";
import { otherCopyHint } from "../../util/copies.ts";
import { scopeOf } from "../shared/preview.ts";
import { warnOfUnknownReceivers } from "../shared/unknown_names.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import { eventsNamedBy } from "../../declaration/receiver.ts";
import { requireKnownNames } from "./cancel_names.ts";
import { type PlannedRequest, requestsFor, storeRequests } from "./cancel_unrouted.ts";
import { receiversToSpare, requireOneApplication } from "../shared/own_deliveries.ts";
import { unmask } from "../shared/references.ts";
import { confirmedCount } from "../shared/unchanged.ts";
import { cancellationQueries } from "../../storage/sql/queries/cancellation.ts";
import type { Registry } from "../../declaration/registry.ts";

/** Options of {@linkcode cancelDeliveries}. At least one filter is required, and all given filters must match. */
export interface CancelDeliveriesOptions {
  /** Only deliveries to these receivers, registered or not. In every filter, an empty list selects none. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /**
   * Only deliveries of events with this key, as their `key` function returns it. Also give `receivers`, or the key's
   * other owed work is cancelled too. It reads all of those receivers' owed deliveries, unless the events' keys are
   * indexed; above 10,000, a warning gives the statement for that.
   */
  readonly key?: string;
  /** Only deliveries of these events. */
  readonly eventIds?: readonly string[];
  /** Only deliveries of events with this declaration or name. */
  readonly event?: string | AnyEventDefinition;
  /** Only these deliveries. */
  readonly deliveryIds?: readonly string[];
  /** Stored as each delivery's last error. 1 to 1000 characters; do not include secrets. */
  readonly reason: string;
  /** At most this many, the oldest first; 0 means none. Default: all. */
  readonly limit?: number;
  /** Counts the deliveries that would be cancelled, without changing them. */
  readonly dryRun?: boolean;
  /**
   * Aborts between batches; the call rejects with the signal's reason. Outside a transaction, batches reported to
   * `onProgress` stay committed.
   */
  readonly signal?: AbortSignal;
  /** Called after each batch with the numbers cancelled and found so far. */
  readonly onProgress?: (progress: Progress) => void;
}

/** What {@linkcode cancelDeliveries} did. */
export interface Cancelled {
  /** The number of deliveries cancelled. It includes running ones, whose attempt may still succeed. */
  readonly cancelled: number;
}

const OPERATION = "cancel deliveries";
const OPTIONS = [
  "receivers",
  "target",
  "key",
  "eventIds",
  "event",
  "deliveryIds",
  "reason",
  "limit",
  "dryRun",
  "signal",
  "onProgress",
];

/** Ids per query, which bounds memory use. */
const PAGE_IDS = 100_000;

/**
 * Cancels deliveries that have not succeeded, storing the reason as their last error. Once the cancellation has
 * committed, no attempt of theirs starts. Dead and orphaned ones are dismissed. Use `replayDeliveries` to undo.
 *
 * A running attempt may finish. If it succeeds, so does its delivery; any other outcome ends it as cancelled. If a
 * worker has claimed a matching delivery, the call takes about 250 ms longer. A receiver never cancels the deliveries
 * that it is running. Other applications' deliveries on the same tables are skipped, unless `receivers`, `eventIds` or
 * `deliveryIds` names them.
 *
 * Cancelling by key reads every owed delivery of the named receivers. Above 10,000 of them, owed logs the statement
 * that creates an index for it. At REPEATABLE READ, a cancellation that names receivers or a target fails if a plain
 * producer's event is routed meanwhile; retry the transaction.
 *
 * It also reaches an event that waits to be routed, or accepted from SQL, and counts it once for each named receiver.
 * An inline receiver that runs during routing spares those that were fired after its own event.
 *
 * @param into a transaction to cancel in, the context of a receiver or consumer to cancel in its transaction, or an outbox to commit in batches of 500
 * @returns how many were cancelled
 * @throws {TypeError} for a missing reason or filter, an unknown option or an invalid id or key; for a `key` or
 * `target` that a named event or receiver cannot have; and, if the outbox lists durable receivers, for the name of a
 * receiver or event that no process has recorded and that has nothing to cancel
 * @throws {TypeError} if the outbox declares no events, no receiver is named, and several applications use the tables
 * @throws {RangeError} for a limit out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example The order is cancelled, and so are its reminders
 * ```ts
 * import { cancelDeliveries, type Outbox } from "@owed/outbox";
 *
 * export async function cancelOrder(outbox: Outbox, orderId: number) {
 *   await outbox.transaction(async (tx) => {
 *     // ... the order's own rows
 *     await cancelDeliveries(tx, {
 *       key: `order-${orderId}`,
 *       receivers: ["payment.reminder"],
 *       reason: "the order was cancelled",
 *     });
 *   });
 * }
 * ```
 */
export function cancelDeliveries(into: FireInto, options: CancelDeliveriesOptions): Promise<Cancelled> {
  // Not async or chained: the transaction must track the same promise that the caller receives (see TxScope.track).
  try {
    const source = sourceOf(into, OPERATION);
    const { core } = source;
    const filter = filterOf(options);
    rejectImpossibleMatch(core.registry, options);
    const { deliveryIds: ownIds = [], routingId } = runningReceiver(core.storage) ?? {};
    const caller: Caller = { ownIds, routingId };
    options.signal?.throwIfAborted();
    if (!source.outside) return source.fireIn((scope) => cancel(core, filter, caller, options, scope.storageTx));
    rejectSelfDeadlock(core.storage, OPERATION);
    return cancel(core, filter, caller, options, undefined);
  } catch (error) {
    return Promise.reject(error);
  }
}

type Filter = Omit<CancelFilter, "limit" | "after">;

/** The receiver that asks for a cancellation, if any. */
interface Caller {
  /** The deliveries that it is running, which are left out. */
  readonly ownIds: readonly string[];
  /** For an inline receiver of an event that is being routed, that event's delivery to the router or the intake. */
  readonly routingId: string | undefined;
}

function filterOf(options: CancelDeliveriesOptions): Filter {
  requireValidOptions(options, OPTIONS, OPERATION);
  const { receivers, target, key, eventIds, event, deliveryIds } = options;
  requireReason(options.reason, OPERATION);
  if (key !== undefined) requireName(key, OPERATION, "key");
  requireLimit(options.limit);
  requireFlag(options.dryRun, OPERATION, "dryRun");
  requireCallable(options.onProgress, OPERATION, "onProgress");
  requireKeys(receivers, OPERATION);
  requireTarget(target, OPERATION);
  requireEventIds(eventIds, OPERATION);
  requireDeliveryIds(deliveryIds, OPERATION);
  const eventName: unknown = isEvent(event) ? event.name : event;
  if (eventName !== undefined && (typeof eventName !== "string" || eventName === "")) {
    throw new TypeError(
      `Cannot ${OPERATION}: event must be a declared event or its name, got ${show(event)}${otherCopyHint(event)}`,
    );
  }
  if ([receivers, target, key, eventIds, eventName, deliveryIds].every((one) => one === undefined)) {
    throw new TypeError(
      `Cannot ${OPERATION}: give receivers, eventIds, event, deliveryIds, key or target to select them`,
    );
  }
  return { receiverKeys: receivers, target, eventIds, eventName, deliveryIds };
}

async function cancel(
  core: Core,
  filter: Filter,
  caller: Caller,
  options: CancelDeliveriesOptions,
  within: StorageTransaction | undefined,
): Promise<Cancelled> {
  options = await unmask(core, options, OPERATION, within);
  filter = { ...filter, target: options.target };
  const { key, reason, limit = Infinity, dryRun, onProgress } = options;
  const { record, confirmed } = scopeOf(options);
  // A plain producer is an application itself, although it lists no receivers.
  if (core.registry.events.size === 0) await requireOneApplication(core, OPERATION, options, within);
  // A declaration cannot be misspelt.
  await requireKnownNames(core, isEvent(options.event) ? { ...filter, eventName: undefined } : filter, within);
  const plan = (): Promise<PlannedRequest[]> => requestsFor(core, { ...filter, key }, within);
  // Had the caller run when its event was fired, these events would not have existed yet.
  const isLater = ({ event }: PlannedRequest): boolean =>
    caller.routingId !== undefined && byId(event.deliveryId, caller.routingId) > 0;
  const unrouted = await plan();
  const hasUnrouted = !unrouted.every(isLater);
  const ownIds = [...caller.ownIds, ...unrouted.filter(isLater).map(({ event }) => event.deliveryId)];
  let done = await cancelExisting(core, filter, ownIds, options, within, 0);
  if (hasUnrouted && done < limit) {
    const planned = (await plan()).filter((one) => !isLater(one) && (confirmed?.includes(one.event.deliveryId) ?? true))
      .slice(0, limit - done);
    for (const { event } of planned) record?.(event.deliveryId);
    const requested = dryRun ? planned.length : await storeRequests(core, planned, reason, within);
    // Otherwise each event's delivery to the router has matched, and is counted already.
    if (filter.receiverKeys !== undefined || filter.target !== undefined) done += requested;
    if (!dryRun) onProgress?.({ done, total: done });
    // A relay may have routed some of the events meanwhile.
    if (!dryRun) done = await cancelExisting(core, filter, ownIds, options, within, done);
  }
  const { receiverKeys = [] } = filter;
  const found = done > 0 && !hasUnrouted && receiverKeys.length === 1 ? [{ receiverKey: receiverKeys[0]! }] : [];
  await warnOfUnknownReceivers(core, OPERATION, receiverKeys, found, within);
  return { cancelled: await confirmedCount(core.storage, OPERATION, done, options, within) };
}

/** Cancels the matching deliveries that exist, other than `ownIds`, and returns `done` plus their number. */
async function cancelExisting(
  core: OutboxSetup,
  filter: Filter,
  ownIds: readonly string[],
  options: CancelDeliveriesOptions,
  within: StorageTransaction | undefined,
  done: number,
): Promise<number> {
  const { key, reason, limit = Infinity, dryRun, signal, onProgress } = options;
  const { record, confirmed } = scopeOf(options);
  const find = (page: CancelFilter): Promise<string[]> =>
    core.storage.queries(cancelQueries).cancellable({ ...page, eventKey: key }, core.clock.now(), within);
  let spared: string[] | undefined;
  for (const part of partsOf(filter)) {
    let after: string | undefined;
    for (let more = true; more && done < limit;) {
      signal?.throwIfAborted();
      // A confirmed run may have to pass over any number of rows that were not previewed.
      const atMost = confirmed ? PAGE_IDS : Math.min(PAGE_IDS, limit - done);
      const next = { ...part, owedAt: confirmed?.takenAt, after, limit: atMost };
      const page = await find(next);
      if (page.length === 0) break;
      spared ??= await receiversToSpare(core, options, within);
      const leftOut = new Set([...ownIds, ...spared.length > 0 ? await find({ ...next, receiverKeys: spared }) : []]);
      more = page.length === atMost;
      after = page.at(-1);
      const ids = page.filter((id) => !leftOut.has(id) && (confirmed?.includes(id) ?? true)).slice(0, limit - done);
      if (record) ids.forEach(record);
      const before = done;
      for (const batch of dryRun ? [] : batchesOf(ids)) {
        signal?.throwIfAborted();
        done +=
          (await core.storage.queries(cancellationQueries).cancel(batch, reason, core.clock.now(), within)).length;
        onProgress?.({ done, total: before + ids.length });
      }
      if (dryRun) done += ids.length;
    }
  }
  return done;
}

/** Such a cancellation would find nothing, and the work that it is meant to stop would run. */
function rejectImpossibleMatch(registry: Registry, options: CancelDeliveriesOptions): void {
  const { receivers = [], event, key, target } = options;
  const named = receivers.flatMap((receiverKey) => registry.receivers.get(receiverKey) ?? []);
  const untargeted = named.find(({ policy }) => policy.targets === undefined);
  if (target !== undefined && untargeted !== undefined) {
    throw new TypeError(
      `Cannot ${OPERATION} by target: receiver "${untargeted.key}" has no targets; leave out the target, or select ` +
        `by eventIds or deliveryIds`,
    );
  }
  // An event that is fired from SQL can have a key that it does not declare.
  if (key === undefined || registry.receivers.has(INTAKE_KEY)) return;
  const advice = "give event() the option key, or select by eventIds";
  const declared = typeof event === "string" ? registry.events.get(event) : event;
  if (declared !== undefined && declared.key === undefined) {
    throw new TypeError(`Cannot ${OPERATION} by key: event "${declared.name}" has no key; ${advice}`);
  }
  for (const receiver of named) {
    const events = eventsNamedBy(receiver);
    if (events.length === 0 || events.some((one) => one.key !== undefined)) continue;
    throw new TypeError(`Cannot ${OPERATION} by key: no event of receiver "${receiver.key}" has a key; ${advice}`);
  }
}

// Splits long id lists into disjoint filters, oldest first, to avoid resending every id with each page.
function partsOf(filter: Filter): Filter[] {
  const { eventIds, deliveryIds } = filter;
  if (deliveryIds !== undefined) {
    return batchesOf(deliveryIds.toSorted(byId)).map((ids) => ({ ...filter, deliveryIds: ids }));
  }
  if (eventIds !== undefined) return batchesOf(eventIds.toSorted()).map((ids) => ({ ...filter, eventIds: ids }));
  return [filter];
}
