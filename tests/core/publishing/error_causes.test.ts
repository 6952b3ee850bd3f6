/** A broker's error tells the reason, even if its client keeps that in `cause`, and holds no secret. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { describe, it } from "node:test";
import { createServer } from "node:tls";
import { createClient } from "@libsql/client";
import { Redis } from "ioredis";
import {
  type Broker,
  createOutbox,
  deliverPending,
  fire,
  publish,
  showEvent,
  type Subscription,
} from "../../../mod.ts";
import { sqsBroker, sqsSubscription } from "../../../src/brokers/aws/mod.ts";
import { kafkaBroker } from "../../../src/brokers/kafka/mod.ts";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { rabbitmqBroker, rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { redisBroker, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { rejection } from "../../suite/outbox/given.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { order, OrderPlaced } from "../../suite/outbox/samples.ts";
import { freePort } from "../../support/free_port.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const host = "127.0.0.1";
const secret = `whsec_${btoa("x".repeat(32))}`;
const PATH = "/s3cret(1)s3cret?token=s3cret";

/** Publishes one event, checks what is stored and logged, and returns the last error. An outage uses no attempt. */
async function assertStored(broker: Broker, reason: RegExp, attempts = 0): Promise<string> {
  const logs = await recordLogs();
  const storage = backendOf(libsqlStorage(() => createClient({ url: ":memory:" })));
  await using outbox = createOutbox({ storage, receivers: [publish(broker, OrderPlaced)] });
  await outbox.transaction((tx) => fire(tx, order()));
  await deliverPending(outbox, { limit: 1 });
  const [row] = await storage.findDeliveries({});
  const history = JSON.stringify((await showEvent(outbox, row!.eventId))!.deliveries[0]!.failures);
  assert.match(row!.lastError!, reason);
  assert.match(history, reason);
  assert.doesNotMatch(row!.lastError + history + JSON.stringify(logs.records), /s3cret/);
  assert.equal(row!.attempts, attempts);
  return row!.lastError!;
}

async function assertRefused(subscription: Subscription, reason: RegExp): Promise<void> {
  const options = { concurrency: 1, signal: new AbortController().signal, onReady() {} };
  const error = await rejection(subscription.run([{ topic: "orders", name: "billing" }], async () => {}, options));
  assert.match(error.message, reason);
  assert.doesNotMatch(error.message, /s3cret/);
  assert.deepEqual([failureCauseOf(error), error.cause], ["unreachable", undefined]);
}

async function selfSignedPort(cleanup: DisposableStack): Promise<number> {
  const args = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -subj /CN=localhost";
  const pem = execFileSync("openssl", args.split(" "), { encoding: "utf8", stdio: "pipe" });
  const [key, cert] = pem.split(/(?=-----BEGIN CERT)/);
  const port = await freePort();
  const server = createServer({ key, cert }, (socket) => socket.on("error", () => {})).listen(port, host);
  cleanup.defer(() => void server.close());
  await once(server, "listening");
  return port;
}

const FAULTS = [["a self-signed certificate", selfSignedPort, /certificate/], [
  "a closed port",
  freePort,
  /refused/i,
]] as const;

for (const [fault, openPort, reason] of FAULTS) {
  describe(`${fault} is named`, () => {
    it("by a webhook, with a fixed or dynamic URL", async () => {
      using cleanup = new DisposableStack();
      const url = `https://${host}:${await openPort(cleanup)}${PATH}`;
      const options = { secret, headers: { authorization: "Bearer s3cret" } };
      await assertStored(webhookBroker(url, options), reason);
      await assertStored(webhookBroker(() => url, options), reason, 1);
    });

    it("by Redis, whose commands report only their retries", async () => {
      using cleanup = new DisposableStack();
      const port = await openPort(cleanup);
      const options = { host, port, tls: {}, password: "s3cret", lazyConnect: true, maxRetriesPerRequest: 0 };
      const connect = () => cleanup.adopt(new Redis(options).on("error", () => {}), (redis) => redis.disconnect());
      await assertStored(redisBroker(connect()), reason);
      await assertRefused(redisSubscription(connect), reason);
    });
  });
}

describe("a reason among a client error's causes", () => {
  const reason = /certificate has expired/;
  const failing = (place: string) => (): Promise<never> => {
    const errors = [new Error(`request to ${place} failed: certificate has expired`)];
    const cause = Object.assign(new AggregateError(errors), { code: "CERT_HAS_EXPIRED" });
    return Promise.reject(new TypeError("fetch failed", { cause }));
  };
  const queueUrl = `https://${host}/1/orders`;

  it("is stored by every broker", async () => {
    const fail = failing(`https://user:s3cret@${host}?token=s3cret`);
    await assertStored(redisBroker({ call: fail }), reason);
    await assertStored(rabbitmqBroker(fail), reason);
    await assertStored(natsBroker(fail, { headers: () => new Map() as never }), reason);
    await assertStored(kafkaBroker({ connect: fail, send: fail } as never), reason);
    await assertStored(sqsBroker({ sendMessageBatch: fail } as never, { queueUrl }), reason);
  });

  it("is thrown by subscriptions", async () => {
    const fail = failing(`wss://user:p@s3cret@${host}${PATH}`);
    await assertRefused(redisSubscription(() => ({ call: fail, disconnect() {} })), reason);
    await assertRefused(rabbitmqSubscription(fail), reason);
    await assertRefused(natsSubscription(fail), reason);
    const sqs = { sendMessageBatch: fail, receiveMessage: fail, getQueueAttributes: fail };
    await assertRefused(sqsSubscription(sqs as never, { queueUrl }), reason);
  });

  it("leaves out a webhook's path, and keeps the first line, which is fingerprinted", async () => {
    const url = `https://${host}${PATH}`;
    for (const place of [url, `(${url})`, `"${PATH}"`]) {
      const stored = await assertStored(webhookBroker(url, { secret, fetch: failing(place) }), reason);
      assert.match(stored, /^.* does not answer \(TypeError: fetch failed\); check .* for this\nCaused by: /);
    }
  });

  it("leaves out the arguments that Redis echoes", async () => {
    const cause = new Error("ERR unknown command 'XADD', with args beginning with: 's3cret'");
    await assertStored(redisBroker({ call: () => Promise.reject(new Error("failed", { cause })) }), /unknown command/);
  });
});
