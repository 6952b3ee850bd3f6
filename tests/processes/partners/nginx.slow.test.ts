/** Drains a backlog through nginx's limits, whose refusals have no Retry-After. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";
import { retryNow } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { withBody } from "../../support/http_server.ts";
import { type Nginx, startNginx } from "../../support/nginx.ts";
import { startRelay } from "../../support/relay.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { secret, withOwedReceipts, withOwedWebhooks } from "./guides.ts";

const LIMITS: Record<string, string> = {
  limit_req: "limit_req_zone $binary_remote_addr zone=one:1m rate=20r/s; limit_req zone=one burst=10 nodelay;",
  limit_conn: "limit_conn_zone $binary_remote_addr zone=one:1m; limit_conn one 2;",
};
/** Too many for the hang limit if each burst is followed by a wait of 30 seconds. */
const WEBHOOKS = 400;
/** About half are refused, many of them before the relay has slowed down. */
const MAX_REFUSED = 300;
const RECEIPTS = 60;

/** Starts nginx, and a service behind it that lists each request's webhook id, or else its path. */
async function startPartner(
  cleanup: AsyncDisposableStack,
  limits: string,
): Promise<{ nginx: Nginx; handled: unknown[] }> {
  const handled: unknown[] = [];
  const service = createServer(withBody(async (_, { url, headers }, response) => {
    // Requests must overlap to reach limit_conn.
    await takeTime(50);
    handled.push(headers["webhook-id"] ?? url);
    response.writeHead(204).end();
  })).listen(0, "127.0.0.1");
  cleanup.defer(() => void service.close());
  await once(service, "listening");
  const { port } = service.address() as AddressInfo;
  return { nginx: cleanup.use(await startNginx(`http://127.0.0.1:${port}`, limits)), handled };
}

function countOf(nginx: Nginx, status: number): number {
  return nginx.requests().filter((request) => request.status === status).length;
}

for (const [name, limits] of Object.entries(LIMITS)) {
  it(`the guide's webhooks pass ${name} without flooding it`, async () => {
    await using cleanup = new AsyncDisposableStack();
    const logs = await recordLogs();
    const { nginx, handled } = await startPartner(cleanup, limits);
    const outbox = await withOwedWebhooks(cleanup, { url: nginx.url, secret }, WEBHOOKS);
    await using relay = await startRelay(outbox);

    await waitFor(() => {
      // Only first tries count, because the number of others depends on how long this takes.
      const firstTries = new Map(nginx.requests().reverse().map(({ webhookId, status }) => [webhookId, status]));
      const refused = [...firstTries.values()].filter((status) => status === 503).length;
      assert.ok(refused < MAX_REFUSED, `nginx refused ${refused} of ${firstTries.size} first tries`);
      return firstTries.size === WEBHOOKS;
    }, { what: "each webhook to be tried", everyMs: 100 });
    assert.ok(countOf(nginx, 503) > 0, "the limit was never reached");

    await waitFor(async () => {
      // Otherwise each refusal would add up to a minute. This comes last, because it also ends suspensions.
      await retryNow(outbox, { limit: 1 });
      return handled.length >= WEBHOOKS;
    }, { what: "the refused webhooks to arrive", everyMs: 60 });
    const { succeeded } = await relay.stop();
    assert.deepEqual([succeeded, handled.length, new Set(handled).size], [WEBHOOKS, WEBHOOKS, WEBHOOKS]);
    assert.deepEqual(logs.lines("error"), []);
  });

  it(`the recipe for 429 drains a backlog through ${name}`, async () => {
    await using cleanup = new AsyncDisposableStack();
    const logs = await recordLogs();
    const { nginx, handled } = await startPartner(cleanup, `${limits} ${name}_status 429;`);
    await using relay = await startRelay(await withOwedReceipts(cleanup, nginx.url, RECEIPTS));
    await waitFor(() => handled.length >= RECEIPTS, { what: "each receipt to arrive" });
    const { succeeded } = await relay.stop();
    assert.deepEqual([succeeded, handled.length, new Set(handled).size], [RECEIPTS, RECEIPTS, RECEIPTS]);
    assert.ok(countOf(nginx, 429) > 0, "the limit was never reached");
    assert.deepEqual(logs.lines("error"), []);
  });
}
