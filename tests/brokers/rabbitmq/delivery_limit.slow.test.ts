import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it } from "node:test";
import { type Channel, connect } from "amqplib";
import { rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { rabbitmqTasks, workRabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { rabbitmqVersion } from "../../support/broker_programs.ts";
import { brokerUrl, startBroker } from "../../support/brokers.ts";
import { waitFor } from "../../support/wait_for.ts";

const QUORUM = { durable: true, arguments: { "x-queue-type": "quorum" } };
const task = { v: 1, deliveryId: "7", claimedBy: "box-1#ab", claimedAt: "1700000000000000" } as const;
const notAborted = { signal: new AbortController().signal };

/** A channel and an unused queue name. */
async function setUp(url = brokerUrl("AMQP_URL")) {
  const connection = await connect(url);
  const queue = `owed.${crypto.randomUUID()}`;
  return {
    queue,
    channel: await connection.createConfirmChannel(),
    async [Symbol.asyncDispose]() {
      await (await connection.createChannel()).deleteQueue(queue);
      await connection.close();
    },
  };
}

/** Subscribes until `count` messages have arrived, and returns their bodies. */
async function consume(channel: Parameters<typeof rabbitmqSubscription>[0], name: string, count = 0) {
  const stop = new AbortController();
  const bodies: string[] = [];
  const stopIfDone = () => void (bodies.length === count && stop.abort());
  await rabbitmqSubscription(channel, { exchange: "amq.topic" }).run([{ name, topic: name }], ({ body }) => {
    bodies.push(new TextDecoder().decode(body));
    return Promise.resolve(stopIfDone());
  }, { concurrency: 1, signal: stop.signal, onReady: stopIfDone });
  return bodies;
}

/** Requeues the queue's message 25 times, and returns the body that arrives after that. */
async function afterRedeliveries(channel: Channel, queue: string): Promise<string | undefined> {
  let deliveries = 0;
  let body: string | undefined;
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message === null) return;
    if (++deliveries <= 25) channel.nack(message);
    else body = message.content.toString();
  });
  await waitFor(() => body !== undefined, { what: "the 26th delivery" });
  await channel.cancel(consumerTag);
  return body;
}

describe("RabbitMQ's delivery limit", () => {
  it("a new consumer queue keeps a message through 25 redeliveries", async () => {
    await using given = await setUp();
    const { channel, queue } = given;
    const logs = await recordLogs();
    await consume(channel, queue);
    await consume(channel, queue);
    channel.sendToQueue(queue, Buffer.from("kept"));
    assert.equal(await afterRedeliveries(channel, queue), "kept");
    assert.deepEqual(logs.lines("warning", "consuming"), []);
  });

  for (const kind of ["channel", "factory", "patched channel"]) {
    it(`an existing consumer queue works through a ${kind}, with a warning that names the policy`, async () => {
      await using given = await setUp();
      const { channel, queue } = given;
      const logs = await recordLogs();
      await channel.assertQueue(queue, QUORUM);
      channel.sendToQueue(queue, Buffer.from("kept"));
      if (kind === "patched channel") channel.assertQueue = channel.assertQueue.bind(channel);
      assert.deepEqual(await consume(kind === "factory" ? () => Promise.resolve(channel) : channel, queue, 1), [
        "kept",
      ]);
      assert.deepEqual(logs.lines("warning", "consuming").map((line) => line.split("run: ")[1]), [
        `rabbitmqctl set_policy --apply-to queues 'owed-${queue}' '^${queue.replace(".", "\\.")}$' ` +
        `'{"delivery-limit":2147483647}'`,
      ]);
    });
  }

  it("a consumer queue of another type is rejected", async () => {
    await using given = await setUp();
    await given.channel.assertQueue(given.queue, { durable: true });
    await assert.rejects(consume(given.channel, given.queue), /Cannot subscribe to RabbitMQ: .*406/);
  });

  it("a new task queue keeps a message through 25 redeliveries", async () => {
    await using given = await setUp();
    const { channel, queue } = given;
    const logs = await recordLogs();
    await (await workRabbitmqTasks(channel, queue, () => Promise.resolve()))();
    await rabbitmqTasks(channel, queue).enqueue(task, notAborted);
    assert.equal(await afterRedeliveries(channel, queue), JSON.stringify(task));
    assert.deepEqual(logs.lines("warning", "tasks"), []);
  });

  it("where quorum is the default type, new task queues keep messages and existing ones warn", {
    skip: !rabbitmqVersion().startsWith("4.") && "needs RabbitMQ 4",
  }, async () => {
    await using broker = await startBroker("AMQP_URL", "default_queue_type = quorum");
    const logs = await recordLogs();
    for (const declaredBy of ["relay", "worker"]) {
      await using given = await setUp(broker.url);
      const { channel, queue } = given;
      if (declaredBy === "worker") await (await workRabbitmqTasks(channel, queue, () => Promise.resolve()))();
      await rabbitmqTasks(channel, queue).enqueue(task, notAborted);
      assert.equal(await afterRedeliveries(channel, queue), JSON.stringify(task));
    }
    assert.deepEqual(logs.lines("warning", "tasks"), []);

    await using existing = await setUp(broker.url);
    const { channel, queue } = existing;
    await channel.assertQueue(queue, { durable: true });
    await rabbitmqTasks(channel, queue).enqueue(task, notAborted);
    const received = Promise.withResolvers<unknown>();
    const stop = await workRabbitmqTasks(channel, queue, (message) => Promise.resolve(received.resolve(message)));
    assert.deepEqual(await received.promise, task);
    await stop();
    assert.equal(logs.lines("warning", "tasks").filter((line) => line.includes("set_policy")).length, 2);
  });
});
