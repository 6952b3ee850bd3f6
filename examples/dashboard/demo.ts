/**
 * Serves the dashboard for the example shop, with simulated customers and outages, on an in-memory database. The shop
 * first runs through an hour of business on a faster clock, so that the charts have a history.
 * Run it with `deno task demo:dashboard [port]`.
 * @module
 */
import process from "node:process";
import { serve } from "@hono/node-server";
import { runConsumer, runRelay } from "@owed/outbox";
import { createDashboard } from "@owed/outbox/dashboard";
import { sqliteStorage } from "@owed/outbox/sqlite";
import { outbox as createShop } from "../shop/outbox.ts";
import { subscribe } from "../shop/partners.ts";
import { createTables } from "../shop/schema.ts";
import { openDatabase } from "./clock.ts";
import { runPastHour, simulateCustomers } from "./customers.ts";
import { configureLog, printFailures } from "./log.ts";
import { accounting, bookShipment, broker, mailer, notifyStores, partnerApi, publishPayments } from "./services.ts";

await configureLog();
const storage = sqliteStorage(openDatabase);
await using outbox = createShop(storage, {
  mailer,
  http: partnerApi,
  extraReceivers: [bookShipment, notifyStores, publishPayments],
  settings: { maxAttempts: 3 },
});
await createTables(outbox);
await outbox.transaction((tx) => subscribe(tx, "https://partner.example/orders"));

console.log("Running the shop's past hour...");
await runPastHour(outbox);

// Admits everyone, which is acceptable only for made-up data on loopback.
const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "demo" }) });
const server = serve(
  { fetch: dashboard, hostname: "127.0.0.1", port: Number(process.argv[2] ?? 6934), overrideGlobalObjects: false },
  ({ port }) => {
    const url = `http://127.0.0.1:${port}/`;
    console.log(`Dashboard at ${url} (Ctrl+C stops it)`);
    printFailures(url);
  },
);

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
const { signal } = stop;
await Promise.all([
  runRelay(outbox, { signal, lane: null, workerId: "relay-1" }),
  runConsumer(accounting(storage), broker, { signal, workerId: "accounting-1" }),
  simulateCustomers(outbox, signal),
]);
server.close();
