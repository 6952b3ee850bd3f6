// Simulated services, which use no network. Their faults pass, so requeueing from the dashboard succeeds.
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Consumer,
  consumer,
  handle,
  PermanentFailure,
  publish,
  receiver,
  RetryAfter,
  type Storage,
} from "@owed/outbox";
import { inProcessBroker } from "@owed/outbox/testing";
import { PaymentReceived, StockReserved } from "../shop/events.ts";
import type { Mailer } from "../shop/mailer.ts";
import type { Http } from "../shop/partners.ts";
import { currentMinute, isInThePast } from "./clock.ts";

export const broker = inProcessBroker();

/** Takes as long as a call to a service, except in the past hour, which has to pass quickly. */
async function callService(typicalMs: number): Promise<void> {
  if (!isInThePast()) await sleep(typicalMs * (0.5 + Math.random()));
}

export const mailer: Mailer = { send: () => callService(25) };

/** Down for five minutes in every twenty. One outage ends a minute after the dashboard starts. */
export const partnerApi: Http = async () => {
  await callService(75);
  if ((currentMinute() + 4) % 20 >= 5) return new Response(null, { status: 204 });
  throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED partner.example:443") });
};

const STORES = Array.from({ length: 12 }, (_, n) => `store-${String(n + 1).padStart(2, "0")}.example`);

/**
 * Sends each payment to three stores. In the minutes before the dashboard starts, one is down, and its retries then wait
 * for up to an hour. Another asks for a pause of five minutes.
 */
export const notifyStores = receiver(PaymentReceived, "stores.notify", async (_payment, { target }) => {
  await callService(25);
  if (currentMinute() < 54 || currentMinute() > 60) return;
  if (target === STORES[6]) throw new Error(`HTTP 502 from https://${target}/hooks`);
  if (target === STORES[9]) {
    throw new RetryAfter({ minutes: 5 }, { reason: "HTTP 429", counts: false, pauses: "target" });
  }
}, {
  targets: ({ orderId }) => STORES.filter((_, n) => n % 4 === Number(orderId.slice(-2)) % 4),
  backoff: { base: { hours: 1 } },
  giveUpAfter: { days: 1 },
});

let hasRejected = false;

/** Ordered by product, so the one booking that is rejected blocks that product's later ones. */
export const bookShipment = receiver(StockReserved, "shipping.book", ({ orderId }) => {
  if (hasRejected || currentMinute() < 48) return;
  hasRejected = true;
  throw new PermanentFailure(`The carrier rejected the address of ${orderId}`);
}, { ordered: true, onDead: "block" });

export const publishPayments = publish(broker, PaymentReceived, { topic: "payments" });

export function accounting(storage: Storage): Consumer {
  let entries = 0;
  const payments = handle(PaymentReceived, ({ orderId }) => {
    if (++entries % 100 === 5) throw new PermanentFailure(`The ledger is closed for ${orderId}`);
  });
  return consumer("accounting", { storage, handlers: { payments } });
}
