/** The outbox of deno_cron.ts. It starts no cron or server, so the `owed` command can load it. */
import process from "node:process";
import { createOutbox, event, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";

export const OrderPlaced = event<{ item: string }>("orders.placed");

// Without `eager`, the receipt would wait for the next cron.
const receipt = receiver(OrderPlaced, "receipt", async ({ item }, { eventId, signal }) => {
  const url = process.env.MAIL_URL;
  if (!url) throw new Error("Set MAIL_URL to the address of the mail service");
  const body = `Receipt for ${item}`;
  const response = await fetch(url, { method: "POST", headers: { "idempotency-key": eventId }, body, signal });
  if (!response.ok) throw new Error(`The mail service answered ${response.status}`);
}, { eager: true });

export const outbox = createOutbox({
  storage: postgresStorage(process.env.DATABASE_URL, { driver: postgres, maxConnections: 5 }),
  receivers: [receipt],
  settings: {
    afterCommit: "background",
    // Deploy can kill an idle instance ten seconds after its last response.
    timeout: { seconds: 8 },
    // No relay listens, so a notification would be a wasted statement.
    wake: "poll",
  },
});
