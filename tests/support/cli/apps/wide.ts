import { createOutbox, event, type Outbox, receiver, type Storage } from "../../../../mod.ts";

export const Ordered = event<{ n: number }>("shop.orders.placed-with-a-long-name", { key: ({ n }) => `order-${n}` });

/** Receivers with long keys. One fails with a long message. */
export default function outbox(storage: Storage): Outbox {
  return createOutbox({
    storage,
    receivers: [
      receiver(Ordered, "stock", () => {}),
      receiver(Ordered, "notifications.partner-webhooks.wholesale-customers", () => {
        throw new Error("POST https://partner.example/webhooks/orders failed (410): the subscription has been removed");
      }, { maxAttempts: 1 }),
      receiver(Ordered, "notifications.partner-webhooks.wholesale-customers2", () => {
        throw new Error("POST https://partner.example/webhooks/orders failed (503): the subscription service is away");
      }),
    ],
  });
}
