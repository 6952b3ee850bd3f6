import type { Core } from "../../core.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { failedAttemptOf } from "./attempt_history.ts";
import { type KeyHold, keyHoldOf } from "./key_hold.ts";
import { maskField, maskOfEvent } from "./masks.ts";
import { erasedFields, type ShownDelivery, shownDelivery, type ShownEvent } from "./show.ts";
import { payloadOf, type ShownPayload } from "./shown_payload.ts";
import { explainWaiting } from "./waiting.ts";
import { attemptHistoryQueries } from "../../storage/sql/queries/attempt_history.ts";

/** A delivery with its event's identity and payload, as `showEvent` would show them. */
export interface DeliveryDetail extends ShownDelivery {
  readonly eventId: string;
  /** Null if the event was deleted. */
  readonly event: Pick<ShownEvent, "name" | "key" | "isErased"> | null;
  readonly payload: ShownPayload;
  readonly keyHold: KeyHold | null;
}

/** Loads one delivery with its attempts, without reading the rest of its fan-out. Returns null if it does not exist. */
export async function showDelivery(core: Core, deliveryId: string): Promise<DeliveryDetail | null> {
  const { storage, clock } = core;
  const now = clock.now();
  const [row] = isDeliveryId(deliveryId) ? await storage.findDeliveries({ deliveryId }, now) : [];
  if (!row) return null;
  const { id, eventId } = row;
  const [event] = await storage.findEvents({ ids: [eventId] });
  const failures = (await storage.queries(attemptHistoryQueries).ofEvent(eventId, id)).get(id)?.map(failedAttemptOf);
  const mask = await maskOfEvent(core, event);
  const waiting = (await explainWaiting(core, [row], now, event)).get(id);
  const key = maskField(mask, event?.key ?? null, "key", eventId);
  const keyHold = await keyHoldOf(core, row, event);
  return {
    ...shownDelivery(row, mask, failures, waiting),
    eventId,
    event: event ? { name: event.name, key, ...erasedFields(event) } : null,
    payload: event ? payloadOf(core.registry, event) : { withheld: "the event was deleted" },
    keyHold: keyHold && { ...keyHold, key: keyHold.key && key },
  };
}
