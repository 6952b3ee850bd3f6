import { inside, type OutboxSetup } from "../core.ts";
import type { DeliveryContext } from "../declaration/context.ts";
import { type EventDefinition, isEvent } from "../declaration/event.ts";
import { otherCopyHint, RELOAD_ADVICE } from "../util/copies.ts";

// The symbol in the result is a brand, in the type only. Without it, a failed check would also rule out every other
// event whose payload has the same fields. A built-in symbol needs no export, and stays out of an editor's completions.
/**
 * Narrows the payload in a receiver of several events or of `anyEvent`, or in its `targets` or `due`. It compares the
 * event's name, so events may have the same fields. An older version matches too, because its payload has been
 * upgraded. A false result narrows nothing, so check each event that you handle.
 *
 * @param _payload the payload to narrow, which is not read
 * @param ctx the context that came with the payload; in a batch, its element of `ctx.deliveries`
 * @returns whether the payload belongs to this event
 * @throws {TypeError} for an invalid event or context, or if the outbox has another declaration of the matching event
 *
 * @example Tell two events apart
 * ```ts
 * import { event, isPayloadOf, receiver } from "@owed/outbox";
 *
 * const Paid = event<{ orderId: number; cents: number }>("orders.paid");
 * const Shipped = event<{ orderId: number; carrier: string }>("orders.shipped");
 * export const timeline = receiver([Paid, Shipped], "orders.timeline", (order, ctx) => {
 *   if (isPayloadOf(Paid, order, ctx)) console.log(order.cents);
 *   if (isPayloadOf(Shipped, order, ctx)) console.log(order.carrier);
 * });
 * ```
 */
export function isPayloadOf<Input, Output>(
  event: EventDefinition<Input, Output>,
  _payload: unknown,
  ctx: Pick<DeliveryContext, "eventName" | "receiverKey">,
): _payload is Output & { readonly [Symbol.species]: unknown } {
  if (!isEvent(event)) {
    throw new TypeError(`Cannot narrow a payload: the first argument must be made by event()${otherCopyHint(event)}`);
  }
  if (typeof ctx?.eventName !== "string") {
    throw new TypeError(
      "Cannot narrow a payload: the third argument must be the receiver's ctx, or in a batch one of ctx.deliveries",
    );
  }
  if (ctx.eventName !== event.name) return false;
  // A test's hand-written context has no outbox.
  const core = (ctx as { [inside]?: { core: OutboxSetup } })[inside]?.core;
  if (core === undefined || core.registry.events.get(event.name) === event) return true;
  throw new TypeError(
    `Cannot narrow a payload of receiver "${ctx.receiverKey}": it was decoded with another declaration of ` +
      `"${event.name}", so declare the event once and import it. ${RELOAD_ADVICE}`,
  );
}
