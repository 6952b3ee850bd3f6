import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { Kafka, logLevel, Partitioners, type Transaction } from "kafkajs";
import type { OutgoingMessage } from "../../../src/messaging/broker.ts";
import { message, send, worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { runKafkaTool } from "../../support/kafka_programs.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import type { KafkaClient, Place } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { untilRefused } from "./lossy_topics_suite.ts";
import { expectReceived, placeWithTopic, publishNumbers, range, untilCommitted } from "./workload.ts";

/** Text that does not compress well. */
const noise = (length: number) => randomBytes(length / 2).toString("hex");

/** Begins a transaction of another program, with these numbers in it. */
export async function beginTransaction(
  cleanup: AsyncDisposableStack,
  { brokers }: Kraft,
  { topic }: Place,
  numbers: readonly number[],
): Promise<Transaction> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: HANG_LIMIT_MS });
  const createPartitioner = Partitioners.DefaultPartitioner;
  const producer = kafka.producer({ transactionalId: crypto.randomUUID(), idempotent: true, createPartitioner });
  cleanup.defer(() => producer.disconnect());
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic, messages: numbers.map((n) => ({ key: `k${n}`, value: `${n}` })) });
  return transaction;
}

/** Records that Kafka rejects, and records that other programs write. */
export function recordsSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  /** Sends the bad message amid good ones, and expects Kafka to store exactly those. Returns its error. */
  async function sendAmidOthers(kafka: Kraft, place: Place, bad: OutgoingMessage): Promise<Error> {
    await publishNumbers(place, [0]);
    const messages = range(1, 20).map((n) => message(n, { key: `k${n}` })).toSpliced(7, 0, bad);
    const errors = await Promise.all(messages.map((one) => send(place.broker, one).then(() => {}, (error) => error)));
    assert.deepEqual(errors.toSpliced(7, 1).filter(Boolean), []);
    // A batch is sent again if one of its partitions rejects it.
    const stored = new Set((await kafka.read(place.topic)).map(Number));
    assert.deepEqual([...stored].toSorted((a, b) => a - b), range(0, 20));
    return errors[7];
  }

  describe(`a record that Kafka rejects, with ${client.name}`, () => {
    const limits = [["its topic's", { "max.message.bytes": 2000 }, 4000], ["the default", {}, 1_200_000]] as const;
    for (const [limit, config, size] of limits) {
      it(`is dead if it exceeds ${limit} limit, and the others are stored`, async () => {
        const kafka = await cluster();
        await using place = await placeWithTopic(client, kafka, { config });
        const error = await sendAmidOthers(kafka, place, message(noise(size), { key: "large" }));
        assert.match(String(error), /^PermanentFailure: .*max\.message\.bytes/);
      });
    }

    // Confluent's client reads no settings.
    if (client.id !== "confluent") {
      it("is not sent to a compacted topic, even on a single node", async () => {
        await using place = await placeWithTopic(client, await cluster(), { config: { "cleanup.policy": "compact" } });
        assert.match(await untilRefused(place), /with cleanup\.policy=compact, .*; set cleanup\.policy=delete/);
      });
    }

    it("is dead if it has no key for a compacted topic, and the others are stored", async () => {
      const kafka = await cluster();
      const config = { "cleanup.policy": "compact" };
      await using place = await placeWithTopic(client, kafka, { config }, { acceptLoss: true });
      const error = await sendAmidOthers(kafka, place, message("keyless"));
      assert.match(String(error), /^PermanentFailure: .*set a key if it is compacted/);
    });
  });

  describe(`the records of another producer, with ${client.name}`, () => {
    it("are hidden if their transaction aborts, and its marker stalls nothing", async () => {
      const kafka = await cluster();
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, { partitions: 1 });
      const begin = (...numbers: number[]) => beginTransaction(cleanup, kafka, place, numbers);
      await (await begin(-1, -2)).abort();
      await (await begin(0, 1)).commit();
      await using first = await worker(place, "search");
      await expectReceived([0, 1], first);
      await (await begin(-3)).abort();
      const open = await begin(2);
      await publishNumbers(place, [3]);
      await open.commit();
      await (await begin(-4)).abort();
      await expectReceived(range(0, 4), first);
      await untilCommitted(kafka, place, 10);
      await first.stop();
      await using second = await worker(place, "search");
      await (await begin(4)).commit();
      await expectReceived([4], second);
    });

    // Kafka lists aborted transactions by their end, and kafkajs takes the list to be ordered by their start.
    it("are hidden if their transaction aborts after a later one has", async () => {
      const kafka = await cluster();
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, { partitions: 1 });
      const begin = (...numbers: number[]) => beginTransaction(cleanup, kafka, place, numbers);
      const [outer, committed, inner] = [await begin(-1, -2), await begin(0), await begin(-3)];
      await inner.abort();
      await committed.commit();
      await outer.abort();
      await publishNumbers(place, [1]);
      await (await begin(2)).commit();
      await using one = await worker(place, "search");
      await expectReceived([0, 1, 2], one);
    });

    /** kafkajs then fetches a few records at a time. The other clients filter without the markers. */
    const smallFetches = { consumer: client.id === "kafkajs" ? { maxBytesPerPartition: 600 } : {} };

    it("are told apart if overlapping transactions each span many fetches", async () => {
      const kafka = await cluster();
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, { partitions: 1 }, smallFetches);
      const begin = (n: number) => beginTransaction(cleanup, kafka, place, [n]);
      const add = (transaction: Transaction, n: number) =>
        transaction.send({ topic: place.topic, messages: [{ value: `${n}` }] });
      const [outer, committed, inner] = [await begin(-1), await begin(0), await begin(-2)];
      for (const n of range(1, 20)) await add(committed, n).then(() => add(outer, -3)).then(() => add(inner, -4));
      await inner.abort();
      await committed.commit();
      await outer.abort();
      await publishNumbers(place, [20]);
      await using one = await worker(place, "search");
      await expectReceived(range(0, 21), one);
      assert.deepEqual(one.bodies, range(0, 21));
    });

    it("are read if no two batches of their transaction fit into one fetch", async () => {
      const kafka = await cluster();
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, { partitions: 1 }, smallFetches);
      const transaction = await beginTransaction(cleanup, kafka, place, [0]);
      for (const n of range(1, 4)) {
        await transaction.send({ topic: place.topic, messages: [{ key: "k".repeat(350), value: `${n}` }] });
      }
      await transaction.commit();
      await using one = await worker(place, "search");
      await expectReceived(range(0, 4), one);
    });

    it("are read if an open transaction holds back the marker of their own", async () => {
      const kafka = await cluster();
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, { partitions: 1 });
      await publishNumbers(place, [0]);
      const begin = (...numbers: number[]) => beginTransaction(cleanup, kafka, place, numbers);
      const [committed, open] = [await begin(1, 2), await begin(-1)];
      await committed.commit();
      await using one = await worker(place, "search");
      await untilCommitted(kafka, place, 1);
      await open.abort();
      await expectReceived([0, 1, 2], one);
    });

    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      const isRead = client.id !== "kafkajs" || codec === "gzip";
      it(`are ${isRead ? "read" : "reported"} if Java's client compressed them with ${codec}`, async () => {
        const kafka = await cluster();
        const logs = await recordLogs();
        await using place = await placeWithTopic(client, kafka, { partitions: 1 });
        // The batch exceeds the block size of each codec.
        const bodies = range(0, 200).map((n) => `${n} ${"x".repeat(1000)}`);
        await runKafkaTool("kafka-console-producer.sh", [
          ...["--bootstrap-server", kafka.brokers.join(), "--topic", place.topic],
          ...["--compression-codec", codec, "--batch-size", "500000"],
        ], bodies.map((body) => `"${body}"\n`).join(""));
        await using one = await worker(place, "search");
        const advice = new RegExp(`kafkajs has no ${codec} codec; register one`, "i");
        await waitFor(() => one.taken.length >= bodies.length || advice.test(logs.everything), { what: "the outcome" });
        assert.deepEqual(one.bodies, isRead ? bodies : []);
      });
    }
  });
}
