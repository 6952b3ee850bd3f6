import { setTimeout as sleep } from "node:timers/promises";
import { attributed, deliverPending, fire, type Outbox } from "@owed/outbox";
import { PaymentReceived } from "../shop/events.ts";
import { makeOffer } from "../shop/offers.ts";
import { placeOrder } from "../shop/orders.ts";
import { currentMinute, isInThePast, MINUTE_MS, skipMinute } from "./clock.ts";

const SKUS = ["teapot", "kettle", "mug", "tray", "strainer", "caddy", "whisk"];

let nextOrderNumber = 1000;

/** Runs the past hour without waiting for it: each minute's orders are fired and delivered, and the clock skips on. */
export async function runPastHour(outbox: Outbox): Promise<void> {
  while (isInThePast()) {
    for (let count = ordersPerMinute(); count > 0; count--) await checkOut(outbox);
    await deliverPending(outbox, { lane: null, workerId: "relay-1" });
    skipMinute();
  }
}

/** Goes on placing orders at the same rate, in real time. */
export async function simulateCustomers(outbox: Outbox, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await checkOut(outbox);
    // Rejects only when the signal aborts, which ends the loop.
    await sleep(MINUTE_MS / ordersPerMinute(), undefined, { signal }).catch(() => {});
  }
}

/** Low, because the dashboard waits at its start until an hour of these orders has been delivered. */
function ordersPerMinute(): number {
  return Math.round(3 + 1.5 * Math.sin(currentMinute() / 6) + Math.random());
}

async function checkOut(outbox: Outbox): Promise<void> {
  const number = nextOrderNumber++;
  const orderId = `order-${number}`;
  const item = { customer: `customer-${number}@example.com`, sku: SKUS[number % SKUS.length]!, cents: 4900 };
  await attributed(
    { actor: `customer:${number}`, correlationId: `checkout-${number}` },
    () =>
      outbox.transaction(async (tx) => {
        await placeOrder(tx, { orderId, ...item, quantity: 1 });
        await fire(tx, PaymentReceived({ orderId, cents: item.cents }));
        if (number % 8 === 0) await makeOffer(tx, { offerId: `offer-${number}`, ...item });
      }),
  );
}
