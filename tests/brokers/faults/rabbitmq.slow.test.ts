import assert from "node:assert/strict";
import { after, it } from "node:test";
import { type ChannelModel, connect } from "amqplib";
import { rabbitmqBroker, rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { startBroker } from "../../support/brokers.ts";
import { readinessAfterFailure, REJECTED } from "../readiness.ts";
import { faultSuite } from "./suite.ts";

const server = await startBroker("AMQP_URL");
after(() => server[Symbol.asyncDispose]());

faultSuite("RabbitMQ", {
  url: () => server.url,
  connections: 2,
  connect(proxy) {
    const all: ChannelModel[] = [];
    const url = new URL(proxy.url);
    const open = async () => {
      const connection = await connect(url.href);
      all.push(connection.on("error", () => {}));
      return connection;
    };
    return {
      url,
      broker: rabbitmqBroker(async () => await (await open()).createConfirmChannel()),
      subscription: rabbitmqSubscription(async () => await (await open()).createChannel()),
      useTls: () => (url.protocol = "amqps:", () => void (url.protocol = "amqp:")),
      [Symbol.asyncDispose]: async () => void await Promise.allSettled(all.map((connection) => connection.close())),
    };
  },
}, {
  "the connection limit": {
    async begin({ proxy, repair }) {
      await server.rabbitmqctl("set_user_limits", "guest", '{"max-connections":0}');
      repair.defer(() => server.rabbitmqctl("clear_user_limits", "guest", "all"));
      proxy.cut("end");
    },
    publisher: ["loginRefused"],
    consumer: ["loginRefused"],
  },
  "rejected credentials": {
    begin({ proxy, clients: { url }, repair }) {
      url.password = "s3cret";
      repair.defer(() => void (url.password = "guest"));
      proxy.cut("end");
    },
    publisher: ["credentialsRejected"],
    consumer: ["credentialsRejected"],
    isChecked: true,
  },
  "a full disk": {
    async begin({ repair }) {
      await server.rabbitmqctl("set_disk_free_limit", "1000000GB");
      repair.defer(() => server.rabbitmqctl("set_disk_free_limit", "50MB"));
    },
    publisher: ["full"],
  },
});

it("RabbitMQ: a wrong password fails readiness", async () => {
  const url = Object.assign(new URL(server.url), { username: "guest", password: "s3cret" });
  const subscription = rabbitmqSubscription(async () => await (await connect(url.href)).createChannel());
  assert.deepEqual(await readinessAfterFailure(subscription), REJECTED);
});
