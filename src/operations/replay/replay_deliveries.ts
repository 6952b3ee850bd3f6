import { coreOf, type Outbox } from "../../core.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { validIds } from "../../storage/contract/keys.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { SETTLED } from "../../storage/contract/states.ts";
import { instantOf } from "../../util/instant.ts";
import {
  BATCH_ROWS,
  batchesOf,
  requireDeliveryIds,
  requireLimit,
  requireStatus,
  requireValidOptions,
} from "../shared/filters.ts";
import { requireFingerprint } from "../shared/fingerprint.ts";
import { type ListedDelivery, matchingIds, storedDeliveries } from "../inspect/list_deliveries.ts";
import { isPreviewed } from "./reopen_preview.ts";
import {
  type ChosenTargets,
  previewReplay,
  replay,
  REPLAY_OPTIONS,
  type ReplayEventsOptions,
  type ReplayPreview,
  requireReplayOptions,
} from "./replay.ts";
import { definedOptions } from "../../util/defined_options.ts";
import { unmask } from "../shared/references.ts";

/** Options of {@linkcode replayDeliveries}. `deliveryIds` or `status` is required, and all given filters must match. */
export interface ReplayDeliveriesOptions extends ReplayEventsOptions {
  /** Only these deliveries, if settled. An empty list selects none. */
  readonly deliveryIds?: readonly string[];
  /** Only deliveries with this status. */
  readonly status?: "succeeded" | "dead" | "orphaned" | "cancelled";
  /**
   * Only deliveries with this error fingerprint, from `deadDeliveries`. Dismissing a delivery keeps its fingerprint.
   */
  readonly fingerprint?: string;
  /** Only deliveries that were settled, for example cancelled or dismissed, at or after this time. */
  readonly since?: Date;
  /** At most this many, the oldest first; 0 means none. Default: all. */
  readonly limit?: number | undefined;
}

const OPERATION = "replay deliveries";

/**
 * Makes selected settled deliveries owed again, as {@linkcode replayEvents} does. It adds none, and each keeps its
 * target without a call to `targets`. Skips deliveries whose event was deleted or erased, or whose receiver no longer
 * listens to it. A plain producer's event that was cancelled before it was routed is routed after all.
 *
 * @returns how many deliveries were reopened
 * @throws {TypeError} for a missing selection, an unknown option or status, or an invalid id, fingerprint or time
 * @throws {RangeError} for a receiver that the outbox does not list; nothing is changed
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Undo the cancellation of one customer's webhooks
 * ```ts
 * import { type Outbox, replayDeliveries } from "@owed/outbox";
 *
 * export async function onAccountReopened(outbox: Outbox, target: string) {
 *   const { reopened } = await replayDeliveries(outbox, { receivers: ["webhooks"], target, status: "cancelled" });
 *   console.log(`${reopened} webhooks are owed again`);
 * }
 * ```
 */
export async function replayDeliveries(
  outbox: Outbox,
  options: ReplayDeliveriesOptions,
): Promise<{ readonly reopened: number }> {
  const core = coreOf(outbox, OPERATION);
  requireValidOptions(
    options ??= {},
    [...REPLAY_OPTIONS, "deliveryIds", "status", "fingerprint", "since", "limit"],
    OPERATION,
  );
  requireSelection(options);
  core.registry.requireRunnable(options.receivers, "replay to");
  requireReplayOptions(core.storage, options, OPERATION);
  options = await unmask(core, options, OPERATION);
  const { eventIds, chosen } = await select(outbox, options);
  const { reopened, added } = await replay(core, eventIds, options, chosen);
  // A row counts as added if it was deleted after it was selected.
  return { reopened: reopened + added };
}

/** Inspects the events of the selected deliveries, like `previewReplay`. */
export async function previewReplayDeliveries(
  outbox: Outbox,
  options: ReplayDeliveriesOptions,
): Promise<ReplayPreview> {
  const { eventIds, chosen } = await select(outbox, options);
  return await previewReplay(coreOf(outbox, OPERATION), eventIds, options, chosen);
}

function requireSelection({ deliveryIds, status, fingerprint, limit }: ReplayDeliveriesOptions): void {
  requireDeliveryIds(deliveryIds, OPERATION);
  requireFingerprint(fingerprint, OPERATION);
  requireLimit(limit);
  if (status === undefined && deliveryIds === undefined) {
    throw new TypeError(`Cannot ${OPERATION}: give deliveryIds or a status, such as "cancelled", to select them`);
  }
  requireStatus(status, SETTLED, OPERATION);
}

async function select(
  outbox: Outbox,
  options: ReplayDeliveriesOptions,
): Promise<{ eventIds: string[]; chosen: ChosenTargets }> {
  const { receivers, target, deliveryIds, status, fingerprint, since, limit, signal } = options;
  const statuses = status === undefined ? SETTLED : [status];
  const filter = definedOptions({ statuses, receivers, target, fingerprint, since, signal });
  const core = coreOf(outbox, OPERATION);
  const { registry } = core;
  // Rows that will be skipped must not use up the limit, or repeated calls would never get past them.
  const counts = ({ eventName, receiverKey, status }: ListedDelivery): boolean => {
    // Routing an event again would repeat its inline receivers.
    if (receiverKey === ROUTER_KEY) return status !== "succeeded" && registry.events.has(eventName ?? "");
    return limit === undefined ||
      registry.receiversOf(eventName ?? "").some(({ key, policy }) => key === receiverKey && policy.mode === "durable");
  };
  const rows: Pick<ListedDelivery, "id" | "eventId" | "receiverKey" | "target">[] = [];
  const candidates = deliveryIds === undefined ? await matchingIds(core, filter) : validIds(deliveryIds);
  for (const ids of batchesOf(candidates.toSorted(byId))) {
    const page = await storedDeliveries(core, { ...filter, deliveryIds: ids, limit: BATCH_ROWS });
    for (const { id, eventId, receiverKey, target, completedAt } of page.deliveries.filter(counts).reverse()) {
      const row = { id, eventId, receiverKey, target };
      if (isPreviewed(row, options, instantOf(completedAt!, "the completion time"))) rows.push(row);
    }
    if (limit !== undefined && rows.length >= limit) break;
  }
  const byEvent = Map.groupBy(rows.slice(0, limit), ({ eventId }) => eventId);
  return {
    eventIds: [...byEvent.keys()],
    chosen: (eventId, key) => byEvent.get(eventId)!.filter((row) => row.receiverKey === key).map((row) => row.target),
  };
}
