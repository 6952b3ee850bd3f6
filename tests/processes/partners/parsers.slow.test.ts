/** Sends webhooks to Express, Fastify and Hono with their default JSON parsers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { deliverPending } from "../../../mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { freePort } from "../../support/free_port.ts";
import { startProcess, whenReady } from "../../support/processes.ts";
import { secret, withOwedPartnerWebhooks, withOwedWebhooks } from "./guides.ts";

const TOTALS = Array.from({ length: 10 }, (_, n) => `${n} €`);

// The default parsers keep no raw body, so the signature is checked on the parsed one. These payloads survive that.
const CUSTOMER = `
import { Webhook } from "standardwebhooks";
const totals = [];
function receive(body, headers) {
  if (body?.data) totals.push(new Webhook("${secret}").verify(JSON.stringify(body), headers).data.total);
  return "ok";
}
const address = { host: "127.0.0.1", port: Number(process.env.PORT) };
const ready = () => console.log("ready");
`;

const ROUTES = `
app.post("/", ({ body, headers }, response) => void response.send(receive(body, headers)));
app.get("/", (_, response) => void response.send(totals.splice(0).sort()));
const server = app.listen(address, ready) ?? app.server;`;

/** Each framework's packages, and the code that starts its `server`. */
const FRAMEWORKS: Record<string, [packages: string[], code: string]> = {
  Express: [["express@5.3.0"], `import express from "express"; const app = express().use(express.json()); ${ROUTES}`],
  Fastify: [["fastify@5.12.10"], `import fastify from "fastify"; const app = fastify(); ${ROUTES}`],
  Hono: [
    ["hono@5.0.10", "@hono/node-server@2.2.1"],
    `import { serve } from "@hono/node-server";
    import { Hono } from "hono";
    import { validator } from "hono/validator";
    const app = new Hono()
      .post("/", validator("json", (body) => body), (c) => c.text(receive(c.req.valid("json"), c.req.header())))
      .get("/", (c) => c.json(totals.splice(0).sort()));
    const server = serve({ fetch: app.fetch, hostname: address.host, port: address.port }, ready);`,
  ],
};

/** Installs a framework, starts its server, and returns the URL. */
async function startCustomer(cleanup: AsyncDisposableStack, packages: string[], code: string): Promise<string> {
  const { path } = cleanup.use(temporaryFile("server.mjs"));
  const flags = ["--prefix", dirname(path), "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"];
  execFileSync("npm", ["install", ...flags, ...packages, "standardwebhooks@1.4.2"]);
  // Node would close idle connections after five seconds, which races with a sender that has stalled.
  writeFileSync(path, `${CUSTOMER}${code}\nserver.keepAliveTimeout = 0;`);
  const PORT = String(await freePort());
  cleanup.use(await whenReady(startProcess(path, { cwd: dirname(path), env: { PORT } })));
  return `http://127.0.0.1:${PORT}`;
}

for (const [name, [packages, code]] of Object.entries(FRAMEWORKS)) {
  it(`${name} reads the webhooks of both brokers`, async () => {
    await using cleanup = new AsyncDisposableStack();
    const url = await startCustomer(cleanup, packages, code);
    for (const withOwed of [withOwedWebhooks, withOwedPartnerWebhooks]) {
      const outbox = await withOwed(cleanup, { url, secret }, TOTALS.length);
      assert.deepEqual(await deliverPending(outbox), { succeeded: TOTALS.length });
      assert.deepEqual(await (await fetch(url)).json(), TOTALS);
    }
  });
}
