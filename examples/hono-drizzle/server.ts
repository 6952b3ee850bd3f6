import { serve } from "@hono/node-server";
import { eq } from "drizzle-orm";
import { Hono } from "hono";
import { z } from "zod";
import { fire, joinTransaction, runRelay } from "@owed/outbox";
import { db, OrderPlaced, outbox } from "./outbox.ts";
import { loyalty, orders } from "./schema.ts";

const NewOrder = z.object({ email: z.email(), cents: z.int32().positive() });
const app = new Hono();

app.post("/orders", async (c) => {
  const input = NewOrder.safeParse(await c.req.json().catch(() => undefined));
  if (!input.success) return c.json({ error: z.prettifyError(input.error) }, 400);
  const order = await db.transaction(async (trx) => {
    const [order] = await trx.insert(orders).values(input.data).returning();
    await fire(joinTransaction(outbox, trx), OrderPlaced(order));
    return order;
  });
  return c.json(order, 201);
});

app.get("/points/:email", async (c) => {
  const [account] = await db.select().from(loyalty).where(eq(loyalty.email, c.req.param("email")));
  return c.json({ points: account?.points ?? 0 });
});

await outbox.storage.migrate();
const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());
const server = serve(
  { fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) },
  ({ port }) => console.log(`Listening on http://127.0.0.1:${port}`),
);

await runRelay(outbox, { signal: stop.signal });
await new Promise((resolve) => server.close(resolve));
await outbox.close();
await db.$client.end();
