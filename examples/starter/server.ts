import process from "node:process";
import { serve } from "@hono/node-server";
import { createHealthApp } from "@owed/outbox/http";
import postgres from "postgres";
import { createApp } from "./app.ts";
import { outbox } from "./outbox.ts";

if (process.argv.length > 2) throw new Error("server.ts takes no arguments; put --env-file before its name");

// The outbox has its own connections. These are for queries outside its transactions.
const sql = postgres(process.env.DATABASE_URL!, { max: 5 });
const app = createApp(outbox, sql);

// Hono's node:http adapter runs under both Deno and Bun.
const server = serve(
  { fetch: app.fetch, hostname: process.env.HOST ?? "127.0.0.1", port: Number(process.env.PORT ?? 3000) },
  ({ address, port }) => console.log(`Listening on http://${address}:${port}`),
);

// Only this process can count the events that it fires, so it serves /metrics too, on a private port.
const metrics = serve(
  {
    fetch: createHealthApp(outbox).fetch,
    hostname: process.env.OWED_HOST ?? "127.0.0.1",
    port: Number(process.env.METRICS_PORT ?? 6934),
  },
  ({ address, port }) => console.log(`Metrics at http://${address}:${port}/metrics`),
);

// Finish the requests in progress, then close the pools. Nothing is left open, so the process ends.
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.once(signal, () => server.close(() => metrics.close(() => Promise.all([outbox.close(), sql.end()]))));
}
