/**
 * Delivers once a minute on Deno Deploy, without a relay.
 *
 * 1. Attach a Postgres database to the app. Deploy sets DATABASE_URL, to a separate database for each branch.
 * 2. Set the app's pre-deploy command to `deno run -A examples/deno_cron.ts migrate`.
 * 3. To scrape /metrics, set METRICS_TOKEN and send it as a bearer token.
 *
 * To run it locally, set DATABASE_URL, migrate, and run `deno run -A --unstable-cron examples/deno_cron.ts`.
 */
/// <reference lib="deno.unstable" />
import { deliverPending, pruneEvents } from "@owed/outbox";
import { createHealthApp } from "@owed/outbox/http";
import { postgresStorage } from "@owed/outbox/postgres";
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import postgres from "postgres";
import { outbox as shop } from "./shop/outbox.ts";
import { createTables } from "./shop/schema.ts";

const outbox = shop(postgresStorage(Deno.env.get("DATABASE_URL"), { driver: postgres }));

if (Deno.args[0] === "migrate") {
  await outbox.storage.migrate();
  await createTables(outbox);
  await outbox.close();
  Deno.exit();
}

// Deno Deploy finds only crons that are registered at the top level, before the server starts.
Deno.cron("deliver and prune", "* * * * *", async () => {
  // Both deadlines end before the next run.
  const signal = AbortSignal.timeout(55_000);
  console.log(await deliverPending(outbox, { deadline: { seconds: 45 }, concurrency: 10 }));
  await pruneEvents(outbox, { signal });
});

const app = new Hono();
// The app's URL is public. Until METRICS_TOKEN is set, every request for the metrics is refused.
app.use("/metrics", bearerAuth({ token: Deno.env.get("METRICS_TOKEN") || crypto.randomUUID() }));
app.route("/", createHealthApp(outbox));
Deno.serve(app.fetch);
