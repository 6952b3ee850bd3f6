import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { roundRobinAssigner } from "@platformatic/kafka";
import { message, untilSent, worker } from "../../brokers/suite.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { waitForCluster } from "../brokers/cluster.ts";
import type { KafkaClient, Place } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { beginTransaction } from "./records_suite.ts";
import {
  expectReceived,
  groupOf,
  placeWithTopic,
  publishNumbers,
  range,
  received,
  untilCommitted,
} from "./workload.ts";

const ONE_PARTITION = { partitions: 1 };

/** Does what retention does: deletes the messages before an offset, or all of them for -1. */
async function deleteBefore(kafka: Kraft, { topic }: Place, offset: number): Promise<void> {
  const partitions = [{ partition: 0, offset: `${offset}` }];
  await kafka.administer(async (admin) => {
    // This loads the topic's metadata, without which kafkajs cannot delete.
    await admin.fetchTopicOffsets(topic);
    await admin.deleteTopicRecords({ topic, partitions });
  });
}

/** The ranges of offsets that were reported as deleted. */
function reported(logs: Logs): string[] {
  return logs.lines("error").flatMap((line) => /deleted offsets (\S+ to \S+) of partition 0/.exec(line)?.[1] ?? []);
}

/** The default assigner of @platformatic/kafka takes the members in Kafka's order, which is random. */
const assignInOrderOfId: typeof roundRobinAssigner = (current, members, topics, metadata) =>
  roundRobinAssigner(current, new Map([...members].toSorted(([a], [b]) => a.localeCompare(b))), topics, metadata);

/** Runs a worker until it has received and committed these numbers. */
async function consume(kafka: Kraft, place: Place, numbers: readonly number[]): Promise<void> {
  await using one = await worker(place, "search");
  await expectReceived(numbers, one);
  await untilCommitted(kafka, place, numbers.at(-1)! + 1);
}

/** Messages that Kafka deletes before a group has read them, and gaps in the offsets that lose nothing. */
export function retentionSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  // The consumer of kafkajs cannot be asked for offsets.
  const isLogged = client.id !== "kafkajs";
  const outcome = isLogged ? "is logged" : "is skipped";

  describe(`retention with ${client.name}`, () => {
    it(`${outcome} if it passes a stopped consumer`, async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      await using place = await placeWithTopic(client, kafka, ONE_PARTITION);
      await publishNumbers(place, range(0, 3));
      await consume(kafka, place, range(0, 3));
      await publishNumbers(place, range(3, 12));
      await deleteBefore(kafka, place, 8);
      await consume(kafka, place, range(8, 12));
      assert.deepEqual(reported(logs), isLogged ? ["3 to 7"] : []);
    });

    it(`${outcome} if it passes a running consumer`, async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      // librdkafka would read the whole topic ahead.
      const consumer = client.id === "confluent" ? { "queued.min.messages": 1, "fetch.message.max.bytes": 1000 } : {};
      await using place = await placeWithTopic(client, kafka, ONE_PARTITION, { consumer });
      const [begun, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      await using one = await worker(place, "search", { receive: () => (begun.resolve(), gate.promise) });
      try {
        await publishNumbers(place, [0]);
        await begun.promise;
        // Together they exceed what any client reads ahead.
        const padded = (n: number) => new TextEncoder().encode(`${n}`.padEnd(300_000));
        for (const n of range(1, 30)) await untilSent(place.broker, message(n, { body: padded(n) }));
        await deleteBefore(kafka, place, 28);
      } finally {
        gate.resolve();
      }
      await waitFor(() => one.bodies.includes(29), { what: "the last message" });
      const firstLost = received(one).findIndex((n, index) => n !== index);
      assert.deepEqual(one.bodies, [...range(0, firstLost), 28, 29]);
      assert.deepEqual(reported(logs), isLogged ? [`${firstLost} to 27`] : []);
    });

    if (!isLogged) return;

    it("is a warning if the group's offsets have expired too, but not for a new group that misses nothing", async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      await using place = await placeWithTopic(client, kafka, ONE_PARTITION);
      await publishNumbers(place, range(0, 3));
      await consume(kafka, place, range(0, 3));
      assert.deepEqual(logs.problems("consuming"), []);
      await publishNumbers(place, range(3, 8));
      await deleteBefore(kafka, place, 5);
      // Expiry deletes the group too.
      await waitForCluster(
        "the group's deletion",
        () => kafka.administer((admin) => admin.deleteGroups([groupOf(place)])),
      );
      await consume(kafka, place, range(5, 8));
      assert.match(
        logs.problems("consuming").join("\n"),
        /^warning: .* has no offset .* up to offset 4\. .*expired.*$/,
      );
    });

    it("is not logged for the gaps of transactions, except for an unread marker that was deleted", async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      await using cleanup = new AsyncDisposableStack();
      await using place = await placeWithTopic(client, kafka, ONE_PARTITION);
      const begin = (...numbers: number[]) => beginTransaction(cleanup, kafka, place, numbers);
      await (await begin(0)).commit();
      await (await begin(-1, -2, -3)).abort();
      await (await begin(6)).commit();
      await consume(kafka, place, [0, 6]);
      assert.deepEqual(reported(logs), []);
      await deleteBefore(kafka, place, 8);
      await publishNumbers(place, [8]);
      await consume(kafka, place, [8]);
      // Once it is deleted, a marker cannot be told from a message.
      assert.deepEqual(reported(logs), ["7 to 7"]);
    });

    it("is not logged for the gaps of compaction", async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      const config = { "cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0 };
      await using place = await placeWithTopic(client, kafka, { ...ONE_PARTITION, config }, { acceptLoss: true });
      const publish = (n: number) => untilSent(place.broker, message(n, { key: "same" }));
      await publish(0);
      await consume(kafka, place, [0]);
      let count = 1;
      await waitFor(async () => {
        await publish(count++);
        await using probe = await worker(place, `probe${count}`);
        await waitFor(() => probe.taken.length > 0, { what: "the oldest message" });
        return received(probe)[0]! > 3;
      }, { what: "the compaction", everyMs: 200 });
      await using one = await worker(place, "search");
      await waitFor(() => one.bodies.includes(count - 1), { what: "the last message" });
      assert.deepEqual(reported(logs), []);
    });

    it("is not logged for what another member read meanwhile", async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      // The only partition goes to the member whose id comes first.
      const named = (name: string) =>
        client.id === "confluent" ? { "client.id": name } : { clientId: name, partitionAssigner: assignInOrderOfId };
      await using place = await placeWithTopic(client, kafka, ONE_PARTITION, { consumer: named("b") });
      await using one = await worker(place, "search");
      await publishNumbers(place, [0]);
      await untilCommitted(kafka, place, 1);
      const subscription = client.subscription(kafka.brokers, { prefix: place.prefix, consumer: named("a") });
      await using other = await worker({ subscription: () => Promise.resolve(subscription) }, "search");
      let count = 1;
      await waitFor(async () => {
        await publishNumbers(place, [count++]);
        return other.taken.length >= 5;
      }, { what: "the other member to receive", everyMs: 100 });
      await untilCommitted(kafka, place, count);
      await other.stop();
      await deleteBefore(kafka, place, count);
      await publishNumbers(place, [count]);
      await waitFor(() => one.bodies.includes(count), { what: "the first member to receive again" });
      assert.deepEqual(reported(logs), []);
    });
  });
}
