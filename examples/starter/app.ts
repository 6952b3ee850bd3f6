import { fire, type Outbox } from "@owed/outbox";
import { createHealthApp } from "@owed/outbox/http";
import { Hono } from "hono";
import type { Sql, TransactionSql } from "postgres";
import { z } from "zod";
import { OrderPlaced } from "./events.ts";

const NewOrder = z.object({ email: z.email().max(254), cents: z.int32().positive() });

export function createApp(outbox: Outbox<TransactionSql>, sql: Sql): Hono {
  const app = new Hono();

  app.post("/orders", async (c) => {
    const input = NewOrder.safeParse(await c.req.json().catch(() => undefined));
    if (!input.success) return c.json({ error: z.prettifyError(input.error) }, 400);
    const { email, cents } = input.data;

    // The order and its event commit together, or not at all.
    const id = await outbox.transaction(async (tx) => {
      const [{ id }] = await tx.client<[{ id: number }]>`
        insert into orders (email, cents) values (${email}, ${cents}) returning id`;
      await fire(tx, OrderPlaced({ id, email, cents }));
      return id;
    });
    return c.json({ id }, 201);
  });

  app.get("/points/:email", async (c) => {
    const email = c.req.param("email");
    // A read needs no transaction. Inside one, read through its tx.client instead.
    const [account] = await sql`select points from loyalty where email = ${email}`;
    return c.json({ points: Number(account?.points ?? 0) });
  });

  // This port is public, so it gets only the probes. server.ts serves /metrics on a private port.
  const health = createHealthApp(outbox);
  app.on("GET", ["/livez", "/readyz"], (c) => health.fetch(c.req.raw));

  return app;
}
