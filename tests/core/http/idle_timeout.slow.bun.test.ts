import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { Hono } from "hono";
import { Webhook } from "standardwebhooks";
import { createOutbox, event, fire, type Outbox, receiver, type TaskMessage } from "@owed/outbox";
import { createDashboard } from "@owed/outbox/dashboard";
import { handleTaskRequest, httpTasks } from "@owed/outbox/http-tasks";
import { libsqlStorage } from "@owed/outbox/libsql";
import { verifyWebhook } from "@owed/outbox/webhook";
import { serveApp } from "../../../src/http/serve.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { waitFor } from "../../support/wait_for.ts";

type Handler = (request: Request, server: object) => Response | Promise<Response>;
declare const Bun: {
  serve(options: { hostname: string; port: number; fetch: Handler }): { url: URL } & AsyncDisposable;
};

const token = "correct-horse-battery";
const secret = `whsec_${btoa("a secret of thirty-two bytes....")}`;
const headers = { authorization: `Bearer ${token}` };
const Placed = event("orders.placed");

it("slow routes still answer after Bun's default server has closed an idle request", async () => {
  await using cleanup = new AsyncDisposableStack();
  const gate = Promise.withResolvers<void>();
  let held = 0;
  const hold = async (): Promise<void> => {
    held++;
    await gate.promise;
  };
  const serve = (fetch: Handler): string =>
    cleanup.use(Bun.serve({ hostname: "127.0.0.1", port: 0, fetch })).url.origin;

  async function withSlowReceiver(): Promise<Outbox> {
    const storage = libsqlStorage(createClient({ url: ":memory:" }));
    const outbox = cleanup.use(createOutbox({ storage, receivers: [receiver(Placed, "mail", hold)] }));
    await outbox.transaction((tx) => fire(tx, Placed({})));
    return outbox;
  }

  async function deliver(listen: (app: Hono) => string | Promise<string>): Promise<string> {
    const url = await listen(new Hono().route("/outbox", patientHealthApp(await withSlowReceiver(), { token })));
    const response = await fetch(`${url}/outbox/deliver?deadline=10m`, { method: "POST", headers });
    return `${response.status} with ${(await response.json()).counts.succeeded} delivered`;
  }

  async function openDashboard(mount: (dashboard: ReturnType<typeof createDashboard>) => Handler): Promise<number> {
    const client = createClient({ url: ":memory:" });
    const outbox = cleanup.use(createOutbox({ storage: libsqlStorage(client), receivers: [] }));
    await outbox.storage.migrate();
    // Every query of the dashboard is slow.
    const execute = client.execute.bind(client);
    client.execute = (async (...args: Parameters<typeof execute>) => {
      await hold();
      return await execute(...args);
    }) as typeof execute;
    return (await fetch(serve(mount(createDashboard(outbox, { token }))), { headers })).status;
  }

  async function sendTask(): Promise<string> {
    const url = serve((request) => handleTaskRequest(request, { secret, work: hold }));
    await httpTasks({ url, secret }).enqueue({} as TaskMessage, { signal: new AbortController().signal });
    return "accepted";
  }

  async function sendWebhook(): Promise<number> {
    const url = serve(async (request) => {
      await verifyWebhook(request, secret);
      await hold();
      return new Response(null, { status: 204 });
    });
    const now = new Date();
    const signed = {
      "webhook-id": "1",
      "webhook-timestamp": String(Math.floor(now.getTime() / 1000)),
      "webhook-signature": new Webhook(secret).sign("1", now, "{}"),
    };
    return (await fetch(url, { method: "POST", headers: signed, body: "{}" })).status;
  }

  const requests = {
    deliver: deliver((app) => serve(app.fetch)),
    deliverWithBindings: deliver((app) => serve((request, server) => app.fetch(request, { server }))),
    deliverOnTheCommandsServer: deliver(async (app) =>
      cleanup.adopt(await serveApp(app, "127.0.0.1", 0), (server) => server.close()).url
    ),
    dashboard: openDashboard((dashboard) => dashboard),
    dashboardInHono: openDashboard((dashboard) => new Hono().all("/", (c) => dashboard(c.req.raw, c.env)).fetch),
    task: sendTask(),
    webhook: sendWebhook(),
  };
  const answers = Promise.all(Object.entries(requests).map(async ([name, sent]) => [name, await sent.catch(String)]));
  try {
    await waitFor(() => held >= Object.keys(requests).length, { what: "every request to wait" });
    // This request starts last, so by the time Bun closes it, the others have been silent for longer.
    await assert.rejects(fetch(serve(() => gate.promise.then(() => new Response()))), { code: "ECONNRESET" });
  } finally {
    gate.resolve();
  }
  assert.deepEqual(Object.fromEntries(await answers), {
    deliver: "200 with 1 delivered",
    deliverWithBindings: "200 with 1 delivered",
    deliverOnTheCommandsServer: "200 with 1 delivered",
    dashboard: 200,
    dashboardInHono: 200,
    task: "accepted",
    webhook: 204,
  });
});
