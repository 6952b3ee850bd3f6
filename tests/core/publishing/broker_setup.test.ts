import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { Redis } from "ioredis";
import { type Broker, checkOutbox, consumer, createOutbox, event, handle, receiveMessage } from "../../../mod.ts";
import { natsBroker } from "../../../src/brokers/nats/mod.ts";
import { rabbitmqBroker } from "../../../src/brokers/rabbitmq/mod.ts";
import { redisBroker } from "../../../src/brokers/redis/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

function send(broker: Broker, topic = "order.placed"): Promise<unknown> {
  const message = {
    id: "1",
    topic,
    key: null,
    version: 1,
    headers: {},
    contentType: "text/plain",
    body: Buffer.from("x"),
  };
  return broker.send(message, { signal: new AbortController().signal });
}

it("redisBroker never confirms through a function, pipeline or transaction", async () => {
  const redis = new Redis({ host: "127.0.0.1", lazyConnect: true });
  assert.throws(() => redisBroker((() => redis) as never), /not a URL or a function/);
  for (const client of [redis.pipeline(), redis.multi(), { call: () => Promise.resolve("QUEUED") }]) {
    await assert.rejects(send(redisBroker(client as never)), /BrokerUnavailable.*only queued/);
  }
});

it("an ioredis pipeline or transaction is not taken for a client that has lost a guard", async () => {
  const redis = new Redis({ host: "127.0.0.1", lazyConnect: true });
  for (const client of [redis, redis.pipeline(), redis.multi()]) redisBroker(client as never);
  await using outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
  assert.deepEqual(await checkOutbox(outbox), []);
});

it("natsBroker explains a function that returns no JetStream client", async () => {
  const broker = natsBroker(() => Promise.resolve({ publish() {} } as never), { headers: () => new Headers() });
  await assert.rejects(send(broker), /return jetstream\(connection\)/);
});

it("rabbitmqBroker fails only the denied topic, wherever the server truncates its error", async () => {
  for (
    const denied of ["a.b", "a".repeat(170), "a".repeat(205), "a".repeat(255), "ж".repeat(120), `a${"ж".repeat(120)}`]
  ) {
    const full = Buffer.from(
      `ACCESS_REFUSED - write access to topic '${denied}' in exchange 'facts' in vhost '/' refused for user 'shop'`,
    );
    const text = full.length > 255 ? `${full.subarray(0, 252)}...` : full;
    const broker = rabbitmqBroker(() => {
      const events = new EventEmitter();
      return Promise.resolve({
        on: events.on.bind(events),
        assertExchange: () => Promise.resolve(),
        waitForConfirms: () => Promise.resolve(),
        publish(_exchange, topic, _body, _options, confirm) {
          const error = new Error(`Channel closed by server: 403 (ACCESS-REFUSED) with message "${text}"`);
          queueMicrotask(() => topic === denied ? events.emit("error", error) : confirm(null));
          return true;
        },
      });
    });
    await Promise.all([assert.rejects(send(broker, denied), { name: "TopicRefused" }), send(broker, "a")]);
  }
});

it("consumer rejects an array of handlers", async () => {
  await using outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
  const handlers = [handle(event("order.placed"), () => {})] as never;
  assert.throws(() => consumer("billing", { outbox, handlers }), /keyed by topic/);
});

it("receiveMessage rejects a parsed CloudEvent instead of ignoring it", async () => {
  await using outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
  const billing = consumer("billing", { outbox, handlers: { placed: handle(event("placed"), () => {}) } });
  const parsed = { specversion: "1.0", id: "1", source: "/shop", type: "placed", data: {} };
  await assert.rejects(receiveMessage(billing, parsed as never), /the event's bytes in body/);
  const message = { topic: "", id: null, key: null, headers: {}, body: Buffer.from(JSON.stringify(parsed)) };
  assert.equal(await receiveMessage(billing, message), "processed");
});
