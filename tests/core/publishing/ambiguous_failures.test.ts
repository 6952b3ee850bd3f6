import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  type Broker,
  BrokerUnavailable,
  deliverPending,
  type DeliveryFailure,
  event,
  fire,
  publish,
  type PublishOptions,
  receiver,
  retryNow,
} from "../../../mod.ts";
import { webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import { withBody } from "../../support/http_server.ts";
import { secret } from "./customer_webhooks/send.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Sent = event<{ name: string; key?: string }>("sent", { key: ({ name, key }) => key ?? name });

type Failure = "502" | "reset" | "silence";

/** An endpoint that fails events named "bad...", and every event while it is down. */
async function given(
  failure: Failure,
  options: PublishOptions = {},
  timeout = { seconds: 60 },
  defaults?: Broker["defaults"],
) {
  const state = { isDown: false, acceptsBad: false, accepted: [] as string[], dead: [] as DeliveryFailure[] };
  const server = createServer(withBody((body, request, response) => {
    const { data: { name } } = JSON.parse(body.toString()) as { data: { name: string } };
    if (!state.isDown && (state.acceptsBad || !name.startsWith("bad"))) {
      state.accepted.push(name);
      response.writeHead(204, { connection: "close" }).end();
    } else if (failure === "502") response.writeHead(502, { connection: "close" }).end();
    else if (failure === "reset") request.socket.destroy();
  }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const webhook = webhookBroker(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { secret, timeout });
  // On a busy machine, a good event would exceed the short timeouts too.
  const isInstant = (body: Uint8Array) => failure === "silence" && !new TextDecoder().decode(body).includes('"bad"');
  const broker: Broker = {
    ...webhook,
    ...defaults && { defaults },
    send: (message, options) => isInstant(message.body) ? Promise.resolve() : webhook.send(message, options),
  };
  const onFailure = (one: DeliveryFailure) => void (one.status === "dead" && state.dead.push(one));
  const clock = new ManualClock(new Date("2026-01-01T00:00:00Z"));
  const client = createClient({ url: ":memory:" });
  const storage = backendOf(libsqlStorage(client));
  /** Each outbox stands for a process. */
  const start = (only = publish(broker, Sent, { onFailure, ...options })) =>
    buildOutbox({ storage, receivers: [only] }, clock);
  const outbox = start();
  return Object.assign(state, {
    broker,
    clock,
    outbox,
    start,
    /** Fires events, and delivers what is due an hour later. */
    async round(events: readonly (string | { name: string; key: string })[] = [], by = outbox) {
      await outbox.transaction(async (tx) => {
        for (const one of events) await fire(tx, Sent(typeof one === "string" ? { name: one } : one));
      });
      clock.advance({ hours: 1 });
      await deliverPending(by);
    },
    /** Delivers a new event before any retry is due. */
    async send(name: string, by = outbox) {
      await outbox.transaction((tx) => fire(tx, Sent({ name })));
      return await deliverPending(by);
    },
    async accept(name: string, by = outbox) {
      assert.deepEqual(await this.send(name, by), { succeeded: 1 });
    },
    rows: () => storage.findDeliveries({}),
    outcomes: async () => (await storage.findDeliveries({})).map(({ status, attempts }) => `${status} ${attempts}`),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      server.close();
      await outbox.close();
      client.close();
    },
  });
}

describe("a failure that could be the delivery's or an outage", () => {
  const kinds: [string, Failure, PublishOptions?, { seconds: number }?][] = [
    ["a 502", "502"],
    ["a reset", "reset"],
    ["the broker's timeout", "silence", {}, { seconds: 0.05 }],
    ["the publisher's timeout", "silence", { timeout: { milliseconds: 50 } }],
  ];
  for (const [title, failure, options, timeout] of kinds) {
    it(`${title} counts once the endpoint accepts others, and is not reported as an outage`, async () => {
      await using endpoint = await given(failure, { maxAttempts: 1, ...options }, timeout);
      await endpoint.round(["bad"]);
      assert.deepEqual(await endpoint.outcomes(), ["failed 0"]);
      await endpoint.accept("good");
      await endpoint.round();
      assert.deepEqual(await endpoint.outcomes(), ["dead 1", "succeeded 1"]);
      assert.match(endpoint.dead[0]!.error, /^NotAccepted: The destination has answered other requests/);
      assert.equal(endpoint.dead[0]!.cause instanceof BrokerUnavailable, false);
    });
  }

  const publishers: [string, Failure, PublishOptions, Broker["defaults"]?][] = [
    ["a webhook", "502", {}],
    ["a broker with a default maxAttempts", "502", {}, {
      format: "cloudevents",
      giveUpAfter: { days: 3 },
      maxAttempts: 3,
    }],
    ["a publisher with its own giveUpAfter", "reset", { giveUpAfter: { days: 1 } }, { format: "cloudevents" }],
  ];
  for (const [title, failure, options, defaults] of publishers) {
    it(`${title} outlasts a partial outage, and keeps a key's order`, async () => {
      await using endpoint = await given(failure, options, undefined, defaults);
      await endpoint.round([{ name: "bad for now", key: "k" }, { name: "next", key: "k" }]);
      for (let n = 0; n < 8; n++) {
        await endpoint.accept("other");
        await endpoint.round();
      }
      assert.equal((await endpoint.outcomes())[0], "failed 1");
      endpoint.acceptsBad = true;
      endpoint.clock.advance({ minutes: 5 });
      await deliverPending(endpoint.outbox);
      assert.deepEqual(endpoint.accepted.slice(8), ["bad for now", "next"]);
    });
  }

  it("does not use the only attempt that a default allows", async () => {
    const defaults = { format: "cloudevents", giveUpAfter: { days: 3 }, maxAttempts: 1 } as const;
    await using endpoint = await given("502", {}, undefined, defaults);
    await endpoint.round(["bad"]);
    await endpoint.accept("good");
    await endpoint.round();
    assert.deepEqual(await endpoint.outcomes(), ["failed 0", "succeeded 1"]);
  });

  it("backs off further each time, but is due within a minute of the end of a long outage", async () => {
    await using endpoint = await given("502");
    endpoint.isDown = true;
    for (const [index, seconds] of [2, 4, 8, 16, 25, 25, 25].entries()) {
      await endpoint.round(index === 0 ? ["first", "second"].map((name) => ({ name, key: "k" })) : []);
      const delay = Number((await endpoint.rows())[0]!.availableAt - endpoint.clock.now()) / 1e6;
      assert.ok(delay >= seconds && delay <= 2 * seconds, `${delay} after failure ${index + 1}`);
    }
    endpoint.isDown = false;
    endpoint.clock.advance({ seconds: 50 });
    await deliverPending(endpoint.outbox);
    assert.deepEqual(endpoint.accepted, ["first", "second"]);
  });

  it("does not count at an overloaded endpoint, which accepts events that it failed before", async () => {
    await using endpoint = await given("502", { maxAttempts: 1 });
    endpoint.isDown = true;
    // If both were due, the first failure could suspend the publisher before the other started.
    for (const name of ["lucky", "bad luck"]) assert.deepEqual(await endpoint.send(name), { failed: 1 });
    endpoint.isDown = false;
    await endpoint.accept("new");
    await retryNow(endpoint.outbox, { deliveryIds: [(await endpoint.rows())[0]!.id] });
    assert.deepEqual(await deliverPending(endpoint.outbox), { succeeded: 1 });
    await endpoint.round();
    assert.deepEqual(await endpoint.outcomes(), ["succeeded 1", "failed 0", "succeeded 1"]);
  });

  it("never counts without giveUpAfter, as when one node of a broker's cluster is down", async () => {
    await using endpoint = await given("reset", { maxAttempts: 1 }, undefined, { format: "cloudevents" });
    await endpoint.round(["bad partition"]);
    await endpoint.accept("good partition");
    await endpoint.round();
    assert.deepEqual(await endpoint.outcomes(), ["failed 0", "succeeded 1"]);
  });

  it("never counts for a receiver that calls a broker, since its successes may have sent nothing", async () => {
    await using endpoint = await given("502");
    const body = new TextEncoder().encode('{"data":{"name":"bad"}}');
    const message = { id: "1", topic: "sent", key: null, version: 1, contentType: "text/plain", headers: {}, body };
    const forward = receiver(Sent, "forward", async ({ name }, { signal }) => {
      if (name === "sent") await endpoint.broker.send(message, { signal });
    }, { maxAttempts: 1, giveUpAfter: { days: 1 } });
    await using outbox = endpoint.start(forward);
    for (const name of ["sent", "skipped"]) {
      await outbox.transaction((tx) => fire(tx, Sent({ name })));
      await deliverPending(outbox);
    }
    await endpoint.round([], outbox);
    assert.deepEqual(await endpoint.outcomes(), ["failed 0", "succeeded 1"]);
  });

  it("uses no attempt of deliveries that were in flight when an outage began, and keeps a key's order", async () => {
    await using endpoint = await given("502", { maxAttempts: 1 });
    await endpoint.accept("before");
    endpoint.isDown = true;
    await endpoint.round(["a", "b", { name: "first", key: "k" }, { name: "second", key: "k" }]);
    for (let n = 0; n < 3; n++) await endpoint.round();
    endpoint.isDown = false;
    await endpoint.round();
    assert.deepEqual(await endpoint.outcomes(), Array(5).fill("succeeded 1"));
    assert.deepEqual(endpoint.accepted.filter((name) => /first|second/.test(name)), ["first", "second"]);
  });

  it("does not count if a new delivery has found the endpoint down again", async () => {
    await using endpoint = await given("502", { maxAttempts: 1, backoff: { base: { hours: 2 }, cap: { hours: 2 } } });
    endpoint.isDown = true;
    await endpoint.round(["early"]);
    endpoint.isDown = false;
    await endpoint.accept("between");
    endpoint.isDown = true;
    await endpoint.round(["late"]);
    for (let n = 0; n < 8; n++) await endpoint.round();
    assert.deepEqual(await endpoint.outcomes(), ["failed 0", "succeeded 1", "failed 0"]);
  });

  it("needs a new success for each attempt, in the process that counts it", async () => {
    await using endpoint = await given("502", { maxAttempts: 5 });
    await using other = endpoint.start();
    await endpoint.round(["bad"]);
    await endpoint.accept("good");
    for (const by of [other, undefined, undefined, other]) await endpoint.round([], by);
    assert.deepEqual(await endpoint.outcomes(), ["failed 1", "succeeded 1"]);
  });

  it("is an outage at giveUpAfter only if no attempt has counted, even after a restart", async () => {
    await using endpoint = await given("502", { giveUpAfter: { days: 1 } });
    await endpoint.round(["bad"]);
    await endpoint.accept("good");
    await endpoint.round();
    endpoint.isDown = true;
    await endpoint.round(["unlucky"]);
    endpoint.clock.advance({ days: 1 });
    await using restarted = endpoint.start();
    await endpoint.round([], restarted);
    assert.deepEqual(await endpoint.outcomes(), ["dead 1", "succeeded 1", "dead 0"]);
    const isOutage = endpoint.dead.toSorted((a, b) => b.attempt - a.attempt).map(({ cause }) =>
      cause instanceof BrokerUnavailable
    );
    assert.deepEqual(isOutage, [false, true]);
  });
});
