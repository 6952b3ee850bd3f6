import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BrokerUnavailable, PermanentFailure } from "../../../mod.ts";
import { message, send, untilSent, worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { type KafkaClient, openPlace, type Place } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { expectReceived, placeWithTopic, publishNumbers, range, withOutages } from "./workload.ts";

const MISCONFIGURED = "wrong setup or permissions";
const OTHER = "order.shipped";

/** Topics that do not exist, on a cluster that does not create them. */
export function missingTopicSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  // librdkafka holds a message for 30 seconds, in case its topic is being created.
  const options = client.id === "confluent" ? { producer: { "topic.metadata.propagation.max.ms": 2000 } } : {};

  /** Expects a failure that uses an attempt, while the other topic accepts messages. */
  async function expectOnlyTopicFails({ broker }: Place): Promise<void> {
    const [error] = await Promise.all([
      send(broker, message(0)).catch((error) => error),
      send(broker, message(0, { topic: OTHER })),
    ]);
    assert.match(String(error), /order\.placed" of kafka: it is not there; create it/);
    assert.ok(!(error instanceof BrokerUnavailable || error instanceof PermanentFailure));
    await send(broker, message(1, { topic: OTHER }));
  }

  async function deleteTopic(kafka: Kraft, topic: string): Promise<void> {
    await kafka.administer(async (admin) => {
      await admin.deleteTopics({ topics: [topic] });
      await waitFor(async () => !(await admin.listTopics()).includes(topic), { what: "the topic to be deleted" });
    });
  }

  describe(`a topic that Kafka does not create, with ${client.name}`, () => {
    it("fails only its own messages until it is created", async () => {
      const kafka = await cluster();
      await using place = openPlace(client, kafka.brokers, options);
      await kafka.createTopic(place.prefix + OTHER);
      await expectOnlyTopicFails(place);
      await kafka.createTopic(place.topic);
      await untilAccepted(place, 1);
      assert.deepEqual(await kafka.read(place.topic), ["1"]);
    });

    it("fails only its own messages after it is deleted, until it is created again", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka, {}, options);
      await kafka.createTopic(place.prefix + OTHER);
      await untilSent(place.broker, message(0, { topic: OTHER }));
      await publishNumbers(place, range(0, 8));
      await deleteTopic(kafka, place.topic);
      // librdkafka first sees only that the partitions are gone, which uses no attempt.
      await waitFor(() => send(place.broker, message(0)).catch((error) => !(error instanceof BrokerUnavailable)), {
        what: "the client to find that the topic is gone",
        everyMs: 200,
      });
      await expectOnlyTopicFails(place);
      await kafka.createTopic(place.topic);
      await untilAccepted(place, 1);
      assert.deepEqual(await kafka.read(place.topic), ["1"]);
    });

    if (client.id === "confluent") {
      it("is reported by a starting consumer, which waits for it", async () => {
        const kafka = await cluster();
        const logs = await recordLogs();
        await using place = openPlace(client, kafka.brokers);
        const watched = withOutages(place);
        await using one = await worker(watched, "search");
        await waitFor(() => watched.outages.includes(MISCONFIGURED), { what: "the outage" });
        assert.match(logs.problems().join(), /order\.placed.*create the topic/);
        await kafka.createTopic(place.topic);
        await publishNumbers(place, range(0, 8));
        await expectReceived(range(0, 8), one);
        await waitFor(() => watched.outages.at(-1) === null, { what: "the end of the outage" });
      });
    } else {
      it("ends a starting consumer, with the remedy", async () => {
        await using place = openPlace(client, (await cluster()).brokers);
        await assert.rejects(worker(place, "search"), /Cannot subscribe to topic ".*order\.placed".*create the topic/);
      });
    }

    it("is reported by a running consumer after it is deleted, and read from its start once it is back", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka, {}, options);
      await kafka.createTopic(place.prefix + OTHER);
      const watched = withOutages(place);
      await using one = await worker(watched, "search", { topics: ["order.placed", OTHER] });
      await publishNumbers(place, range(0, 8));
      await expectReceived(range(0, 8), one);
      await deleteTopic(kafka, place.topic);
      await waitFor(() => watched.outages.includes(MISCONFIGURED), { what: "the outage" });
      await untilSent(place.broker, message(8, { topic: OTHER }));
      await expectReceived(range(0, 9), one);
      await kafka.createTopic(place.topic);
      await untilAccepted(place, 9);
      await publishNumbers(place, range(10, 40));
      await expectReceived(range(0, 40), one);
      await waitFor(() => watched.outages.at(-1) === null, { what: "the end of the outage" });
    });
  });
}

/** A client may remember for a while that a topic was missing. */
async function untilAccepted({ broker }: Place, body: number): Promise<void> {
  await waitFor(() => send(broker, message(body)).catch(() => takeTime(200)), {
    what: "the topic to accept a message",
  });
}
