import assert from "node:assert/strict";
import { deliverPending, publish } from "../../../../mod.ts";
import { verifyWebhook, webhookBroker } from "../../../../src/brokers/webhook/mod.ts";
import { type HookResponse, hookServer } from "../../../support/hook_server.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { order, OrderPlaced } from "../samples.ts";

const secret = "whsec_MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY=";

export const webhookCases: Cases = {
  "an event arrives as a signed CloudEvent, under its own id": async (given) => {
    await using server = await hookServer();
    const outbox = given.outbox([publish(webhookBroker(server.url, { secret }), OrderPlaced)]);
    const [id] = await given.fire(outbox, order(7));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    const [{ headers, body } = assert.fail()] = server.hooked;
    const names = ["webhook-id", "webhook-timestamp", "webhook-signature"];
    const message = await verifyWebhook(
      new Request("https://shop.example", {
        method: "POST",
        headers: Object.fromEntries(names.map((name) => [name, String(headers[name])])),
        body: new Uint8Array(body),
      }),
      secret,
    );
    const { specversion, id: eventId, type, data } = JSON.parse(new TextDecoder().decode(message.body));
    assert.deepEqual([message.id, specversion, eventId, type], [id, "1.0", id, "orders.placed"]);
    assert.equal(data.orderId, 7);
    assert.deepEqual(await given.outcomes(), ["publish.webhook succeeded 1"]);
  },

  "throttling uses no attempt and pauses other deliveries, for up to three days": async (given) => {
    await using server = await hookServer(() => ({ status: 429, headers: { "retry-after": "3600" } }));
    const to = publish(webhookBroker(server.url, { secret }), OrderPlaced, { batch: 1 });
    const { outbox, clock } = clocked(given, [to]);
    await given.fire(outbox, ...upTo(3).map(order));
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.equal(server.hooked.length, 1);
    assert.deepEqual((await given.outcomes()).toSorted(), [
      "publish.webhook failed 0",
      "publish.webhook pending 0",
      "publish.webhook pending 0",
    ]);
    clock.advance({ days: 3 });
    await deliverPending(outbox);
    assert.ok((await given.outcomes()).includes("publish.webhook dead 0"), String(await given.outcomes()));
  },

  "a publisher's giveUpAfter overrides the broker's": async (given) => {
    await using server = await hookServer(() => ({ status: 503 }));
    const to = publish(webhookBroker(server.url, { secret }), OrderPlaced, { giveUpAfter: { hours: 1 } });
    const { outbox, clock } = clocked(given, [to]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "events that get a 502 do not hold up others, and then use their attempts": async (given) => {
    await using server = await hookServer(({ body }) => ({
      status: /"orderId":[12]\b/.test(String(body)) ? 502 : 204,
    }));
    const publisher = publish(webhookBroker(server.url, { secret }), OrderPlaced, { maxAttempts: 1, batch: 1 });
    const { outbox, clock } = clocked(given, [publisher]);
    await given.fire(outbox, order(1), order(2));
    // A first failure suspends the publisher until the call returns.
    assert.deepEqual([await deliverPending(outbox), await deliverPending(outbox)], [{ failed: 1 }, { failed: 1 }]);
    clock.advance({ hours: 1 });
    await given.fire(outbox, order(3));
    assert.deepEqual(await deliverPending(outbox), { failed: 2, succeeded: 1 });
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 2 });
  },

  "dead-letters a retired URL and retries a failing one": async (given) => {
    let answer: HookResponse = { status: 500 };
    await using server = await hookServer(() => answer);
    const { outbox, clock } = clocked(given, [publish(webhookBroker(server.url, { secret }), OrderPlaced)]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["publish.webhook failed 1"]);
    answer = { status: 410 };
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.match((await given.row()).lastError ?? "", /PermanentFailure: Cannot publish event .* answered 410/);
  },
};
