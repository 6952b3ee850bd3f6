import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ChannelModel, connect } from "amqplib";
import { rabbitmqBroker } from "../../../src/brokers/rabbitmq/mod.ts";
import { rabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { brokerUrl } from "../../support/brokers.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";

const url = brokerUrl("AMQP_URL");
const signal = new AbortController().signal;
const TRIES = 25;

/** Tracks connections, and declares a queue and an exchange of conflicting types. */
class Connections implements AsyncDisposable {
  readonly name = `owed-test-${crypto.randomUUID()}`;
  readonly #open = new Set<ChannelModel>();
  made = 0;

  static async new(): Promise<Connections> {
    const connections = new Connections();
    const channel = await (await connections.connect()).createChannel();
    await channel.assertExchange(connections.name, "fanout", { durable: true });
    await channel.assertQueue(connections.name, { durable: true, arguments: { "x-max-length": 1 } });
    connections.made = 0;
    return connections;
  }

  /** The number of open connections, excluding the first. */
  get open(): number {
    return this.#open.size - 1;
  }

  async connect(): Promise<ChannelModel> {
    const connection = await connect(url);
    this.made++;
    this.#open.add(connection);
    connection.on("close", () => this.#open.delete(connection));
    return connection;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const [first] = this.#open;
    const channel = await first!.createChannel();
    await channel.deleteExchange(this.name);
    await channel.deleteQueue(this.name);
    await Promise.allSettled([...this.#open].map((connection) => connection.close()));
  }
}

describe("RabbitMQ connections when the server closes each channel", () => {
  it("stay bounded for a broker that connects per channel", async () => {
    await using connections = await Connections.new();
    const broker = rabbitmqBroker(async () => (await connections.connect()).createConfirmChannel(), {
      exchange: connections.name,
    });
    for (let n = 0; n < TRIES; n++) await assert.rejects(send(broker, message(n)), /not be declared/);
    assert.equal(connections.made, TRIES);
    await waitFor(() => connections.open <= 10, { what: "the others to be closed" });
  });

  it("stay bounded for a task backend", async () => {
    await using connections = await Connections.new();
    const tasks = rabbitmqTasks(async () => (await connections.connect()).createConfirmChannel(), connections.name);
    const task = { v: 1, deliveryId: "7", claimedBy: "box-1#ab", claimedAt: "1700000000000000" } as const;
    for (let n = 0; n < TRIES; n++) {
      await assert.rejects(tasks.enqueue(task, { signal }), /inequivalent arg 'x-max-length'/);
    }
    assert.equal(connections.made, TRIES);
    await waitFor(() => connections.open <= 10, { what: "the others to be closed" });
  });

  it("a forbidden task queue leaks no connections", async () => {
    await using connections = await Connections.new();
    const tasks = rabbitmqTasks(async () => (await connections.connect()).createConfirmChannel(), "amq.reserved");
    const task = { v: 1, deliveryId: "7", claimedBy: "box-1#ab", claimedAt: "1700000000000000" } as const;
    for (let n = 0; n < TRIES; n++) await assert.rejects(tasks.enqueue(task, { signal }), /403/);
    await waitFor(() => connections.open <= 10, { what: "the others to be closed" });
  });

  it("a shared connection stays open", async () => {
    await using connections = await Connections.new();
    const connection = await connections.connect();
    const broker = rabbitmqBroker(() => connection.createConfirmChannel(), { exchange: connections.name });
    for (let n = 0; n < TRIES; n++) await assert.rejects(send(broker, message(n)), /not be declared/);
    await (await connection.createChannel()).close();
    assert.equal(connections.open, 1);
  });
});
