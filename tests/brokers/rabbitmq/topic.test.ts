import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ChannelModel, connect } from "amqplib";
import { BrokerUnavailable, PermanentFailure, TopicUnavailable } from "../../../mod.ts";
import { rabbitmqBroker, rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { decodeEnvelope } from "../../../src/messaging/decode_envelope.ts";
import { brokerUrl, startBroker } from "../../support/brokers.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { type BrokerFixture, brokerSuite, crashSuite, message, send, untilSent, worker } from "../suite.ts";

const url = brokerUrl("AMQP_URL");

class Fixture implements BrokerFixture {
  readonly #url: string;
  readonly #options: object;
  readonly exchange = `facts-${crypto.randomUUID()}`;
  readonly #connections: ChannelModel[] = [];
  readonly broker = rabbitmqBroker(async () => await (await this.connection()).createConfirmChannel(), {
    exchange: this.exchange,
  });

  constructor(address = url, options: object = {}) {
    this.#options = options;
    this.#url = address;
  }

  async connection(): Promise<ChannelModel> {
    const connection = await connect(this.#url, this.#options);
    // A recovering model throws the errors that nobody listens for, and a channel has no way to that model.
    if ("recovery" in this.#options) connection.on("error", () => {});
    this.#connections.push(connection);
    return connection;
  }

  subscription() {
    const open = async () => await (await this.connection()).createChannel();
    // Queue names are not scoped by exchange, so each fixture prefixes its own.
    const { run, name } = rabbitmqSubscription(open, { exchange: this.exchange });
    return Promise.resolve({
      name,
      run: (queues: Parameters<typeof run>[0], ...rest: [Parameters<typeof run>[1], Parameters<typeof run>[2]]) =>
        run(queues.map((queue) => ({ ...queue, name: `${this.exchange}.${queue.name}` })), ...rest),
    });
  }

  /** Ends every connection, as a server does that is stopped. */
  async cut(): Promise<void> {
    await Promise.allSettled(this.#connections.splice(0).map((connection) => connection.close()));
  }

  async [Symbol.asyncDispose]() {
    await this.cut();
  }
}

const CLIENTS = {
  "RabbitMQ": () => new Fixture(),
  "RabbitMQ with recovery and connection options": () =>
    new Fixture(`${url}?heartbeat=30&frameMax=8192&channelMax=16`, {
      recovery: true,
      noDelay: true,
      keepAlive: true,
      timeout: HANG_LIMIT_MS,
      clientProperties: { connection_name: "shop" },
    }),
};

for (const [name, create] of Object.entries(CLIENTS)) {
  brokerSuite({
    name,
    marksRedelivery: true,
    keepsPast: false,
    open: () => Promise.resolve(create()),
    away: () =>
      rabbitmqBroker(async () => await (await connect("amqp://guest:s3cret@127.0.0.1:1")).createConfirmChannel()),
  });
}

crashSuite("RabbitMQ", "AMQP_URL", (address) => new Fixture(address));

describe("RabbitMQ topics", () => {
  it("fails the attempt with a clear error when no queue is bound", async () => {
    await using place = new Fixture();
    await assert.rejects(
      send(place.broker, message(1, { topic: "nobody.listens" })),
      /^NoQueueBound: Cannot publish event .* to topic "nobody\.listens": no queue is bound to it on the exchange "facts-/,
    );
    // And only that one.
    await using one = await worker(place, "search");
    const [lost, found] = await Promise.allSettled([
      send(place.broker, message(2, { topic: "nobody.listens" })),
      send(place.broker, message(3)),
    ]);
    assert.deepEqual([lost.status, found.status], ["rejected", "fulfilled"]);
    await waitFor(() => one.taken.length === 1, { what: "the message" });
  });

  it("converts typed headers, and withholds an integer that amqplib rounds", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const channel = await (await place.connection()).createChannel();
    channel.publish(place.exchange, "order.placed", Buffer.from('{"event_id":"1","payload":1}'), {
      headers: {
        key: { "!": "long", value: 9007199254740993n },
        safe: { "!": "long", value: 9007199254740991n },
        time: { "!": "timestamp", value: 1 },
        bytes: Buffer.from("Zoë"),
      },
    });
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    const { key, headers } = one.taken[0]!;
    assert.deepEqual(
      [key, headers.key, headers.safe, headers.time, headers.bytes],
      [null, undefined, "9007199254740991", "1970-01-01T00:00:01.000Z", "Zoë"],
    );
    assert.equal(Object(decodeEnvelope(one.taken[0]!, { maxBytes: 100, maxDepth: 1 })).isKeyInexact, true);
  });

  it("reports an unroutable message only to the attempt that published it", async () => {
    await using place = new Fixture();
    const stop = new AbortController();
    const broker = rabbitmqBroker(async () => {
      const channel = await (await place.connection()).createConfirmChannel();
      const { publish } = channel;
      channel.publish = (...args) => {
        const isTaken = publish.apply(channel, args);
        stop.abort(new Error("enough"));
        return isTaken;
      };
      return channel;
    }, { exchange: place.exchange });
    const lost = message(1, { topic: "nobody.listens" });
    await assert.rejects(broker.send(lost, { signal: stop.signal }), /enough/);
    await using one = await worker(place, "search", { topics: ["nobody.listens"] });
    await send(broker, lost);
    await waitFor(() => one.taken.length === 1, { what: "the message" });
  });

  it("dead-letters an oversized message without affecting others", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const broker = rabbitmqBroker(async () => await (await place.connection()).createConfirmChannel(), {
      exchange: place.exchange,
      maxMessageBytes: 100,
    });
    const [small, large] = await Promise.allSettled([
      send(broker, message(1)),
      send(broker, message("x".repeat(200))),
    ]);
    assert.equal(small.status, "fulfilled");
    assert.ok(large.status === "rejected" && large.reason instanceof PermanentFailure);
    await waitFor(() => one.taken.length === 1, { what: "the message" });
  });

  it("reports a full queue for its topic only, until it has room", async () => {
    await using place = new Fixture();
    await using _one = await worker(place, "search");
    const channel = await (await place.connection()).createChannel();
    const limits = { "x-max-length": 1, "x-overflow": "reject-publish" };
    const { queue } = await channel.assertQueue("", { exclusive: true, arguments: limits });
    await channel.bindQueue(queue, place.exchange, "page.viewed");
    const view = () => send(place.broker, message(1, { topic: "page.viewed" }));
    await view();
    await Promise.all([assert.rejects(view(), TopicUnavailable), send(place.broker, message(2))]);
    await channel.purgeQueue(queue);
    await view();
  });

  it("dead-letters only the message that exceeds a lower limit on the server", async () => {
    await using server = await startBroker("AMQP_URL", "max_message_size = 1000");
    await using place = new Fixture(server.url);
    await using one = await worker(place, "search");
    await Promise.all([
      send(place.broker, message(1)),
      assert.rejects(send(place.broker, message("x".repeat(2000))), /^PermanentFailure: .* rabbitmq takes 1000;/),
      send(place.broker, message(2)),
    ]);
    await waitFor(() => new Set(one.bodies).size === 2, { what: "the other messages" });
  });

  it("dead-letters an overlong topic and fails a forbidden one without blocking others", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    let opened = 0;
    const broker = rabbitmqBroker(async () => {
      const channel = await (await place.connection()).createConfirmChannel();
      opened++;
      const { publish } = channel;
      channel.publish = (...args) => {
        // Simulates a denied topic permission: the server sends an error and closes the channel.
        if (args[1] !== "audit.written") return publish.apply(channel, args);
        const said =
          "ACCESS_REFUSED - access to topic 'audit.written' in exchange 'facts' in vhost '/' refused for user";
        queueMicrotask(() => channel.emit("error", new Error(`${said} 'shop'`)));
        return true;
      };
      return channel;
    }, { exchange: place.exchange });
    const topics = ["order.placed", "audit.written", "ж".repeat(128), "order.placed"];
    const sent = topics.map((topic, n) => send(broker, message(n, { topic })));
    const ends = (await Promise.allSettled(sent)).map((end) => end.status === "rejected" ? end.reason : "sent");
    assert.deepEqual([ends[0], ends[3]], ["sent", "sent"]);
    assert.match(String(ends[1]), /^TopicRefused: Cannot publish to topic "audit\.written": rabbitmq refuses it/);
    assert.ok(ends[2] instanceof PermanentFailure, String(ends[2]));
    assert.match(ends[2].message, /its topic has 256 bytes, and RabbitMQ takes 255/);
    assert.equal(opened, 2);
    await waitFor(() => new Set(one.bodies).size === 2, { what: "both messages" });
  });

  it("takes acceptLoss like every broker", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const open = async () => (await place.connection()).createConfirmChannel();
    await send(rabbitmqBroker(open, { exchange: place.exchange, acceptLoss: true }), message(1));
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    assert.throws(() => rabbitmqBroker(open, { acceptLoss: "yes" as never }), /acceptLoss must be true or false/);
  });

  it("a message routed another way gets its queue's topic", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const channel = await (await place.connection()).createChannel();
    channel.sendToQueue(`${place.exchange}.search.order.placed`, Buffer.from("1"));
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    assert.equal(one.taken[0]!.topic, "order.placed");
  });

  it("reports a wrong exchange type and keeps the delivery owed", async () => {
    await using place = new Fixture();
    const channel = await (await place.connection()).createChannel();
    await channel.assertExchange(place.exchange, "fanout", { durable: true });
    await assert.rejects(
      send(place.broker, message(1)),
      (error: Error) =>
        error instanceof BrokerUnavailable && /its exchange "facts-.*" not be declared .*406/.test(error.message),
    );
  });

  it("rejects a channel without confirms before sending", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const broker = rabbitmqBroker(
      async () => await (await place.connection()).createChannel() as never,
      { exchange: place.exchange },
    );
    await assert.rejects(send(broker, message(1)), /confirms nothing; open it with createConfirmChannel\(\)/);
    await send(place.broker, message(2));
    await waitFor(() => one.taken.length > 0, { what: "the other message" });
    assert.deepEqual(one.bodies, [2]);
  });

  it("reports a failed subscription at consumer startup", async () => {
    const wrong = new URL(url);
    wrong.password = "s3cret";
    const refused: [() => Promise<unknown>, RegExp][] = [
      [() => connect("amqp://127.0.0.1:1"), /^Error: Cannot subscribe to RabbitMQ: .*ECONNREFUSED/],
      [() => connect(wrong.href), /^Error: Cannot subscribe to RabbitMQ: .*ACCESS.REFUSED/],
      [() => Promise.resolve({}), /^Error: Cannot subscribe to RabbitMQ: TypeError/],
    ];
    for (const [open, says] of refused) {
      const subscription = rabbitmqSubscription(open as () => Promise<never>);
      const running = subscription.run([{ topic: "order.placed", name: "search.order.placed" }], async () => {}, {
        concurrency: 1,
        signal: new AbortController().signal,
        onReady: () => {},
      });
      await assert.rejects(running, says);
    }
  });

  it("retries a connection that the server closes at startup", async () => {
    await using place = new Fixture();
    let opened = 0;
    const subscription = rabbitmqSubscription(async () => {
      const connection = await place.connection();
      if (opened++ === 0) await connection.close();
      return await connection.createChannel();
    }, { exchange: place.exchange });
    const stop = new AbortController();
    const ready = Promise.withResolvers<void>();
    const running = subscription.run([{ topic: "order.placed", name: `${place.exchange}.search` }], async () => {}, {
      concurrency: 1,
      signal: stop.signal,
      onReady: ready.resolve,
    });
    await Promise.race([ready.promise, running]);
    stop.abort();
    await running;
    assert.equal(opened, 2);
  });

  it("a consumer can be stopped while subscribing", async () => {
    await using place = new Fixture();
    for (const when of ["createChannel", "assertExchange", "consume"]) {
      const stop = new AbortController();
      const subscription = rabbitmqSubscription(async () => {
        const channel = await (await place.connection()).createChannel();
        if (when === "createChannel") stop.abort();
        else {
          const method = Reflect.get(channel, when);
          Reflect.set(channel, when, async (...given: unknown[]) => {
            const answer = await Reflect.apply(method, channel, given);
            stop.abort();
            return answer;
          });
        }
        return channel;
      }, { exchange: place.exchange });
      await subscription.run([{ topic: "order.placed", name: `${place.exchange}.search` }], async () => {}, {
        concurrency: 1,
        signal: stop.signal,
        onReady: () => {},
      });
    }
    const channel = await (await place.connection()).createChannel();
    assert.equal((await channel.checkQueue(`${place.exchange}.search`)).consumerCount, 0);
  });

  it("recreates a deleted queue without blocking other topics", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search", { topics: ["order.placed", "order.paid"], concurrency: 5 });
    await send(place.broker, message(1), message(2, { topic: "order.paid" }));
    await waitFor(() => one.taken.length === 2, { what: "one of each" });
    const channel = await (await place.connection()).createChannel();
    await channel.deleteQueue(`${place.exchange}.search.order.placed`);
    const sent = Array.from({ length: 20 }, (_, n) => message(n + 3, { topic: "order.paid" }));
    await Promise.all(sent.map((each) => untilSent(place.broker, each)));
    await waitFor(() => new Set(one.bodies).size === 22, { what: "the other topic's messages" });
    await waitFor(() => send(place.broker, message(99)).then(() => true, () => false), { what: "the queue" });
    await waitFor(() => one.bodies.includes(99), { what: "a message of its own" });
  });

  it("rejects pending confirms when the connection closes", async () => {
    await using place = new Fixture();
    await using _one = await worker(place, "search");
    await send(place.broker, message(0));
    const sending = Promise.allSettled(Array.from({ length: 200 }, (_, n) => send(place.broker, message(n))));
    await place.cut();
    for (const { status, reason } of await sending as PromiseRejectedResult[]) {
      assert.ok(status as string === "fulfilled" || reason instanceof BrokerUnavailable, String(reason));
    }
  });
});
