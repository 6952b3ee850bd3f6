import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Producer } from "kafkajs";
import { type Broker, BrokerUnavailable } from "../../../../mod.ts";
import { kafkaBroker, kafkaSubscription } from "../../../../src/brokers/kafka/mod.ts";
import { message, send, worker } from "../../../brokers/suite.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { waitFor } from "../../../support/wait_for.ts";
import {
  CONSUMER_TIMINGS,
  type KafkaCluster,
  LEADER_NOT_AVAILABLE,
  numbersIn,
  startKafkaCluster,
  TOPIC_AUTHORIZATION_FAILED,
  UNKNOWN_TOPIC_OR_PARTITION,
} from "./cluster.ts";

/** The producer asks for metadata before every send, instead of every five minutes. */
const NO_CACHE = { metadataMaxAge: -1 };

const sendTo = (broker: Broker, topic: string, n: number) => send(broker, message(n, { topic }));

describe("a kafkajs producer with a failing topic", () => {
  const faults = {
    deleted: [UNKNOWN_TOPIC_OR_PARTITION, /"bad" of kafka: it is not there; create it \(\w+\)$/],
    forbidden: [TOPIC_AUTHORIZATION_FAILED, /"bad" of kafka: this user may not write to it \(\w+\)$/],
    offline: [LEADER_NOT_AVAILABLE, /"bad" of kafka: a partition is offline or is changing its leader \(\w+\)$/],
  } as const;
  for (const [fault, [code, reason]] of Object.entries(faults)) {
    it(`keeps publishing to the other topics while one is ${fault}`, async () => {
      await using cluster = await startKafkaCluster("good", "bad");
      const connected = new Set<Producer>();
      let created = 0;
      await using broker = kafkaBroker(() => {
        const producer = cluster.producer(NO_CACHE);
        producer.on("producer.connect", () => connected.add(producer));
        producer.on("producer.disconnect", () => connected.delete(producer));
        created++;
        return producer;
      });
      await sendTo(broker, "good", 0);
      await sendTo(broker, "bad", 0);
      await cluster.setTopicError("bad", code);
      await sendTo(broker, "good", 1);
      await Promise.all([assert.rejects(sendTo(broker, "bad", 1), reason), sendTo(broker, "good", 2)]);

      // The failing topic no longer disturbs the shared producer, and the healthy one returns to it.
      await sendTo(broker, "good", 3);
      const before = created;
      await assert.rejects(sendTo(broker, "bad", 2), reason);
      await sendTo(broker, "good", 4);
      assert.equal(created - before, 1);

      await cluster.setTopicError("bad", 0);
      await sendTo(broker, "bad", 3);
      await waitFor(() => connected.size === 1, { what: "the other producers to disconnect" });
      await broker.close();
      assert.equal(connected.size, 0);
      const stored = await Promise.all([cluster.read("good"), cluster.read("bad")]);
      assert.deepEqual(stored.map(numbersIn), [[0, 1, 2, 3, 4], [0, 3]]);
    });
  }

  it("names the remedy if the producer cannot be replaced", async () => {
    await using cluster = await startKafkaCluster("good", "bad");
    const reused = cluster.producer(NO_CACHE);
    for (const broker of [kafkaBroker(cluster.producer(NO_CACHE)), kafkaBroker(() => reused)]) {
      await sendTo(broker, "bad", 0);
      await cluster.setTopicError("bad", UNKNOWN_TOPIC_OR_PARTITION);
      await assert.rejects(
        sendTo(broker, "good", 1),
        (error: Error) =>
          !(error instanceof BrokerUnavailable) &&
          /any other topic that the producer has used; .* pass \(\) => kafka\.producer\(\)/.test(error.message),
      );
      await cluster.setTopicError("bad", 0);
      await sendTo(broker, "good", 2);
    }
    assert.deepEqual((await cluster.read("good")).map(({ value }) => value), ["2", "2"]);
  });
});

describe("a kafkajs consumer with an unknown topic", () => {
  /** Starts a worker. `beforeOpen` is called for each client that it creates. */
  function startWorker(cluster: KafkaCluster, topics: string[], beforeOpen: (groupId: string) => Promise<unknown>) {
    const subscription = kafkaSubscription((groupId) => {
      const consumer = cluster.kafka.consumer({ groupId, ...CONSUMER_TIMINGS });
      return { ...consumer, connect: () => beforeOpen(groupId).then(() => consumer.connect()) };
    });
    return worker({ subscription: () => Promise.resolve(subscription) }, "billing", { topics });
  }

  it("waits for a topic that is being created, beside one that exists", async () => {
    const logs = await recordLogs();
    await using cluster = await startKafkaCluster("old", "new");
    const answers = [UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE];
    await using one = await startWorker(cluster, ["old", "new"], async (groupId) => {
      if (groupId === "billing.new") await cluster.setTopicError("new", answers.shift() ?? 0);
    });
    const broker = kafkaBroker(cluster.producer());
    await sendTo(broker, "old", 1);
    await sendTo(broker, "new", 2);
    await waitFor(() => new Set(one.bodies).size === 2, { what: "both messages" });
    assert.match(logs.problems("consuming")[0]!, /unless Kafka is creating it\): wrong setup or permissions; retrying/);
  });

  it("ends if the topic never appears, and says to create it", async () => {
    await using cluster = await startKafkaCluster("missing");
    await assert.rejects(
      startWorker(cluster, ["missing"], () => cluster.setTopicError("missing", UNKNOWN_TOPIC_OR_PARTITION)),
      /Cannot subscribe to topic "missing" of Kafka .*; create the topic/,
    );
  });
});
