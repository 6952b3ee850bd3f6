/**
 * Cancels the deliveries that an event does not have yet, because it waits to be routed, or to be accepted from SQL.
 * Each such event gets a request, which the relay applies to the deliveries that it adds; see `CANCEL_REQUEST_KEY`.
 */
import type { Core } from "../../core.ts";
import { listensTo } from "../../declaration/receiver.ts";
import { ownTransaction } from "../../firing/own_transaction.ts";
import { listingRecords } from "../../storage/contract/applications.ts";
import type { NewDelivery } from "../../storage/contract/records.ts";
import { CANCEL_REQUEST_KEY, type CancelRequest, isRoutingKey } from "../../storage/contract/routing.ts";
import { type UnroutedEvent, type UnroutedFilter, unroutedQueries } from "./unrouted_queries.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { StoredListing } from "../../announcing/declarations.ts";
import { batchesOf } from "../shared/filters.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import { cancellationQueries } from "../../storage/sql/queries/cancellation.ts";

/** What a cancellation selects. */
export interface Selection extends UnroutedFilter {
  readonly receiverKeys?: readonly string[] | undefined;
  readonly target?: string | undefined;
  readonly deliveryIds?: readonly string[] | undefined;
}

/** A request for one event. */
export interface PlannedRequest {
  readonly event: UnroutedEvent;
  readonly request: CancelRequest;
}

/** Lists the requests that a cancellation needs, oldest event first. Usually there are none. */
export async function requestsFor(
  core: Pick<Core, "storage" | "registry">,
  selection: Selection,
  within: StorageTransaction | undefined,
): Promise<PlannedRequest[]> {
  const { target, deliveryIds } = selection;
  const receiverKeys = selection.receiverKeys?.filter((key) => !isRoutingKey(key));
  if (deliveryIds !== undefined || receiverKeys?.length === 0) return [];
  const events = await core.storage.queries(unroutedQueries).matching(selection, within);
  if (events.length === 0) return [];
  if (receiverKeys === undefined) return events.map((event) => ({ event, request: { target } }));
  const mayListen = await listenerTest(core, selection, within);
  return events.flatMap((event) =>
    receiverKeys.filter((receiverKey) => mayListen(receiverKey, event.name))
      .map((receiverKey) => ({ event, request: { receiverKey, target } }))
  );
}

/**
 * Returns a test of whether a receiver may get an event. If this process does not list the receiver, it may get any.
 * But a cancellation that names no events would then reach all that wait, so it goes by the stored listings.
 */
async function listenerTest(
  { registry, storage }: Pick<Core, "storage" | "registry">,
  { key, eventIds, eventName }: Selection,
  within: StorageTransaction | undefined,
): Promise<(receiverKey: string, eventName: string) => boolean> {
  const namesEvents = key !== undefined || eventIds !== undefined || eventName !== undefined;
  // The read needs a connection, and the caller's transaction may hold the only one.
  const records = namesEvents || within ? [] : await storage.queries(applicationQueries).declarations();
  const listings = Map.groupBy(
    listingRecords(records).map(({ definition }): StoredListing => JSON.parse(definition)),
    ({ receiverKey }) => receiverKey,
  );
  return (receiverKey, name) => {
    const receiver = registry.receivers.get(receiverKey);
    if (receiver === undefined) return listings.get(receiverKey)?.some((one) => one.eventName === name) ?? true;
    return registry.events.has(name) && listensTo(receiver, registry.events.get(name)!);
  };
}

/**
 * Stores requests, and returns how many were new. It waits for a relay that is adding an event's deliveries, so the
 * caller must look for those afterwards.
 *
 * @throws {Error} if such deliveries are hidden by the snapshot of `within`
 */
export async function storeRequests(
  core: Core,
  planned: readonly PlannedRequest[],
  reason: string,
  within: StorageTransaction | undefined,
): Promise<number> {
  let stored = 0;
  for (const batch of batchesOf(planned)) {
    const store = (tx: StorageTransaction): Promise<number> => storeIn(core, batch, reason, tx);
    stored += await (within ? store(within) : ownTransaction(core, ({ storageTx }) => store(storageTx)));
  }
  return stored;
}

async function storeIn(
  { storage, clock }: Pick<Core, "storage" | "clock">,
  planned: readonly PlannedRequest[],
  reason: string,
  tx: StorageTransaction,
): Promise<number> {
  const rows = planned.map(({ event, request }): NewDelivery => ({
    eventId: event.id,
    receiverKey: CANCEL_REQUEST_KEY,
    target: JSON.stringify(request),
    maxAttempts: 1,
    orderKey: null,
    dueAt: null,
    dueInMs: null,
  }));
  await storage.addDeliveries(tx, rows, clock.now());
  if (await storage.queries(unroutedQueries).isRoutedUnseen(planned.map(({ event }) => event.deliveryId), tx)) {
    throw new Error(
      "Cannot cancel deliveries: a relay has routed one of the events since this transaction took its snapshot; " +
        "run the transaction again, or use READ COMMITTED",
    );
  }
  const added = (await storage.queries(cancellationQueries).unsuccessful(rows.map(({ eventId }) => eventId), tx))
    .filter(({ receiverKey, status }) => receiverKey === CANCEL_REQUEST_KEY && status === "pending");
  if (added.length === 0) return 0;
  return (await storage.queries(cancellationQueries).cancel(added.map(({ id }) => id), reason, clock.now(), tx)).length;
}
