import type { Core } from "../../core.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { isErased } from "../../storage/contract/erased.ts";
import { failedAttemptOf } from "./attempt_history.ts";
import { type ShownDelivery, shownDelivery } from "./show.ts";
import { explainWaiting } from "./waiting.ts";

/** A delivery with the identity of its event. */
export interface DeliveryDetail extends ShownDelivery {
  readonly eventId: string;
  /** Null if the event was deleted. */
  readonly event: { readonly name: string; readonly key: string | null; readonly isErased: boolean } | null;
}

/** Loads one delivery with its attempts, without reading the rest of its fan-out. Returns null if it does not exist. */
export async function showDelivery(core: Core, deliveryId: string): Promise<DeliveryDetail | null> {
  const { storage, clock } = core;
  const now = clock.now();
  const [row] = isDeliveryId(deliveryId) ? await storage.findDeliveries({ deliveryId }, now) : [];
  if (!row) return null;
  const { id, eventId } = row;
  const [event] = await storage.findEvents({ ids: [eventId] });
  const failures = (await storage.operations.failuresOfEvent(eventId, id)).get(id)?.map(failedAttemptOf);
  const waiting = (await explainWaiting(core, [row], now, event)).get(id);
  return {
    ...shownDelivery(row, failures, waiting),
    eventId,
    event: event ? { name: event.name, key: event.key, isErased: isErased(event) } : null,
  };
}
