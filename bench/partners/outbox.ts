/**
 * The application, with the settings of `docs/messaging/webhooks.md`. Run as `outbox.ts <url>`, it is the relay.
 * @module
 */
import process from "node:process";
import postgres from "postgres";
import { createOutbox, event, type Outbox, publish, runRelay } from "../../mod.ts";
import { customerWebhookBroker } from "../../src/brokers/webhook/mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";

/** A customer's id is the port of its endpoint. */
export const InvoicePaid = event<{ customerId: string; total: string }>("invoice.paid");

export function openOutbox(url: string): Outbox {
  const secret = `whsec_${btoa("k".repeat(32))}`;
  const broker = customerWebhookBroker(
    (port) => ({ url: `http://127.0.0.1:${port}/hooks`, secret, headers: { "content-type": "application/json" } }),
    { allowAddress: ({ address }) => address === "127.0.0.1" },
  );
  const webhooks = publish(broker, InvoicePaid, {
    targets: ({ customerId }) => [customerId],
    perTarget: { rateLimit: { max: 50, per: { seconds: 1 } } },
  });
  return createOutbox({ storage: postgresStorage(url, { driver: postgres }), receivers: [webhooks] });
}

if (import.meta.main) await runRelay(openOutbox(process.argv[2]!), { onReady: () => console.log("ready") });
