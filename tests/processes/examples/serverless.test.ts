import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";
import process from "node:process";
import { promisify } from "node:util";
import { createClient } from "@libsql/client";
import { createOutbox, event, fire, type Outbox, receiver, retryNow } from "@owed/outbox";
import type { HealthApp } from "@owed/outbox/http";
import { libsqlStorage } from "@owed/outbox/libsql";
import { postgresStorage } from "@owed/outbox/postgres";
import { placeOrder } from "../../../examples/shop/orders.ts";
import { outbox as shop } from "../../../examples/shop/outbox.ts";
import { serveApp } from "../../../src/http/serve.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { runtimePath } from "../../support/processes.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const token = "correct-horse-battery";

async function placed(outbox: Outbox): Promise<string> {
  const order = { orderId: "1", customer: "ada@example.com", sku: "lamp", quantity: 1, cents: 4900 };
  return (await outbox.transaction((tx) => placeOrder(tx, order)))!;
}

/** Imports the server, which reads these variables on load. Other tests share this process's environment. */
async function loaded(variables: Record<string, string>): Promise<HealthApp> {
  const before = { ...process.env };
  Object.assign(process.env, variables);
  try {
    return (await import("../../../examples/scheduler/server.ts")).default;
  } finally {
    for (const name of Object.keys(variables)) {
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
    }
  }
}

async function statuses(outbox: Outbox, eventId: string): Promise<string[]> {
  const rows = await backendOf(outbox.storage).findDeliveries({ eventId });
  return rows.map(({ receiverKey, status }) => `${receiverKey} ${status}`);
}

const delivered = ["stock.reserve succeeded", "receipts.email succeeded", "audit.trail succeeded"];

it("the Deno Deploy example migrates, registers its crons before the server, delivers, and guards its metrics", async () => {
  await using database = await freshDatabase();
  const env = {
    ...process.env,
    DATABASE_URL: database.url.replace("postgres:", "postgresql:"),
    METRICS_TOKEN: "",
    MAIL_URL: "",
  };
  const run = (file: string, ...args: string[]) =>
    promisify(execFile)(runtimePath("deno"), ["run", "-A", new URL(file, import.meta.url).pathname, ...args], { env });
  await run("../../../examples/deno_cron.ts", "migrate");
  const Placed = event<{ item: string }>("orders.placed");
  const receivers = [receiver(Placed, "receipt", () => {})];
  await using outbox = createOutbox({ storage: postgresStorage(database.url), receivers });
  const eventId = (await outbox.transaction((tx) => fire(tx, Placed({ item: "tea" }))))!;
  // The next deployment migrates again.
  await run("../../../examples/deno_cron.ts", "migrate");
  const responses = async () => JSON.parse((await run("cron_host.ts")).stdout.trim().split("\n").at(-1)!);
  assert.deepEqual(await responses(), { livez: 200, metrics: 401, metricsWithToken: 401 });
  assert.deepEqual(await statuses(outbox, eventId), ["receipt failed"], "MAIL_URL is not set");

  await using mail = createServer((_request, response) => response.end()).listen(0, "127.0.0.1");
  await once(mail, "listening");
  env.MAIL_URL = `http://127.0.0.1:${(mail.address() as AddressInfo).port}`;
  env.METRICS_TOKEN = "scraper";
  await retryNow(outbox, { receivers: ["receipt"] });
  assert.deepEqual(await responses(), { livez: 200, metrics: 401, metricsWithToken: 200 });
  assert.deepEqual(await statuses(outbox, eventId), ["receipt succeeded"]);
});

it("the script for a scheduler calls the server until nothing is due, and the metrics need their own token", async () => {
  await using file = temporaryFile();
  // On a new file, so that the server must create every table.
  const app = await loaded({ DATABASE_URL: file.url, OWED_DELIVER_TOKEN: token, METRICS_TOKEN: "scraper" });
  await using outbox = shop(libsqlStorage(createClient({ url: file.url })));
  const eventId = await placed(outbox);
  const server = await serveApp(app, "127.0.0.1", 0);
  try {
    const script = new URL("../../../examples/scheduler/deliver.sh", import.meta.url).pathname;
    const env = { ...process.env, SHOP_URL: server.url, OWED_DELIVER_TOKEN: token };
    const { stdout } = await promisify(execFile)("sh", [script], { env });
    assert.match(stdout, /"succeeded":\d/);
    assert.match(stdout, /"more":false/);
    assert.deepEqual(await statuses(outbox, eventId), delivered);
    const wrong = { ...env, OWED_DELIVER_TOKEN: "wrong-wrong-wrong-wrong" };
    await assert.rejects(promisify(execFile)("sh", [script], { env: wrong }), /401/);
    const scrape = async (headers = {}) => (await app.request("/outbox/metrics", { headers })).status;
    assert.equal(await scrape(), 401);
    assert.equal(await scrape({ authorization: `Bearer ${token}` }), 401);
    assert.equal(await scrape({ authorization: "Bearer scraper" }), 200);
  } finally {
    await server.close();
  }
});
