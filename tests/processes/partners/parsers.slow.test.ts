/** Sends the guide's webhooks to Express and Fastify with their default JSON parsers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { deliverPending } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { temporaryFile } from "../../support/databases.ts";
import { freePort } from "../../support/free_port.ts";
import { startProcess, whenReady } from "../../support/processes.ts";
import { secret, withOwedWebhooks } from "./guides.ts";

const TOTALS = Array.from({ length: 10 }, (_, n) => `${n} €`);
/** Undoes the guide's header. */
const DEFAULT_TYPE = { "content-type": "application/cloudevents+json" };

// The default parsers keep no raw body, so the signature is checked on the parsed one. These payloads survive that.
const ROUTES = `
import { Webhook } from "standardwebhooks";
const totals = [];
app.post("/", ({ body, headers }, response) => {
  if (body) totals.push(new Webhook("${secret}").verify(JSON.stringify(body), headers).data.total);
  response.send("ok");
});
app.get("/", (_, response) => void response.send(totals.splice(0).sort()));
// Express would close idle connections after five seconds, which races with a sender that has stalled.
const server = app.listen({ host: "127.0.0.1", port: Number(process.env.PORT) }, () => console.log("ready"));
(app.server ?? server).keepAliveTimeout = 0;`;

/** Installs a framework, runs `setup` to create its `app`, and returns the server's URL. */
async function startCustomer(cleanup: AsyncDisposableStack, framework: string, setup: string): Promise<string> {
  const { path } = cleanup.use(temporaryFile("server.mjs"));
  const flags = ["--prefix", dirname(path), "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"];
  execFileSync("npm", ["install", ...flags, framework, "standardwebhooks@1.4.2"]);
  writeFileSync(path, setup + ROUTES);
  const PORT = String(await freePort());
  cleanup.use(await whenReady(startProcess(path, { cwd: dirname(path), env: { PORT } })));
  return `http://127.0.0.1:${PORT}`;
}

/** Returns how many webhooks succeeded, and the totals that the customer read. */
async function deliver(url: string, headers: Record<string, string> = {}): Promise<[number, string[]]> {
  await using cleanup = new AsyncDisposableStack();
  const { succeeded = 0 } = await deliverPending(
    await withOwedWebhooks(cleanup, { url, secret, headers }, TOTALS.length),
  );
  return [succeeded, await (await fetch(url)).json()];
}

it("Express reads the guide's webhooks, and loses those of the default type", async () => {
  await using cleanup = new AsyncDisposableStack();
  const setup = 'import express from "express"; const app = express().use(express.json());';
  const url = await startCustomer(cleanup, "express@5.3.0", setup);
  assert.deepEqual(await deliver(url), [TOTALS.length, TOTALS]);
  assert.deepEqual(await deliver(url, DEFAULT_TYPE), [TOTALS.length, []]);
});

it("Fastify reads the guide's webhooks, and the log explains its refusal of the default type", async () => {
  await using cleanup = new AsyncDisposableStack();
  const url = await startCustomer(cleanup, "fastify@5.12.10", 'import fastify from "fastify"; const app = fastify();');
  const logs = await recordLogs();
  assert.deepEqual(await deliver(url), [TOTALS.length, TOTALS]);
  assert.deepEqual(await deliver(url, DEFAULT_TYPE), [0, []]);
  assert.match(logs.problems("publishing").join(), /answered 415\. .*"content-type": "application\/json"/);
});
