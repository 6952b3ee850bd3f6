import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import type { Producer, ProducerRecord } from "kafkajs";
import { type Broker, BrokerUnavailable, createOutbox, event, fire, publish, runRelay } from "../../../../mod.ts";
import { kafkaBroker, type KafkaProducer } from "../../../../src/brokers/kafka/mod.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { failureCauseOf } from "../../../../src/util/failure_policy.ts";
import { message, send } from "../../../brokers/suite.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { NOT_ENOUGH_REPLICAS, numbersIn, range, startKafkaCluster } from "./cluster.ts";

const TOPIC = "order.placed";

/** Sends the numbers as one batch, in which several share each key. */
function sendNumbers(broker: Broker, numbers: readonly number[]): Promise<unknown> {
  return send(broker, ...numbers.map((n) => message(n, { key: `order-${n % 12}` })));
}

function wrapped(producer: Producer, send: (record: ProducerRecord) => Promise<unknown>): KafkaProducer {
  return { connect: () => producer.connect(), send };
}

describe("kafkajs on three mock brokers", () => {
  it("stores every event whose delivery succeeded when a leader moves, and uses no attempt", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const Placed = event<{ id: number }>(TOPIC, { key: ({ id }) => String(id) });
    await using broker = kafkaBroker(() => cluster.producer());
    const storage = libsqlStorage(createClient({ url: ":memory:" }));
    await using outbox = createOutbox({ storage, receivers: [publish(broker, Placed)] });
    const deliveries = () =>
      outbox.transaction(async ({ client }) =>
        (await client.execute("select status, attempts from owed_deliveries")).rows
      );
    const publishAll = async (ids: number[]) => {
      await outbox.transaction(async (tx) => {
        for (const id of ids) await fire(tx, Placed({ id }));
      });
      const haveSucceeded = async () => (await deliveries()).every(({ status }) => status === "succeeded");
      await waitFor(haveSucceeded, { what: "the deliveries", everyMs: 50 });
    };
    const stop = new AbortController();
    const relay = runRelay(outbox, { signal: stop.signal });
    try {
      await publishAll(range(0, 60));
      await cluster.moveLeader(TOPIC, 0, 2);
      await publishAll(range(60, 60));
    } finally {
      stop.abort();
      await relay;
    }
    const stored = new Set((await cluster.read(TOPIC)).map(({ key }) => Number(key)));
    assert.deepEqual(range(0, 120).filter((id) => !stored.has(id)), []);
    assert.deepEqual((await deliveries()).map(({ attempts }) => attempts), Array(120).fill(1));
  });

  it("resends only the records that may be missing, and keeps each key's order", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const producer = cluster.producer();
    const sizes: number[] = [];
    const keysInFlight = new Set<unknown>();
    const broker = kafkaBroker(wrapped(producer, (record) => {
      const { key } = record.messages[0]!;
      sizes.push(record.messages.length);
      assert.ok(!keysInFlight.has(key), "a key has two requests in flight");
      keysInFlight.add(key);
      return producer.send(record).finally(() => keysInFlight.delete(key));
    }));
    await sendNumbers(broker, range(0, 60));
    assert.deepEqual(sizes.splice(0), [1, 59]);
    await cluster.moveLeader(TOPIC, 0, 2);
    await sendNumbers(broker, range(60, 60));
    assert.ok(sizes.slice(1).length < 60, `${sizes}`);
    const records = await cluster.read(TOPIC);
    for (const remainder of range(0, 12)) {
      const values = records.filter(({ key }) => key === `order-${remainder}`).map(({ value }) => Number(value));
      assert.deepEqual([...new Set(values)], range(0, 120).filter((n) => n % 12 === remainder));
    }
  });

  it("stores every keyless message when one broker has too few replicas", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const broker = kafkaBroker(cluster.producer());
    await send(broker, message(0));
    await cluster.answerWith(NOT_ENOUGH_REPLICAS);
    // The partitions take turns, so with this count the retry gives each message another one.
    await send(broker, ...range(1, 61).map((n) => message(n)));
    assert.deepEqual(numbersIn(await cluster.read(TOPIC)), range(0, 62));
  });

  it("loses nothing behind a wrapper that returns no result", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const producer = cluster.producer();
    const broker = kafkaBroker(wrapped(producer, async (record) => void await producer.send(record)));
    await sendNumbers(broker, range(0, 60));
    await cluster.moveLeader(TOPIC, 0, 2);
    await sendNumbers(broker, range(60, 60));
    assert.deepEqual(numbersIn(await cluster.read(TOPIC)), range(0, 120));
  });

  it("sends singly and warns once behind a wrapper that copies the messages", async () => {
    const logs = await recordLogs();
    await using cluster = await startKafkaCluster(TOPIC);
    const producer = cluster.producer();
    const sizes: number[] = [];
    const broker = kafkaBroker(wrapped(producer, async (record) => {
      // The wrapper's own call of reduce must not be taken for the client's.
      sizes.push(record.messages.reduce((count) => count + 1, 0));
      await producer.send({ ...record, messages: [...record.messages] });
    }));
    await sendNumbers(broker, range(0, 60));
    await cluster.moveLeader(TOPIC, 0, 2);
    await sendNumbers(broker, range(60, 60));
    assert.deepEqual(numbersIn(await cluster.read(TOPIC)), range(0, 120));
    assert.deepEqual(sizes, Array(120).fill(1));
    const [warning, ...others] = logs.problems("publishing").filter((line) => !line.includes("are replicated"));
    assert.match(warning!, /kafka sends each message in its own request.* must pass on the array of messages/);
    assert.deepEqual(others, []);
  });

  it("resends a batch that a wrapper split, and then sends singly", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const producer = cluster.producer();
    let splits = 0;
    const broker = kafkaBroker(wrapped(producer, async (record) => {
      if (record.messages.length <= 30) return await producer.send(record);
      splits++;
      await producer.send({ ...record, messages: record.messages.slice(0, 30) });
      await producer.send({ ...record, messages: record.messages.slice(30) });
    }));
    await sendNumbers(broker, [0]);
    await cluster.moveLeader(TOPIC, 0, 2);
    await sendNumbers(broker, range(1, 60));
    await sendNumbers(broker, range(61, 60));
    assert.deepEqual(numbersIn(await cluster.read(TOPIC)), range(0, 121));
    assert.equal(splits, 1);
  });

  for (const copies of [false, true]) {
    it(`confirms nothing behind a wrapper that turns acknowledgements off, and passes on ${copies ? "a copy" : "the array"}`, async () => {
      await using cluster = await startKafkaCluster(TOPIC);
      const producer = cluster.producer();
      const withoutAcks = wrapped(
        producer,
        ({ messages, ...record }) => producer.send({ ...record, messages: copies ? [...messages] : messages, acks: 0 }),
      );
      const refusal = /does not wait for Kafka's acknowledgement; do not override acks, or pass acceptLoss: true/;
      const logs = await recordLogs();
      await assert.rejects(
        sendNumbers(kafkaBroker(withoutAcks), [0]),
        (error: Error) => failureCauseOf(error) === "lossySetup" && refusal.test(error.message),
      );
      assert.match(logs.lines("error").join(), refusal);

      await sendNumbers(kafkaBroker(withoutAcks, { acceptLoss: true }), range(1, 19));
      // These follow on the same connections, so their acknowledgements show that the others have arrived.
      await sendNumbers(kafkaBroker(producer), range(20, 40));
      const records = await cluster.read(TOPIC);
      assert.deepEqual([numbersIn(records), records.length], [range(0, 60), 60]);
    });
  }

  it("fails a message for which the partitioner chose a missing partition", async () => {
    await using cluster = await startKafkaCluster(TOPIC);
    const broker = kafkaBroker(cluster.producer({ createPartitioner: () => ({ message }) => Number(message.key) }));
    const sendTo = (partition: number) => send(broker, message(partition, { key: String(partition) }));
    const namesRemedy = (error: Error) =>
      error instanceof BrokerUnavailable && error.message.includes("partitioner must return an existing partition");
    await assert.rejects(sendTo(7), namesRemedy);
    await Promise.all([sendTo(0), sendTo(1), assert.rejects(sendTo(7), namesRemedy), sendTo(2)]);
    assert.deepEqual((await cluster.read(TOPIC)).map(({ value }) => value).sort(), ["0", "1", "2"]);
  });
});
