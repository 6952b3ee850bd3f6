import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it } from "node:test";
import { Producer } from "@platformatic/kafka";
import { worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type KafkaClient, openPlace } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { expectReceived, untilCommitted, withOutages } from "./workload.ts";

/** A topic with one replica per partition, while one node is stopped. The cluster is healthy again afterwards. */
export function offlineSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  // kafkajs rejects all metadata for one partition's error, and gives no access to it.
  const readsOn = client.id !== "kafkajs";

  describe(`an offline partition with ${client.name}`, () => {
    it(`is named as an outage, ${readsOn ? "stops no other, " : ""}and is read once it is back`, async () => {
      const [kafka, logs] = [await cluster(), await recordLogs()];
      await using place = openPlace(client, kafka.brokers);
      const { topic } = place;
      const replicaAssignment = [0, 1].map((partition) => ({ partition, replicas: [partition + 1] }));
      await kafka.administer((admin) =>
        admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false })
      );
      await kafka.untilHealthy(topic);
      // It keeps the leaders that it knows.
      const producer = new Producer({ clientId: "test", bootstrapBrokers: kafka.brokers, metadataMaxAge: 3_600_000 });
      await using _closed = { [Symbol.asyncDispose]: () => producer.close() };
      const publish = (partition: number, n: number) =>
        producer.send({ messages: [{ topic, partition, value: Buffer.from(`${n}`) }], acks: -1 });
      await publish(0, 0);
      const watched = withOutages(place);
      await using first = await worker(watched, "search");
      await expectReceived([0], first);
      await untilCommitted(kafka, place, 1);

      const node = kafka.hosts[1]!.servers[0]!;
      await using workers = new AsyncDisposableStack();
      let last = first;
      await node.stop();
      try {
        const named = readsOn ? /has no leader for partition 1.*read-only or offline/ : /leader.*read-only or offline/;
        await waitFor(() => named.test(logs.everything), { what: "the outage" });
        await publish(0, 1);
        if (readsOn) {
          await expectReceived([0, 1], first);
          await first.stop();
          await publish(0, 2);
          last = workers.use(await worker(watched, "search"));
          await expectReceived([0, 1, 2], first, last);
        } else await publish(0, 2);
      } finally {
        node.start();
        await kafka.untilHealthy(topic);
      }
      await publish(1, 3);
      await expectReceived([0, 1, 2, 3], first, last);
      assert.doesNotMatch(logs.everything, /unknown cause/);
    });
  });
}
