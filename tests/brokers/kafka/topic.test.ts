import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it } from "node:test";
import { connect, type Socket } from "node:net";
import {
  type ConsumerConfig,
  type ISocketFactoryArgs,
  Kafka,
  logLevel,
  type PartitionAssigner,
  Partitioners,
  type ProducerConfig,
} from "kafkajs";
import { type Broker, BrokerUnavailable, PermanentFailure, TopicUnavailable } from "../../../mod.ts";
import { kafkaBroker, type KafkaProducer, kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";
import { brokerUrl } from "../../support/brokers.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { type BrokerFixture, brokerSuite, message, send, worker } from "../suite.ts";
import { SESSION_TIMEOUT_MS } from "./mock_cluster.ts";

// The mock broker of librdkafka needs no Java. It has partitions, groups and offsets, but no limits, passwords or disk.
// The tests on real Kafka are in tests/clusters/kafka.
const url = brokerUrl("KAFKA_URL");

function client(address = new URL(url).host, sockets = new Set<Socket>()): Kafka {
  const retry = { retries: 3, initialRetryTime: 50, maxRetryTime: 500 };
  const socketFactory = ({ host, port, onConnect }: ISocketFactoryArgs) => {
    const socket = connect({ host, port }, onConnect);
    sockets.add(socket);
    return socket;
  };
  return new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    retry,
    connectionTimeout: HANG_LIMIT_MS,
    socketFactory,
  });
}

const producerOf = (kafka: Kafka, options?: ProducerConfig) =>
  kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options });

/** What a producer is given. */
interface Sent {
  readonly topic: string;
  readonly acks: number;
  readonly messages: readonly { readonly value: Uint8Array; readonly headers: Record<string, string> }[];
}

interface ClientOptions {
  readonly producer?: ProducerConfig;
  readonly consumer?: Partial<ConsumerConfig>;
}

class Fixture implements BrokerFixture {
  readonly prefix = `${crypto.randomUUID()}.`;
  readonly #sockets = new Set<Socket>();
  readonly kafka = client(undefined, this.#sockets);
  readonly producer;
  readonly broker;
  readonly #options: ClientOptions;

  heartbeats = 0;

  constructor(options: ClientOptions = {}) {
    this.#options = options;
    this.producer = producerOf(this.kafka, options.producer);
    this.broker = kafkaBroker(this.producer, { prefix: this.prefix });
  }

  subscription() {
    const open = (groupId: string) => {
      const consumer = this.kafka.consumer({
        groupId,
        sessionTimeout: SESSION_TIMEOUT_MS,
        heartbeatInterval: 500,
        maxWaitTimeInMs: 100,
        ...this.#options.consumer,
      });
      consumer.on("consumer.heartbeat", () => this.heartbeats++);
      return consumer;
    };
    // Consumer groups are cluster-wide, so each fixture prefixes its own.
    const { run, name } = kafkaSubscription(open, { prefix: this.prefix });
    return Promise.resolve({
      name,
      run: (queues: Parameters<typeof run>[0], ...rest: [Parameters<typeof run>[1], Parameters<typeof run>[2]]) =>
        run(queues.map((queue) => ({ ...queue, name: this.prefix + queue.name })), ...rest),
    });
  }

  /** Ends every connection. */
  cut(): void {
    // With an error, as by a reset: the client does not notice one that is closed from this side.
    for (const socket of this.#sockets) socket.destroy(new Error("The connection was cut"));
    this.#sockets.clear();
  }

  /** A broker that calls `before` for each batch. Throwing rejects the batch. */
  asked(before: (record: Sent) => void): Broker {
    return kafkaBroker({
      connect: () => this.producer.connect(),
      send: async (record) => {
        before(record);
        await this.producer.send(record);
      },
    }, { prefix: this.prefix });
  }

  async [Symbol.asyncDispose]() {
    await this.producer.disconnect();
  }
}

const CLIENT_OPTIONS: Record<string, ClientOptions> = {
  "Kafka's mock": {},
  "Kafka's mock with the legacy partitioner and small fetches": {
    // The mock has no controller, which the idempotent producer of kafkajs needs.
    producer: { maxInFlightRequests: 1, createPartitioner: Partitioners.LegacyPartitioner },
    consumer: { readUncommitted: true, maxBytesPerPartition: 16_384, maxInFlightRequests: 1, rackId: "a" },
  },
};

for (const [name, options] of Object.entries(CLIENT_OPTIONS)) {
  brokerSuite({
    name,
    marksRedelivery: false,
    keepsPast: true,
    rebalances: true,
    open: () => Promise.resolve(new Fixture(options)),
    away: () => kafkaBroker(producerOf(client("127.0.0.1:1"))),
  });
}

/** A server error as the client reports it, optionally wrapped. */
function refusal(type: string, isWrapped = false): Error {
  const error = Object.assign(new Error("The server refused"), { name: "KafkaJSProtocolError", type });
  return isWrapped ? new Error("The server refused", { cause: error }) : error;
}

const upTo = (count: number) => Array.from({ length: count }, (_, n) => n);

describe("topics on the Kafka mock", () => {
  it("keeps binary keys and headers distinct", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const keys = [[0xfe], [0xff], [0, 1]].map((bytes) => Buffer.from(bytes));
    const messages = keys.map((key) => ({ key, value: "{}", headers: { tenant: key } }));
    await place.producer.connect();
    await place.producer.send({ topic: `${place.prefix}order.placed`, messages });
    await waitFor(() => one.taken.length === 3, { what: "the messages" });
    assert.deepEqual(one.taken.map(({ key }) => key).sort(), ["base64:/g==", "base64:/w==", "base64:AAE="]);
    for (const { key, headers } of one.taken) assert.equal(headers.tenant, key);
  });

  it("keeps the order of each key, whatever the number of partitions and workers", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search", { concurrency: 4 });
    await using other = await worker(place, "search", { concurrency: 4 });
    const all = upTo(300).map((n) => ({ n, key: `order-${n % 7}` }));
    await send(place.broker, ...all.map(({ n, key }) => message(n, { key })));
    await waitFor(() => one.taken.length + other.taken.length >= all.length, { what: "all" });
    for (const key of new Set(all.map(({ key }) => key))) {
      const had = [one, other].map(({ taken, bodies }) => bodies.filter((_, i) => taken[i]!.key === key));
      // Each partition goes to one worker.
      assert.deepEqual(had.flat(), all.filter((each) => each.key === key).map(({ n }) => n));
      assert.ok(had.some(({ length }) => length === 0));
    }
  });

  it("batches messages sent during a request and waits for all in-sync replicas", async () => {
    await using place = new Fixture();
    const batches: Sent[] = [];
    const broker = place.asked((record) => void batches.push(record));
    await send(broker, ...upTo(500).map((n) => message(n, { key: `k${n}` })));
    assert.ok(batches.length <= 3, `${batches.length}`);
    assert.ok(batches.every(({ acks }) => acks === -1));
  });

  it("dead-letters only the oversized message of a batch", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    // The mock has no size limit, so simulate max.message.bytes.
    for (const isWrapped of [false, true]) {
      const broker = place.asked(({ messages }) => {
        if (messages.some(({ value }) => value.length > 1000)) throw refusal("MESSAGE_TOO_LARGE", isWrapped);
      });
      const sent = upTo(20).map((n) => message(n === 7 || n === 12 ? "x".repeat(2000) : n, { key: "one" }));
      const results = await Promise.allSettled(sent.map((each) => send(broker, each)));
      for (const [n, result] of results.entries()) {
        assert.equal(result.status, n === 7 || n === 12 ? "rejected" : "fulfilled", `${n}`);
        if (result.status === "fulfilled") continue;
        assert.ok(result.reason instanceof PermanentFailure);
        assert.match(
          result.reason.message,
          /^Cannot publish event .*: its message has 2002 bytes, and kafka takes less/,
        );
      }
    }
    await waitFor(() => one.taken.length === 36, { what: "the others" });
    const others = upTo(20).filter((n) => n !== 7 && n !== 12);
    assert.deepEqual(one.bodies, [...others, ...others]);
  });

  it("splits an oversized batch without failing any message", async () => {
    await using place = new Fixture();
    const broker = place.asked(({ messages }) => {
      if (messages.length > 3) throw refusal("RECORD_LIST_TOO_LARGE");
    });
    await send(broker, ...upTo(20).map((n) => message(n)));
  });

  it("a missing or forbidden topic fails only its own messages, with the reason", async () => {
    await using place = new Fixture();
    const reasons = {
      UNKNOWN_TOPIC_OR_PARTITION: /of kafka: it is not there; create it/,
      INVALID_TOPIC_EXCEPTION: /of kafka: Kafka takes no such name/,
      TOPIC_AUTHORIZATION_FAILED: /of kafka: this user may not write to it/,
    };
    for (const [type, why] of Object.entries(reasons)) {
      const broker = place.asked(() => {
        throw refusal(type);
      });
      await assert.rejects(
        send(broker, message(1)),
        (error: Error) =>
          !(error instanceof BrokerUnavailable) && why.test(error.message) &&
          /^Cannot publish event .* to topic ".*\.order\.placed" of kafka: /.test(error.message),
      );
    }
    const broker = place.asked(() => {
      throw refusal("NOT_ENOUGH_REPLICAS");
    });
    await assert.rejects(send(broker, message(1)), TopicUnavailable);
  });

  it("stops isolating an invalid record when the connection fails", async () => {
    await using place = new Fixture();
    let requests = 0;
    const broker = place.asked(() => {
      throw refusal(requests++ === 0 ? "INVALID_RECORD" : "NETWORK_EXCEPTION");
    });
    await Promise.all(upTo(8).map((n) => assert.rejects(send(broker, message(n)), BrokerUnavailable)));
    assert.equal(requests, 2);
  });

  it("maps binary CloudEvent headers to and from the Kafka binding", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    const sent: Sent[] = [];
    const headers = { "ce-specversion": "1.0", "ce-subject": "Zo%C3%AB%20%221%25%22", traceparent: "00-ab-cd-01" };
    const fact = message(1, { headers });
    await send(place.asked((record) => void sent.push(record)), fact);
    assert.deepEqual(sent[0]!.messages[0]!.headers, {
      ce_specversion: "1.0",
      ce_subject: 'Zoë "1%"',
      traceparent: "00-ab-cd-01",
      "content-type": "application/json",
      "message-id": fact.id,
    });
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    const { "content-type": _type, "message-id": _id, ...back } = one.taken[0]!.headers;
    assert.deepEqual(back, headers);
  });

  it("passes on a message in another format unchanged", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    await place.producer.connect();
    const foreignMessages = [
      { key: "k", value: null, headers: { a: ["1", "2"] } },
      { key: "k", value: "no JSON", headers: {} },
    ];
    await place.producer.send({ topic: `${place.prefix}order.placed`, messages: foreignMessages });
    await waitFor(() => one.taken.length === 2, { what: "both" });
    assert.deepEqual(one.taken.map(({ id, key, headers, body }) => [id, key, headers, body.length]), [
      [null, "k", { a: "1" }, 0],
      [null, "k", {}, 7],
    ]);
  });

  it("a message that takes longer than its session keeps its partition", async () => {
    await using place = new Fixture();
    const gate = Promise.withResolvers<void>();
    let begun = 0;
    const receive = async () => {
      begun++;
      await gate.promise;
    };
    await using one = await worker(place, "search", { receive });
    await send(place.broker, message("long"));
    await waitFor(() => begun === 1, { what: "the message" });
    const before = place.heartbeats;
    await waitFor(() => place.heartbeats - before >= 6, { what: "six seconds of heartbeats" });
    gate.resolve();
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    await one.stop();
    // The offset was committed, so the message is not redelivered.
    await using next = await worker(place, "search");
    await send(place.broker, message("next"));
    await waitFor(() => next.taken.length > 0, { what: "the next message" });
    assert.deepEqual([begun, next.bodies], [1, ["next"]]);
  });

  it("loses and skips nothing during rebalances", async () => {
    await using place = new Fixture();
    const had = new Set<unknown>();
    const receive = ({ body }: { body: Uint8Array }) => void had.add(JSON.parse(new TextDecoder().decode(body)));
    await using _stays = await worker(place, "search", { receive, concurrency: 4 });
    let last = 0;
    const more = () => send(place.broker, ...upTo(50).map(() => message(last++, { key: `k${last % 9}` })));
    await more();
    await using comes = await worker(place, "search", { receive, concurrency: 4 });
    // The mock can refuse the second worker's join. By the time it rejoins, its partitions may have nothing left.
    const sendUntilShared = async () => {
      await more();
      return comes.taken.length > 0;
    };
    await waitFor(sendUntilShared, { what: "the second worker's share", everyMs: 500 });
    await comes.stop();
    await more();
    await waitFor(() => had.size === last, { what: "all of it" });
  });

  it("resumes publishing and consuming after a disconnect", async () => {
    await using place = new Fixture();
    await using one = await worker(place, "search");
    await send(place.broker, message(1));
    await waitFor(() => one.taken.length === 1, { what: "the first" });
    place.cut();
    // The client notices, and sends it over another.
    await waitFor(async () => (await Promise.allSettled([send(place.broker, message(2))]))[0]!.status === "fulfilled", {
      what: "the broker to be back",
    });
    await waitFor(() => one.bodies.includes(2), { what: "the second" });
  });

  it("keeps retrying after a crash while joining, and is ready only once it has joined", async () => {
    await using place = new Fixture();
    const steps: unknown[] = [];
    const refusing: PartitionAssigner = () => ({
      name: "refusing",
      version: 1,
      assign: () => Promise.resolve([]),
      protocol: () => assert.fail("Cannot join"),
    });
    const timings = { groupId: place.prefix, sessionTimeout: SESSION_TIMEOUT_MS, heartbeatInterval: 500 };
    const consumers = [
      place.kafka.consumer({ ...timings, partitionAssigners: [refusing] }),
      client("127.0.0.1:1").consumer(timings),
      place.kafka.consumer({ ...timings, maxWaitTimeInMs: 100 }),
    ];
    const open = () => (steps.push("open"), consumers.shift()!);
    const stop = new AbortController();
    await kafkaSubscription(open, { prefix: place.prefix }).run([{ topic: "a", name: "a" }], async () => {}, {
      concurrency: 1,
      signal: stop.signal,
      onReady: () => (steps.push("ready"), stop.abort()),
      onOutage: (cause) => steps.push(cause),
    });
    assert.deepEqual(steps, ["open", "unknown cause", "open", "no connection", "open", "ready", null]);
  });

  it("reports an unavailable server on subscribe", async () => {
    const nowhere = client("127.0.0.1:1");
    const subscription = kafkaSubscription((groupId) => nowhere.consumer({ groupId }));
    await assert.rejects(
      worker({ subscription: () => Promise.resolve(subscription) }, "search"),
      /^Error: Cannot subscribe to topic "order\.placed" of Kafka as group "search\.order\.placed": .*ECONNREFUSED/,
    );
  });

  it("rejects invalid options", () => {
    const producer = client().producer({ createPartitioner: Partitioners.DefaultPartitioner });
    assert.throws(() => kafkaBroker({} as KafkaProducer), /must be a producer, with connect\(\) and send\(\)/);
    assert.throws(() => kafkaBroker(() => ({} as never)), /the function must return a producer/);
    assert.throws(() => kafkaBroker(producer, { maxBatchBytes: 1 }), /maxBatchBytes of a Kafka broker: expected a/);
    assert.throws(() => kafkaBroker(producer, { prefix: "\n" }), /the prefix/);
    assert.throws(() => kafkaSubscription({} as () => never), /must be a function that creates a consumer/);
    assert.throws(() => kafkaSubscription(() => assert.fail(), { prefix: "\n" }), /the prefix/);
  });
});
