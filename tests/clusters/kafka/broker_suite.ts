import { brokerSuite } from "../../brokers/suite.ts";
import { type KafkaClient, openPlace } from "./clients.ts";
import type { Kraft } from "./kraft.ts";

/** The tests that every broker passes, on topics that Kafka creates on first use. */
export function kafkaBrokerSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  brokerSuite({
    name: `Kafka with ${client.name}`,
    marksRedelivery: false,
    keepsPast: true,
    rebalances: true,
    open: async () => openPlace(client, (await cluster()).brokers),
    away: () => client.broker(["127.0.0.1:1"]),
  });
}
