/**
 * Sends webhooks to three customers on a local server: one works, one is throttling and one has closed its endpoint.
 * @module
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, fire } from "@owed/outbox";
import { libsqlStorage, queuedClient } from "@owed/outbox/libsql";
import { Webhook } from "standardwebhooks";
import { InvoicePaid, register, SCHEMA, webhooks } from "./webhooks.ts";

const STATUSES: Record<string, number> = { working: 204, throttling: 429, closed: 410 };
const secrets = new Map<string, string>();

// The customers' side.
const server = createServer(async (request, response) => {
  const customer = request.url!.slice(1);
  new Webhook(secrets.get(customer)!).verify(await text(request), request.headers as Record<string, string>);
  console.log(`${customer}: signature verified, answering ${STATUSES[customer]}`);
  response.writeHead(STATUSES[customer]!).end();
}).listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = server.address() as AddressInfo;

const db = queuedClient(createClient({ url: ":memory:" }));
await db.execute(SCHEMA);
await using outbox = createOutbox({
  storage: libsqlStorage(db),
  // Omit allowAddress in production.
  receivers: [webhooks(db, { allowAddress: ({ address }) => address === "127.0.0.1" })],
});
for (const customer of Object.keys(STATUSES)) {
  secrets.set(customer, await register(db, customer, `http://127.0.0.1:${port}/${customer}`));
  await outbox.transaction((tx) => fire(tx, InvoicePaid({ customer, total: "49.00" })));
}

const { succeeded, failed, dead } = await deliverPending(outbox);
console.log(`${succeeded} delivered, ${failed} to retry, ${dead} dead`);
const { rows } = await db.execute("select customer from endpoints where not enabled");
console.log(`Disabled: ${rows.map(({ customer }) => customer).join(", ")}`);
server.close();
