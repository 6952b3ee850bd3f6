/**
 * Serves the dashboard for the example shop, with simulated customers and outages, on an in-memory database.
 * Run it with `deno task demo:dashboard [port]`.
 * @module
 */
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "@hono/node-server";
import { createClient } from "@libsql/client";
import { attributed, fire, runConsumer, runRelay } from "@owed/outbox";
import { createDashboard } from "@owed/outbox/dashboard";
import { libsqlStorage } from "@owed/outbox/libsql";
import { PaymentReceived } from "../shop/events.ts";
import { makeOffer } from "../shop/offers.ts";
import { placeOrder } from "../shop/orders.ts";
import { outbox as createShop } from "../shop/outbox.ts";
import { subscribe } from "../shop/partners.ts";
import { createTables } from "../shop/schema.ts";
import { accounting, bookShipment, broker, mailer, notifyStores, partnerApi, publishPayments } from "./services.ts";

const SKUS = ["teapot", "kettle", "mug", "tray", "strainer", "caddy", "whisk"];

const storage = libsqlStorage(createClient({ url: ":memory:" }));
await using outbox = createShop(storage, {
  mailer,
  http: partnerApi,
  extraReceivers: [bookShipment, notifyStores, publishPayments],
  settings: { maxAttempts: 3 },
});
await createTables(outbox);
await outbox.transaction((tx) => subscribe(tx, { id: "acme", url: "https://partner.example/orders" }));

async function checkOut(number: number): Promise<void> {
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

async function simulateCustomers(signal: AbortSignal): Promise<void> {
  for (let number = 1000; !signal.aborted; number++) {
    await checkOut(number);
    await sleep(150 + 80 * Math.sin(number / 20) + 100 * Math.random());
  }
}

// Admits everyone, which is acceptable only for made-up data on loopback.
const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "demo" }) });
const server = serve(
  { fetch: dashboard, hostname: "127.0.0.1", port: Number(process.argv[2] ?? 6934), overrideGlobalObjects: false },
  ({ port }) => console.log(`Dashboard at http://127.0.0.1:${port}/ (Ctrl+C stops it)`),
);

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
const { signal } = stop;
await Promise.all([
  runRelay(outbox, { signal, lane: null, workerId: "relay-1" }),
  runConsumer(accounting(storage), broker, { signal, workerId: "accounting-1" }),
  simulateCustomers(signal),
]);
server.close();
