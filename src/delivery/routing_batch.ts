// Finishes the fire of events that were stored without their deliveries: those of plain producers, and those from SQL.

import type { BatchContext } from "../declaration/batch.ts";
import { runningReceiver } from "../firing/ambient.ts";
import { buildDeliveries, immediateDeliveries } from "../firing/deliveries.ts";
import { isInline, runInline } from "../firing/fire_into.ts";
import type { Prepared } from "../firing/prepare.ts";
import type { TxScope } from "../firing/transaction.ts";
import type { NewDelivery } from "../storage/contract/records.ts";
import { CANCEL_REQUEST_KEY, type CancelRequest, isRoutingKey } from "../storage/contract/routing.ts";
import { byId } from "../storage/sql/claimed.ts";
import { OutOfTurn } from "./executor/call_handler.ts";
import type { DurableContext } from "./executor/context.ts";
import { cancellationQueries } from "../storage/sql/queries/cancellation.ts";

/** An event, and the deliveries that it is to get. Their delays do not count from the fire yet. */
export interface Routed<Event extends Prepared> {
  readonly event: Event;
  readonly deliveries: readonly NewDelivery[];
}

/** What differs between the two kinds of event. */
export interface RoutingSteps<Event extends Prepared> {
  /** Returns the event of the batch's member at `index`. An error fails only that member. */
  prepare(scope: TxScope, member: DurableContext, index: number): Event | Promise<Event>;
  /** Writes the deliveries of at least one event, in order. */
  store(scope: TxScope, routed: readonly Routed<Event>[]): Promise<void>;
  /** Whether the later events of a key go on at once after this error. */
  letsKeyContinue(error: unknown): boolean;
}

/**
 * Runs each event's `targets`, `due` and inline receivers, and adds its deliveries, all in the transaction that
 * acknowledges the batch. So an event is routed exactly once.
 *
 * On-commit receivers run after that transaction. If one cancels by key, it also reaches the key's later events that
 * still wait to be routed.
 */
export async function routeBatch<Event extends Prepared>(ctx: BatchContext, steps: RoutingSteps<Event>): Promise<void> {
  const scope = await ctx.transaction() as TxScope;
  const members = [...(ctx.deliveries as readonly DurableContext[]).entries()]
    .sort(([, a], [, b]) => byId(a.deliveryId, b.deliveryId));
  const running = runningReceiver(scope.core.storage)!;
  const routed: Routed<Event>[] = [];
  const store = async (): Promise<void> => {
    const stored = routed.splice(0);
    if (stored.length === 0) return;
    await steps.store(scope, stored);
    await applyCancelRequests(scope, stored.filter(({ event }) => event.isOwed).map(({ event }) => event.row.id));
  };
  // The deliveries that this transaction ends.
  const ended = new Set<string>();
  for (const [index, member] of members) {
    const { deliveryId, predecessorId, eventName } = member;
    // The predecessor is the previous delivery with the same ordering key. If it is still owed, this one must wait too.
    if (predecessorId !== undefined && !ended.has(predecessorId)) {
      ctx.fail(index, new OutOfTurn(`Delivery ${deliveryId} waits for delivery ${predecessorId}, which has its key`));
      continue;
    }
    // An inline receiver may fire events, which must not overtake the earlier events of this key.
    if (predecessorId !== undefined && scope.core.registry.receiversOf(eventName).some(isInline)) await store();
    running.routingId = deliveryId;
    try {
      const event = await steps.prepare(scope, member, index);
      const deliveries = await deliveriesOf(scope, event);
      event.isOwed = deliveries.length > 0;
      routed.push({ event, deliveries });
      ended.add(deliveryId);
    } catch (error) {
      if (steps.letsKeyContinue(error)) ended.add(deliveryId);
      ctx.fail(index, error);
    }
  }
  running.routingId = undefined;
  await store();
}

/** Cancels the deliveries that were asked for before they existed. Call it while the events are locked. */
async function applyCancelRequests({ core, storageTx }: TxScope, eventIds: readonly string[]): Promise<void> {
  if (eventIds.length === 0) return;
  const requests = await core.storage.queries(cancellationQueries).unsuccessful(
    eventIds,
    storageTx,
    CANCEL_REQUEST_KEY,
  );
  if (requests.length === 0) return;
  const unfinished = await core.storage.queries(cancellationQueries).unsuccessful(
    requests.map(({ eventId }) => eventId),
    storageTx,
  );
  const pending = unfinished.filter(({ status, receiverKey }) => status === "pending" && !isRoutingKey(receiverKey));
  const byEvent = Map.groupBy(pending, ({ eventId }) => eventId);
  for (const [reason, ofReason] of Map.groupBy(requests, ({ lastError }) => lastError ?? "")) {
    const ids = ofReason.flatMap(({ eventId, target: json }) =>
      // An erased event has no pending deliveries, so its blanked request is never parsed.
      (byEvent.get(eventId) ?? []).filter((delivery) => matches(JSON.parse(json), delivery)).map(({ id }) => id)
    );
    if (ids.length > 0) {
      await core.storage.queries(cancellationQueries).cancel([...new Set(ids)], reason, core.clock.now(), storageTx);
    }
  }
}

function matches(
  request: CancelRequest,
  { receiverKey, target }: Pick<NewDelivery, "receiverKey" | "target">,
): boolean {
  return (request.receiverKey ?? receiverKey) === receiverKey && (request.target ?? target) === target;
}

/** The application's callbacks run in a savepoint, so that their failure spares the rest of the batch. */
async function deliveriesOf(scope: TxScope, prepared: Prepared): Promise<NewDelivery[]> {
  const callsBack = prepared.receivers.some(({ policy }) =>
    policy.mode === "inline" || policy.targets !== undefined || typeof policy.due === "function"
  );
  if (!callsBack) return immediateDeliveries(scope.core, prepared) ?? await buildDeliveries(scope, prepared);
  return await scope.savepoint(async (inner) => {
    const deliveries = await buildDeliveries(inner, prepared);
    await runInline(inner, prepared);
    return deliveries;
  });
}
