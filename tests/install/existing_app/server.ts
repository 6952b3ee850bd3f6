/** Sends one request to a route that fires, and prints the status. */
import { fire } from "@owed/outbox";
import { createHealthApp } from "@owed/outbox/http";
import { Hono } from "hono";
import { OrderPlaced, outbox } from "./outbox.ts";

const app = new Hono().route("/health", createHealthApp(outbox)).post("/orders", async (c) => {
  await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 7 })));
  return c.body(null, 201);
});

console.log(`status ${(await app.request("/orders", { method: "POST" })).status}`);
await outbox.close();
