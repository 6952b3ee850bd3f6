import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { message, send, untilSent } from "../../brokers/suite.ts";
import { waitForCluster } from "../brokers/cluster.ts";
import type { KafkaClient } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { placeWithTopic, publishNumbers, range } from "./workload.ts";

const OTHER = "order.shipped";

/** A topic that needs all three nodes, while one is stopped. The cluster is healthy again afterwards. */
export function replicasSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  describe(`too few replicas with ${client.name}`, () => {
    it("are an outage of that topic alone, and nothing that was confirmed is lost", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka, { config: { "min.insync.replicas": 3 } });
      const { broker, topic, prefix } = place;
      await kafka.createTopic(prefix + OTHER);
      await publishNumbers(place, range(0, 10));
      const held = range(10, 30).map((n) => message(n, { key: n % 2 === 0 ? `k${n}` : null }));
      const node = (await kafka.leaderOf(topic)).servers[0]!;
      await node.stop();
      try {
        await waitForCluster("the node to leave every partition", async () => {
          const { topics } = await kafka.administer((admin) => admin.fetchTopicMetadata({ topics: [topic] }));
          return topics[0]!.partitions.every(({ isr }) => isr.length === 2);
        });
        await untilSent(broker, message(0, { topic: OTHER }));
        const outcomes = Promise.all(held.map((one) => send(broker, one).then(() => "confirmed", String)));
        await untilSent(broker, message(1, { topic: OTHER }));
        // The relay defers the deliveries of a topic for this error, and counts no attempt.
        for (const outcome of await outcomes) {
          assert.match(outcome, /^TopicUnavailable: .*too few replicas are in sync/);
        }
        await untilSent(broker, message(2, { topic: OTHER }));
      } finally {
        node.start();
        await kafka.untilHealthy(topic);
      }
      await Promise.all(held.map((one) => untilSent(broker, one)));
      const stored = async (name: string) => [...new Set(await kafka.read(name))].map(Number).toSorted((a, b) => a - b);
      assert.deepEqual([await stored(topic), await stored(prefix + OTHER)], [range(0, 30), range(0, 3)]);
    });
  });
}
