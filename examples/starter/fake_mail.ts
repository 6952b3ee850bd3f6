// A stand-in for your mail service during development. It prints each mail, and sends none.
import process from "node:process";
import { serve } from "@hono/node-server";
import { Hono } from "hono";

const app = new Hono().post("/send", async (c) => {
  const { to, subject } = await c.req.json<{ to: string; subject: string }>();
  console.log(`To ${to}: ${subject}`);
  return c.body(null, 202);
});

const server = serve(
  { fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.MAIL_PORT ?? 8025) },
  ({ address, port }) => console.log(`Accepting mail at http://${address}:${port}/send`),
);
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => server.close());
