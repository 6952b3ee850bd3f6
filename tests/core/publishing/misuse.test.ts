import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { kafkaBroker, kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { rabbitmqBroker, rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { redisBroker, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { customerWebhookBroker, verifyWebhook, webhookBroker } from "../../../src/brokers/webhook/mod.ts";

type Adapter = (first: never, options: never) => unknown;

const later = () => Promise.reject(new Error("nobody asks for it"));
const headers = () => {};

/** Each adapter, with a valid first argument and its required options. */
const adapters: Record<string, [make: Adapter, first: unknown, options?: object]> = {
  rabbitmqBroker: [rabbitmqBroker, later],
  rabbitmqSubscription: [rabbitmqSubscription, later],
  natsBroker: [natsBroker, later, { headers }],
  natsSubscription: [natsSubscription, later],
  redisBroker: [redisBroker, { call: later }],
  redisSubscription: [redisSubscription, later],
  kafkaBroker: [kafkaBroker, { connect: later, send: later }],
  kafkaSubscription: [kafkaSubscription, later],
  customerWebhookBroker: [customerWebhookBroker, later],
  webhookBroker: [webhookBroker, "https://example.com/facts", { secret: "whsec_" + btoa("a secret of 24 bytes....") }],
};

describe("broker adapters", () => {
  for (const [name, [make, first, options = {}]] of Object.entries(adapters)) {
    it(`${name} rejects an unknown option`, () => {
      make(first as never, options as never);
      assert.throws(() => make(first as never, { ...options, exhange: "x" } as never), /unknown option "exhange"/);
      assert.throws(() => make(first as never, null as never), TypeError);
    });

    it(`${name} rejects an invalid connection at construction`, () => {
      for (const wrong of [undefined, null, {}, 5]) {
        assert.throws(
          () => make(wrong as never, options as never),
          /^TypeError: Cannot (publish|subscribe)/,
          `${wrong}`,
        );
      }
    });
  }

  it("verifyWebhook rejects an unknown option", async () => {
    const request = new Request("https://example.com", { method: "POST", body: "{}" });
    const options: object = { tolerence: { minutes: 1 } };
    await assert.rejects(verifyWebhook(request, "whsec_eA==", options), /unknown option "tolerence"/);
  });
});
