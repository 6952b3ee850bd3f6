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

export const broker = inProcessBroker();

export const mailer: Mailer = { send: () => sleep(10 + 30 * Math.random()) };

let firstCallAt: number | undefined;

/** Down for the first 20 seconds of every minute from its first call. */
export const partnerApi: Http = async () => {
  await sleep(30 + 90 * Math.random());
  firstCallAt ??= Date.now();
  if ((Date.now() - firstCallAt) % 60_000 > 20_000) return new Response(null, { status: 204 });
  throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED partner.example:443") });
};

const STORES = Array.from({ length: 12 }, (_, n) => `store-${String(n + 1).padStart(2, "0")}.example`);
const startedAt = Date.now();

/**
 * Sends each payment to three stores. In the first minute one is down, and its retries then wait for an hour. Another
 * asks for a pause of five minutes.
 */
export const notifyStores = receiver(PaymentReceived, "stores.notify", async (_payment, { target }) => {
  await sleep(10 + 30 * Math.random());
  if (Date.now() - startedAt >= 60_000) return;
  if (target === STORES[6]) throw new Error(`HTTP 502 from https://${target}/hooks`);
  if (target === STORES[9]) {
    throw new RetryAfter({ minutes: 5 }, { reason: "HTTP 429", counts: false, pauses: "target" });
  }
}, {
  targets: ({ orderId }) => STORES.filter((_, n) => n % 4 === Number(orderId.slice(-2)) % 4),
  backoff: { base: { hours: 1 } },
  giveUpAfter: { days: 1 },
});

let bookings = 0;

/** Ordered by product, so a rejected booking blocks that product's later ones. */
export const bookShipment = receiver(StockReserved, "shipping.book", ({ orderId }) => {
  if (++bookings % 500 === 10) throw new PermanentFailure(`The carrier rejected the address of ${orderId}`);
}, { ordered: true, onDead: "block" });

export const publishPayments = publish(broker, PaymentReceived, { topic: "payments" });

export function accounting(storage: Storage): Consumer {
  let entries = 0;
  const payments = handle(PaymentReceived, ({ orderId }) => {
    if (++entries % 100 === 5) throw new PermanentFailure(`The ledger is closed for ${orderId}`);
  });
  return consumer("accounting", { storage, handlers: { payments } });
}
