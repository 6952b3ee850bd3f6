import { type DeliveryContext, event, type Receiver, receiver, type ReceiverOptions } from "../../../mod.ts";

/** What most cases fire. */
export const OrderPlaced = event<{ orderId: number }>("orders.placed");

/** Another one, fired because of the first. */
export const StockReserved = event<{ orderId: number }>("stock.reserved");

/** Keeps an outbox from being a plain producer, and does nothing else. */
export const UNRELATED: Receiver = receiver(event("never.fired"), "unrelated", () => {}, { mode: "inline" });

/** An order with this number. */
export const order = (orderId = 1) => OrderPlaced({ orderId });

/** A receiver of orders. */
export function onOrder(
  key: string,
  handler: (order: { orderId: number }, ctx: DeliveryContext) => unknown = () => {},
  options: ReceiverOptions = {},
): Receiver {
  return receiver(OrderPlaced, key, handler, options);
}

/** `OrderPlaced` with the key that an ordered receiver needs. An outbox can list only one of the two. */
export const KeyedOrderPlaced = event<{ orderId: number }>("orders.placed", {
  key: ({ orderId }) => `order-${orderId}`,
});

/** An order with this number as its key. */
export const keyedOrder = (orderId = 1) => KeyedOrderPlaced({ orderId });

/** A receiver of orders that have a key. */
export const onKeyedOrder: typeof onOrder = (key, handler = () => {}, options = {}) =>
  receiver(KeyedOrderPlaced, key, handler, options);

/** A receiver that fails each time. */
export function failing(key: string, options: ReceiverOptions = {}, error: unknown = new Error("no luck")): Receiver {
  return onOrder(key, () => {
    throw error;
  }, options);
}
