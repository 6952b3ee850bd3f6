/**
 * The receiver that routes the events of plain producers; see `storage/contract/routing.ts`. Every outbox that lists a
 * receiver has it, but it is not among those that are listed.
 */
import type { BatchContext } from "../declaration/batch.ts";
import { anyEvent } from "../declaration/event.ts";
import { ordersByDeclaredKey } from "../declaration/ordering_keys.ts";
import { declareReceiver, type Receiver } from "../declaration/receiver.ts";
import { policyOf } from "../declaration/receiver_policy.ts";
import { registerAfterCommit } from "../firing/fire_into.ts";
import { keyOf, type Prepared } from "../firing/prepare.ts";
import { countedFrom } from "../firing/stored_deliveries.ts";
import type { TxScope } from "../firing/transaction.ts";
import type { EventRecord } from "../storage/contract/records.ts";
import { ROUTER_BATCH_SIZE, ROUTER_KEY } from "../storage/contract/routing.ts";
import { routeBatch, type Routed } from "./routing_batch.ts";
import { routingQueries } from "./fetcher/routing_queries.ts";
import type { Registry } from "../declaration/registry.ts";

/** Declares the router. */
export function declareRouter(): Receiver {
  const policy = policyOf(ROUTER_KEY, {
    batch: { max: ROUTER_BATCH_SIZE },
    // A second batch would mostly wait for the keys of the first.
    concurrency: 1,
    // Routing serves every lane, so it must go on while one is paused or suspended.
    lane: ROUTER_KEY,
  });
  return declareReceiver({ key: ROUTER_KEY, events: anyEvent, handler: route as Receiver["handler"], policy });
}

/** @param payloads decoded only for the events whose receivers read them here */
function route(payloads: readonly unknown[], ctx: unknown): Promise<void> {
  return routeBatch(ctx as BatchContext, {
    prepare: ({ core }, { event }, index): Prepared => ({
      row: {
        ...event,
        key: orderingKeyOf(core.registry, event, payloads[index]),
        dedupeKey: null,
        suppressedReason: null,
        retentionSeconds: null,
        deleteWhen: null,
      },
      decoded: payloads[index],
      receivers: core.registry.receiversOf(event.name),
      isOwed: false,
    }),
    store,
    // The next claim decides, because a receiver may want a dead event to block its key.
    letsKeyContinue: () => false,
  });
}

/** A producer of an older release may not declare the key yet. As in a backfill, the event's row then keeps none. */
function orderingKeyOf(registry: Registry, { name, key }: EventRecord, decoded: unknown): string | null {
  return key ?? (ordersByDeclaredKey(registry, name) ? keyOf(registry.events.get(name)!, decoded) : null);
}

async function store(scope: TxScope, routed: readonly Routed<Prepared>[]): Promise<void> {
  const { core: { storage, clock }, storageTx } = scope;
  const deliveries = routed.flatMap(({ deliveries }) => deliveries);
  const delayed = new Set(deliveries.filter(({ dueInMs }) => dueInMs !== null).map(({ eventId }) => eventId));
  const firedAt = delayed.size > 0 ? await storage.queries(routingQueries).firedAt([...delayed], storageTx) : undefined;
  const scheduled = deliveries.map((delivery) => {
    const from = firedAt?.get(delivery.eventId);
    return from === undefined ? delivery : { ...delivery, ...countedFrom(from, delivery) };
  });
  if (scheduled.length > 0) await storage.addDeliveries(storageTx, scheduled, clock.now());
  for (const { event } of routed) registerAfterCommit(scope, event, true);
}
