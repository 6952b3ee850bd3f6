/** When a Kafka producer is replaced. The partition scenarios in `tests/clusters` cut off real nodes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { kafkaBroker, type KafkaProducerFactory } from "../../../src/brokers/kafka/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { message } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { followSource, moveClock } from "../../support/monotonic_clock.ts";

const [REQUEST_TIMED_OUT, TOPIC_AUTHORIZATION_FAILED] = [7, 29];
/** Has the code where each client puts it. */
const refusal = (code: number) => Promise.reject(Object.assign(new Error("refused"), { code, apiCode: code }));

const messageFor = (topic: string) => message(1, { topic, key: "k" });

type Send = () => Promise<unknown>;
type Close = () => Promise<void>;

const connect = () => Promise.resolve();
const getSendTopicPartitions = (
  { messages: [{ topic, key }], partitioner }: {
    messages: [{ topic: string; key: unknown }];
    partitioner?(message: unknown, key: unknown): number;
  },
) => new Map([[topic, new Set([partitioner?.(null, key) ?? 0])]]);

const CLIENTS: Record<string, (send: Send, close: Close) => object> = {
  "@platformatic/kafka": (send, close) => ({ send, close, getSendTopicPartitions }),
  "kafkajs": (send, disconnect) => ({ send, connect, disconnect }),
};

for (const [name, producerOf] of Object.entries(CLIENTS)) {
  /** A broker whose producers are numbered from 0. `publish` gives the node's answer, and never rejects. */
  const open = () => {
    const state = { created: 0, closed: [] as number[] };
    let answer: Send;
    const create = () => {
      const number = state.created++;
      return producerOf(() => answer(), () => Promise.resolve(void state.closed.push(number)));
    };
    const broker = kafkaBroker(create as KafkaProducerFactory, { acceptLoss: true });
    const publish = (topic: string, given: Send = () => Promise.resolve()): Promise<string> => {
      answer = given;
      return broker.send(messageFor(topic), { signal: new AbortController().signal })
        .then(() => "confirmed", String);
    };
    return { state, publish, ...followSource(() => 0) };
  };
  const timeOut = () => refusal(REQUEST_TIMED_OUT);

  describe(`a producer of ${name}`, () => {
    it("is replaced once a topic has stalled, although some of its partitions work", async () => {
      const logs = await recordLogs();
      using scene = open();
      const { state, publish } = scene;
      assert.match(await publish("a", timeOut), /^TopicUnavailable/);
      moveClock(timeouts.stallMs);
      await publish("a");
      assert.deepEqual(state, { created: 1, closed: [] });
      await publish("a", timeOut);
      assert.equal(await publish("a"), "confirmed");
      assert.deepEqual(state, { created: 2, closed: [0] });
      assert.match(logs.lines("warning").join("\n"), /topic "a" has made no progress .*too few replicas are in sync/);
    });

    it("stays open until the sends of other topics have ended", async () => {
      using scene = open();
      const { state, publish } = scene;
      const [begun, reply] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const other = publish("b", () => (begun.resolve(), reply.promise));
      await begun.promise;
      await publish("a", () => (moveClock(timeouts.stallMs), timeOut()));
      await publish("a");
      assert.deepEqual(state, { created: 2, closed: [] });
      reply.resolve();
      assert.equal(await other, "confirmed");
      assert.deepEqual(state.closed, [0]);
    });

    it("is kept if its setbacks are far apart, or no other node would help", async () => {
      const logs = await recordLogs();
      using scene = open();
      const { state, publish } = scene;
      await publish("a", timeOut);
      await publish("a");
      moveClock(10 * timeouts.stallMs);
      await publish("a", timeOut);
      assert.deepEqual(state, { created: 1, closed: [] });
      await publish("b", () => (moveClock(timeouts.stallMs), refusal(TOPIC_AUTHORIZATION_FAILED)));
      assert.doesNotMatch(logs.everything, /no progress/);
    });
  });
}

describe("a producer of Confluent's client whose send is overdue", () => {
  /** Each lookup takes as long as a stall. */
  function producerOf(send: Send, lookUp: () => Promise<unknown>) {
    const fetchTopicMetadata = () => (moveClock(timeouts.stallMs), lookUp().then(() => [{ partitions: [] }]));
    const dependentAdmin = () => ({ connect, fetchTopicMetadata });
    const internal = { globalConfig: {}, isConnected: () => true };
    return { connect, disconnect: connect, send, dependentAdmin, _getInternalClient: () => internal };
  }
  function shortenStalls(): Disposable {
    const { stallMs } = timeouts;
    timeouts.stallMs = 10;
    return { [Symbol.dispose]: () => void Object.assign(timeouts, { stallMs }) };
  }
  const options = { signal: new AbortController().signal };

  it("asks other nodes, and says why", async () => {
    const logs = await recordLogs();
    using _shortened = shortenStalls();
    const confirmation = Promise.withResolvers<void>();
    let lookups = 0;
    const lookUp = () => Promise.resolve(++lookups === 3 && confirmation.resolve());
    await using broker = kafkaBroker(() => producerOf(() => confirmation.promise, lookUp), { acceptLoss: true });
    await broker.send(messageFor("a"), options);
    assert.match(logs.lines("warning").join("\n"), /topic "a" has made no progress .*no reply/);
  });

  it("is replaced if its questions get no answer either", async () => {
    using _shortened = shortenStalls();
    const stuck = producerOf(() => new Promise(() => {}), () => Promise.reject(new Error("timed out")));
    const producers = [stuck, producerOf(connect, connect)];
    await using broker = kafkaBroker(() => producers.shift()!, { acceptLoss: true });
    await assert.rejects(broker.send(messageFor("a"), options), /^BrokerUnavailable: .*no answer to a write/);
    await broker.send(messageFor("a"), options);
  });
});
