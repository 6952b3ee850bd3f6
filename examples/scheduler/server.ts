/**
 * Delivers from a web process that a scheduler calls, without a relay. See deliver.sh and crontab.
 *
 * Set OWED_DELIVER_TOKEN to a long secret, and run
 * deno serve -A --port 8000 examples/scheduler/server.ts, or PORT=8000 bun examples/scheduler/server.ts
 */
import { createClient } from "@libsql/client";
import { createHealthApp } from "@owed/outbox/http";
import { libsqlStorage } from "@owed/outbox/libsql";
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import process from "node:process";
import { outbox as shop } from "../shop/outbox.ts";
import { createTables } from "../shop/schema.ts";

const { DATABASE_URL: url = "file:owed.db", OWED_DELIVER_TOKEN: token } = process.env;
if (!token) throw new Error("Cannot serve: OWED_DELIVER_TOKEN must be set to authenticate POST /outbox/deliver");
const outbox = shop(libsqlStorage(createClient({ url, timeout: 5000 })));
// So that the example runs on a new file. In production, migrate once before each release instead.
await outbox.storage.migrate();
await createTables(outbox);

const app = new Hono();
app.get("/", (c) => c.text("the shop"));
// This server is public. Until METRICS_TOKEN is set, every request for the metrics is refused.
app.use("/outbox/metrics", bearerAuth({ token: process.env.METRICS_TOKEN || crypto.randomUUID() }));
// Leaves time to respond on a platform with a 30-second request limit.
app.route("/outbox", createHealthApp(outbox, { token, deadline: { seconds: 25 } }));

export default app;
