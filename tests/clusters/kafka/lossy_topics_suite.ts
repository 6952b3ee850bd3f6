import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MIN_IN_SYNC, TOPIC_RESOURCE } from "../../../src/brokers/kafka/topic_admin.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { message, send, untilSent } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { moveClock } from "../../support/monotonic_clock.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type KafkaClient, openPlace, type Place } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { placeWithTopic } from "./workload.ts";

const OTHER = "order.shipped";
const REFUSED = /^TopicUnavailable: .*order\.placed" of kafka: confirmed messages can be lost, .*acceptLoss: true/;
const LOSSY_SETTINGS = [
  ["unclean.leader.election.enable", "true", "false"],
  ["cleanup.policy", "compact,delete", "delete"],
] as const;

/** Topics that would lose confirmed messages with one node. The cluster must have three, which stay up. */
export function lossyTopicsSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  describe(`the replicas of a topic, with ${client.name}`, () => {
    it("are refused if there is one, which stops no other topic, unless loss is accepted", async () => {
      const kafka = await cluster();
      await using place = openPlace(client, kafka.brokers);
      const topics = [{ topic: place.topic, numPartitions: 1, replicationFactor: 1 }];
      await kafka.administer((admin) => admin.createTopics({ topics, waitForLeaders: false }));
      await kafka.untilHealthy(place.topic);
      await kafka.createTopic(place.prefix + OTHER);
      await untilSent(place.broker, message(0, { topic: OTHER }));
      assert.match(await untilRefused(place), /only one replica; raise its replication factor to 3/);
      await untilSent(place.broker, message(1, { topic: OTHER }));
      assert.equal(await countStored(kafka, place), 0);

      await using accepting = openPlace(client, kafka.brokers, { prefix: place.prefix, acceptLoss: true });
      await untilSent(accepting.broker, message(2));
    });

    it("are three if the client would have had Kafka create it, and a write needs two", async () => {
      const kafka = await cluster();
      await using place = openPlace(client, kafka.brokers);
      await untilSent(place.broker, message(0));
      await kafka.untilHealthy(place.topic);
      await kafka.administer(async (admin) => {
        const { topics } = await admin.fetchTopicMetadata({ topics: [place.topic] });
        assert.deepEqual(new Set(topics[0]!.partitions.map(({ replicas }) => replicas.length)), new Set([3]));
        const resources = [{ type: TOPIC_RESOURCE, name: place.topic, configNames: [MIN_IN_SYNC] }];
        const reply = await admin.describeConfigs({ resources, includeSynonyms: false });
        const { configValue, configSource } = reply.resources[0]!.configEntries[0]!;
        // The test cluster's defaults are safe too, so the setting must be the topic's own.
        const TOPIC_CONFIG = 1;
        assert.deepEqual([configValue, configSource], ["2", TOPIC_CONFIG]);
      });
    });

    if (client.id === "confluent") {
      it("are checked without their settings, which a warning says", async () => {
        const logs = await recordLogs();
        await using place = await placeWithTopic(client, await cluster());
        await untilSent(place.broker, message(0));
        assert.match(logs.lines("warning").join("\n"), /cannot check that topics have min\.insync\.replicas=2/);
      });
      return;
    }

    it("are refused for as long as one may confirm alone, also if that is set later", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka);
      const setMinInSync = (value: string) => {
        const configEntries = [{ name: MIN_IN_SYNC, value }];
        const resources = [{ type: TOPIC_RESOURCE, name: place.topic, configEntries }];
        return kafka.administer((admin) => admin.alterConfigs({ resources, validateOnly: false }));
      };
      await untilSent(place.broker, message(0));
      await setMinInSync("1");
      assert.match(await untilRefused(place), /with min\.insync\.replicas=1, .*; set min\.insync\.replicas=2/);
      await setMinInSync("2");
      await untilSent(place.broker, message(1));
    });

    for (const [name, value, safe] of LOSSY_SETTINGS) {
      it(`get no message with ${name}=${value}, unless loss is accepted`, async () => {
        const kafka = await cluster();
        await using place = await placeWithTopic(client, kafka, { config: { [name]: value } });
        assert.match(
          await untilRefused(place),
          new RegExp(`with ${name}=${value}, .*; set ${name}=${safe} on the topic`),
        );
        assert.equal(await countStored(kafka, place), 0);

        await using accepting = openPlace(client, kafka.brokers, { prefix: place.prefix, acceptLoss: true });
        await untilSent(accepting.broker, message(1, { key: "k" }));
      });
    }
  });
}

/** Sends until the topic is refused, and returns the error's text. */
export async function untilRefused({ broker }: Place): Promise<string> {
  let outcome = "";
  await waitFor(async () => {
    moveClock(timeouts.serverStateMs);
    outcome = await send(broker, message(0, { key: "k" })).then(() => "confirmed", String);
    return REFUSED.test(outcome);
  }, { what: "the topic to be refused", everyMs: 100 });
  return outcome;
}

async function countStored(kafka: Kraft, { topic }: Place): Promise<number> {
  const offsets = await kafka.administer((admin) => admin.fetchTopicOffsets(topic));
  return offsets.reduce((sum, { high }) => sum + Number(high), 0);
}
