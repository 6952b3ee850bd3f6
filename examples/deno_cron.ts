/**
 * Runs on Deno Deploy without a relay. A request delivers its own events after it has responded, and a cron picks up
 * retries and interrupted work. See docs/operations/serverless.md.
 *
 * 1. Copy this file and deno_cron_outbox.ts to your project's root. They need the npm packages postgres and hono.
 * 2. Attach a Postgres database to the app. Deploy sets DATABASE_URL, to a separate database for each branch.
 * 3. Set the app's pre-deploy command to `deno run -A deno_cron.ts migrate`, which also creates the `orders` table.
 * 4. Set MAIL_URL to an address that accepts the receipts.
 * 5. To scrape /metrics, set METRICS_TOKEN and send it as a bearer token.
 *
 * To run it locally, set DATABASE_URL and MAIL_URL, migrate, and run `deno run -A --unstable-cron deno_cron.ts`. Then
 * place an order with `curl -d '{"item":"tea"}' localhost:8000/orders`.
 */
/// <reference lib="deno.unstable" />
import { deliverPending, fire, pruneEvents } from "@owed/outbox";
import { createHealthApp } from "@owed/outbox/http";
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { OrderPlaced, outbox } from "./deno_cron_outbox.ts";

if (Deno.args[0] === "migrate") {
  await outbox.storage.migrate();
  await outbox.transaction((tx) => tx.client`create table if not exists orders (item text not null)`);
  await outbox.close();
  Deno.exit();
}

// Deploy finds only crons that are registered at the top level, before the server starts. Its managed database bills
// each statement, so a shorter interval costs more even while nothing is owed.
Deno.cron("deliver", "*/10 * * * *", async () => {
  console.log(await deliverPending(outbox, { deadline: { seconds: 45 }, concurrency: 10 }));
});
Deno.cron("prune", "5 3 * * *", async () => {
  await pruneEvents(outbox, { signal: AbortSignal.timeout(55_000) });
});

const app = new Hono();
app.post("/orders", async (c) => {
  const item = (await c.req.json<{ item?: unknown } | null>().catch(() => null))?.item;
  if (typeof item !== "string") return c.text('Send JSON such as {"item":"tea"}', 400);
  await outbox.transaction(async (tx) => {
    await tx.client`insert into orders (item) values (${item})`;
    await fire(tx, OrderPlaced({ item }));
  });
  return c.body(null, 201);
});
// The app's URL is public. Until METRICS_TOKEN is set, every request for the metrics is refused.
app.use("/metrics", bearerAuth({ token: Deno.env.get("METRICS_TOKEN") || crypto.randomUUID() }));
app.route("/", createHealthApp(outbox));
const server = Deno.serve(app.fetch);

// Deploy sends SIGINT five seconds before it kills an instance. `close` waits for the eager deliveries.
Deno.addSignalListener("SIGINT", async () => {
  await server.shutdown();
  await outbox.close();
  Deno.exit();
});
